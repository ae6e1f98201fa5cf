import { setFlagsFromString } from "node:v8";

/**
 * Makes V8 compile less code to optimized machine code, in all threads, which saves memory and CPU
 * time. Call it at the start of the process, together with `collectGarbageEarly`.
 */
export function limitJitCompilation(): void {
  // An idle speaker needs 5 MB less memory without TurboFan, and no more CPU time. Under load, the
  // code of the other compilers takes about a tenth more CPU time.
  setFlagsFromString("--no-turbofan");

  // By default, V8 compiles a function after 400 calls. In a speaker's first minute, that takes a
  // third of its CPU time. If a busy pod leaves the speaker only its CPU request, the leader
  // election needs that time.
  setFlagsFromString("--invocation-count-for-maglev=5000");
}
