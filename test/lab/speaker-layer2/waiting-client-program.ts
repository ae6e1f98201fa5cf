/**
 * Connects to each address again and again until that works, and prints a `ConnectionAttempt` when
 * each attempt begins and ends. It exits when its standard input closes.
 *
 * Usage: `node waiting-client-program.ts PORT ADDRESS...`
 */
import { connect } from "node:net";

/** What the program prints: an attempt that has begun, failed with an error, or succeeded. */
export interface ConnectionAttempt {
  readonly address: string;
  readonly result: "begun" | "connected" | string;
  readonly ms: number;
}

const [port, ...addresses] = process.argv.slice(2);

function tryOnce(address: string): void {
  const begin = performance.now();
  const print = (result: string): void => {
    const attempt: ConnectionAttempt = {
      address,
      result,
      ms: Math.round(performance.now() - begin),
    };
    process.stdout.write(`${JSON.stringify(attempt)}\n`);
  };
  const connection = connect({ host: address, port: Number(port) }, () => {
    print("connected");
    connection.destroy();
  });
  connection.on("error", (error: NodeJS.ErrnoException) => {
    print(error.code ?? error.message);
    setTimeout(() => tryOnce(address), 50);
  });
  print("begun");
}

addresses.forEach(tryOnce);
process.stdin.resume().on("end", () => process.exit(0));
