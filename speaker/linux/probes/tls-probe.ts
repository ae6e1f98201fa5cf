import { connect } from "node:tls";

/** Time in which a program must answer. */
const HANDSHAKE_TIMEOUT_MS = 3_000;

/**
 * Whether the program that serves TLS on this port hangs. Then the kernel accepts the connection
 * for it, and nothing else happens. False if the program answers, or if the port can't be reached.
 */
export function probeKubelet(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    let isAccepted = false;
    // The certificate doesn't matter, because nothing is sent.
    const connection = connect({ host, port, rejectUnauthorized: false });
    connection.on("connect", () => {
      isAccepted = true;
    });
    connection.setTimeout(HANDSHAKE_TIMEOUT_MS, () => end(isAccepted));
    for (const event of ["secureConnect", "error", "close"]) connection.on(event, () => end(false));
    const end = (hangs: boolean): void => {
      resolve(hangs);
      connection.destroy();
    };
  });
}
