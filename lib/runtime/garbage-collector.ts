/**
 * Keeps V8's young generation at its first size of 1 MB per half, instead of letting it grow to 16
 * MB. Herald doesn't need more: objects from a burst of work, such as a list of 1,000 Services, are
 * either freed at once or kept. This saves 10 to 15 MB of memory per process (bench/scaling/).
 * Import this file before anything else. The packet thread has its own limit.
 */
import { setFlagsFromString } from "node:v8";

setFlagsFromString("--semi-space-growth-factor=1");
