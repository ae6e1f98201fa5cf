import { setFlagsFromString } from "node:v8";

/** Configures V8's optimizing compilers for all threads. Call it with `collectGarbageEarly`. */
export function limitJitCompilation(): void {
  // An idle speaker needs 5 MB less memory without TurboFan, and no more CPU time. Under load, the
  // code of the other compilers takes about a tenth more CPU time.
  setFlagsFromString("--no-turbofan");

  // By default, V8 compiles a function after 400 calls. In a speaker's first minute, that takes a
  // third of its CPU time, which the election lacks if a busy pod leaves only the CPU request.
  setFlagsFromString("--invocation-count-for-maglev=5000");
}
