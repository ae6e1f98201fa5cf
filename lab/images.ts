/**
 * The image of the pods behind Services. It answers HTTP on port 8080 and UDP on 8081 with a
 * `BackendAnswer`.
 */
import { join } from "node:path";
import { cacheFolder, CHECKOUT, goSourcesSum } from "./programs.ts";

/** The name in a pod spec. It has a tag, so that an existing image is never pulled. */
export const BACKEND_IMAGE = "herald.invalid/lab/backend:1";

/** The program in the image, which scripts/setup builds from its sources. */
export function backendProgram(): string {
  return join(
    cacheFolder(),
    "bin",
    `backend-${goSourcesSum(join(CHECKOUT, "lab/images/backend"))}`,
    "backend",
  );
}
