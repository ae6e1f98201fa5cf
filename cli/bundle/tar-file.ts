/** Writes compressed tar archives. */
import { writeFile } from "node:fs/promises";
import { gzipSync } from "node:zlib";
import { packTar } from "modern-tar";

/**
 * Writes a new .tar.gz file that only its owner can read. `files` has the text of each file by its
 * path in the archive.
 *
 * @throws Error when the file exists or can't be written
 */
export async function writeTarFile(
  path: string,
  files: ReadonlyMap<string, string>,
): Promise<void> {
  const entries = [...files].map(([name, text]) => {
    const body = Buffer.from(text);
    return { header: { name, size: body.length, mode: 0o600 }, body };
  });
  await writeFile(path, gzipSync(await packTar(entries)), { flag: "wx", mode: 0o600 });
}
