/**
 * The image of the pods behind Services. It answers HTTP on port 8080 and UDP on 8081 with a
 * `BackendAnswer`.
 */
import { join } from "node:path";
import { cacheFolder, CHECKOUT, goSourcesSum } from "./programs.ts";

/**
 * The name of the backend image, for a pod spec. Its tag isn't `latest`, so a node that has the
 * image never tries to pull it.
 */
export const BACKEND_IMAGE = "herald.invalid/lab/backend:1";

/** The path of the program in the backend image. scripts/setup builds it. */
export function backendProgram(): string {
  return join(
    cacheFolder(),
    "bin",
    `backend-${goSourcesSum(join(CHECKOUT, "lab/images/backend"))}`,
    "backend",
  );
}
