/** Chooses the traffic with which a node checks that it forwards to a Service. */
import type { ServicePort } from "../kube/objects.ts";
import { servesOn, type ServingEndpoints } from "./endpoints.ts";

/** Typical client traffic, for probes that check whether a node forwards to a Service. */
export interface ClientSample {
  /** One of the Service's ports. */
  readonly protocol: "TCP" | "UDP";
  readonly port: number;
  /**
   * An address from each of the `loadBalancerSourceRanges`. If the list has no address of an IP
   * family, all clients of that family may use the Service.
   */
  readonly clients: readonly string[];
}

/** Traffic to one of these ports. Undefined if all of them are for SCTP. */
export function sampleOn(
  ports: readonly ServicePort[],
  clients: readonly string[],
): ClientSample | undefined {
  const samples = ports.flatMap(({ protocol = "TCP", port }) =>
    protocol === "SCTP" ? [] : [{ protocol, port, clients }],
  );
  // Only a TCP connection shows whether clients reach the Service.
  return samples.find(({ protocol }) => protocol === "TCP") ?? samples[0];
}

/** The sample for a node. If its pods lack some of the Service's ports, it avoids those. */
export function sampleFor(
  node: string,
  sample: ClientSample | undefined,
  { portGroups = [] }: ServingEndpoints,
): ClientSample | undefined {
  const ports = portGroups.flatMap((group) => (servesOn(node, group.serving) ? group.ports : []));
  return sample === undefined || ports.length === 0 ? sample : sampleOn(ports, sample.clients);
}
