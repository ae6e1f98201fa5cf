/** Reads the files that the flag -f names, as kubectl does. */

import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { messageOf } from "../../lib/error-message.ts";
import { CliError, type TextFile } from "../context.ts";

const MANIFEST_FILE = /\.(yaml|yml|json)$|^Kustomization$/;
const ENCODING_BY_MARK: Readonly<Record<string, string>> = { fffe: "utf-16le", feff: "utf-16be" };

/**
 * Reads a file, the YAML and JSON files of a directory in the order of their names, or for "-",
 * standard input.
 *
 * @throws CliError if one can't be read
 */
export async function readManifestFiles(
  path: string,
  {
    recursive,
    stdin,
  }: { readonly recursive: boolean; readonly stdin: () => NodeJS.ReadableStream },
): Promise<TextFile[]> {
  try {
    if (path === "-") return [{ name: "standard input", text: decode(await buffer(stdin())) }];
    const isDirectory = (await stat(path)).isDirectory();
    const files: TextFile[] = [];
    for (const name of isDirectory ? await manifestsIn(path, recursive) : [path]) {
      files.push({ name, text: decode(await readFile(name)) });
    }
    return files;
  } catch (error) {
    const advice = "Give -f a file, a directory, or - for standard input.";
    throw new CliError(`Can't read ${path}: ${messageOf(error)}. ${advice}`, { cause: error });
  }
}

/** Decodes UTF-8, or UTF-16 with a byte order mark, which Windows PowerShell writes with ">". */
function decode(bytes: Buffer): string {
  const encoding = ENCODING_BY_MARK[bytes.toString("hex", 0, 2)] ?? "utf-8";
  return new TextDecoder(encoding).decode(bytes);
}

async function manifestsIn(directory: string, recursive: boolean): Promise<string[]> {
  const entries = await readdir(directory, { recursive, withFileTypes: true });
  return entries
    .filter((entry) => !entry.isDirectory() && MANIFEST_FILE.test(entry.name))
    .map(({ parentPath, name }) => join(parentPath, name))
    .sort();
}
