/**
 * A mutating webhook that adds a label to the Service "labels", and an annotation to all others.
 *
 * Usage: `node mutating-webhook-program.ts PORT CERTIFICATE_PEM KEY_PEM`
 */
import { createServer } from "node:https";
import { json } from "node:stream/consumers";
import type { Service } from "../../../lib/kube/objects.ts";

const [port, cert, key] = process.argv.slice(2);

createServer({ cert, key }, (input, output) => {
  void json(input).then((body) => {
    const { request, ...review } = body as { request: { uid: string; object: Service } };
    const { metadata } = request.object;
    const field = metadata.name === "labels" ? "labels" : "annotations";
    const value = { ...metadata[field], mutated: "yes" };
    const patch = btoa(JSON.stringify([{ op: "add", path: `/metadata/${field}`, value }]));
    const response = { uid: request.uid, allowed: true, patchType: "JSONPatch", patch };
    output.setHeader("content-type", "application/json");
    output.end(JSON.stringify({ ...review, response }));
  });
}).listen(Number(port), "127.0.0.1");
