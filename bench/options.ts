/**
 * The value of `--NAME=N` on the command line, or the default.
 *
 * @throws Error when it isn't a number
 */
export function numberOption(name: string, otherwise: number): number {
  const prefix = `--${name}=`;
  const given = process.argv.find((arg) => arg.startsWith(prefix))?.slice(prefix.length);
  if (given === undefined) return otherwise;
  if (!/^\d+$/.test(given)) throw new Error(`--${name}=${given} isn't a number`);
  return Number(given);
}

/** The values of `--NAME=A,B` on the command line. Undefined without that option. */
export function listOption(name: string): string[] | undefined {
  const prefix = `--${name}=`;
  const given = process.argv.find((arg) => arg.startsWith(prefix));
  return given?.slice(prefix.length).split(",");
}
