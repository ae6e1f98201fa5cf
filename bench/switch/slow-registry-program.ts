/**
 * A registry on 127.0.0.1:5000 with one image under every name. Each pull takes the given time.
 * Prints a line when it listens, and ends when its standard input ends.
 *
 * Usage: `node slow-registry-program.ts OCI_DIRECTORY SECONDS`
 */
import { createHash, randomUUID } from "node:crypto";
import { createReadStream, readFileSync } from "node:fs";
import { type ServerResponse, createServer } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

const [folder = "", seconds] = process.argv.slice(2);
const blob = (digest: string): string => join(folder, "blobs", digest.replace(":", "/"));
const { manifests } = JSON.parse(readFileSync(join(folder, "index.json"), "utf8")) as {
  manifests: [{ digest: string; mediaType: string }];
};
// The nodes may have the layers already. They lack a manifest with a new annotation.
const manifest = JSON.stringify({
  ...(JSON.parse(readFileSync(blob(manifests[0].digest), "utf8")) as object),
  annotations: { "herald.invalid/pull": randomUUID() },
});

async function sendSlowly(response: ServerResponse): Promise<void> {
  for (const character of manifest) {
    response.write(character);
    await sleep((Number(seconds) * 1000) / manifest.length);
  }
  response.end();
}

createServer(({ method, url = "" }, response) => {
  const digest = /\/blobs\/(sha256:\w+)/.exec(url)?.[1];
  if (digest !== undefined) {
    createReadStream(blob(digest)).pipe(response);
    return;
  }
  response.writeHead(200, {
    "Content-Type": manifests[0].mediaType,
    "Content-Length": manifest.length,
    "Docker-Content-Digest": `sha256:${createHash("sha256").update(manifest).digest("hex")}`,
  });
  if (method === "HEAD") response.end();
  else void sendSlowly(response);
}).listen(5000, "127.0.0.1", () => console.log('"listening"'));
process.stdin.resume().on("end", () => process.exit(0));
