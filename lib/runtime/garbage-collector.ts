/**
 * Configures V8's garbage collector for all threads (docs/contributing/decisions/0008-memory.md).
 * Import this file before the rest of the program.
 */
import { setFlagsFromString } from "node:v8";

/**
 * V8 lets the heap of each thread reach 256 MiB, however small the container is. Up to this limit,
 * the kernel would therefore kill the process before V8 notices that memory is short.
 */
const SMALL_CONTAINER_BYTES = 512 * 2 ** 20;

// The young generation stays at 1 MB per half, instead of growing to 16 MB. Objects from a burst of
// work, such as a list of 1,000 Services, are either freed at once or kept. This saves 10 to 15 MB
// per process (bench/scaling/). The packet thread has its own limit.
setFlagsFromString("--semi-space-growth-factor=1");

const limitBytes = process.constrainedMemory();
if (limitBytes > 0 && limitBytes <= SMALL_CONTAINER_BYTES) {
  // Collects when a heap has grown by 10 % or 2 MB, instead of 30 % or 8 MB, and compacts it.
  setFlagsFromString("--heap-growing-percent=10");
  setFlagsFromString("--optimize-for-size");
}
