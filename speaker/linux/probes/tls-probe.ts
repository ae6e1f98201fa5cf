import { connect } from "node:tls";

/** A kubelet that takes longer counts as hung. */
const HANDSHAKE_TIMEOUT_MS = 3_000;

/**
 * Resolves with true if the kubelet on this port hangs: the kernel accepts the connection, but no
 * TLS handshake follows. False if the kubelet responds, or if the port is unreachable.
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
