/**
 * Wraps a function that reads the kernel's state, so that it returns its last result instead of
 * throwing, and `initial` if it has none. Each such read opens a socket or a file, which the kernel
 * can refuse for a moment, for example while the node has too many open files.
 */
export function withLastResult<Result>(read: () => Result, initial: Result): () => Result {
  let last = initial;
  return () => {
    try {
      last = read();
    } catch {
      // The next call tries again.
    }
    return last;
  };
}
