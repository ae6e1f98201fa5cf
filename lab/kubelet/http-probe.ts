import { closeSync } from "node:fs";
import { get } from "node:http";
import { Socket } from "node:net";
import { connectIp, openIpDescriptor } from "../../speaker/linux/libc-inet.ts";
import { inNetworkNamespace } from "../network-namespace.ts";

const TIMEOUT_MS = 2000;

/** The target of an HTTP probe, like the field `httpGet` of a container's probe. */
export interface HttpProbe {
  /** An IP address. */
  readonly host: string;
  readonly port: number;
  readonly path: string;
}

/**
 * Runs a kubelet's HTTP probe in a network namespace. It starts no process, because the probes of
 * 100 nodes would then need more CPU time than their speakers.
 */
export function httpProbeSucceeds(namespace: string, probe: HttpProbe): Promise<boolean> {
  return new Promise<boolean>((resolve, reject) => {
    const socket = connectFrom(namespace, probe);
    socket.setTimeout(TIMEOUT_MS, () => socket.destroy());
    socket.on("error", reject).on("close", reject);
    get({ ...probe, createConnection: () => socket }, (response) => {
      response.resume();
      resolve(response.statusCode === 200);
    }).on("error", reject);
  }).catch(() => false);
}

/**
 * Connects from a network namespace. It opens the socket with libc, because Node.js opens its own
 * sockets asynchronously, when the thread has left the namespace again.
 */
function connectFrom(namespace: string, { host, port }: HttpProbe): Socket {
  const fd = inNetworkNamespace(namespace, () => openIpDescriptor(host, "tcp"));
  try {
    connectIp(fd, { address: host, port });
  } catch (error) {
    closeSync(fd);
    throw error;
  }
  return new Socket({ fd });
}
