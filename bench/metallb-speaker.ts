import { join } from "node:path";
import { PROGRAM_ANNOTATION } from "../lab/kubelet/pods.ts";
import type { LoadBalancer } from "../test/lab/situations/fixture/testbed.ts";

const METRICS_PORT = 7472;

/**
 * How to run MetalLB's speaker in a lab. It reads the same environment as Herald's speaker, so a
 * patch of the pod template in Herald's DaemonSet is enough.
 */
export const METALLB: LoadBalancer = {
  name: "MetalLB",
  template: {
    metadata: {
      annotations: {
        [PROGRAM_ANNOTATION]: join(import.meta.dirname, "metallb-program.ts"),
      },
    },
    spec: {
      // MetalLB needs other permissions than Herald. Without a ServiceAccount, a pod in the lab
      // runs as the administrator.
      serviceAccountName: null,
      serviceAccount: null,
      containers: [
        {
          name: "speaker",
          args: [`--port=${METRICS_PORT}`],
          readinessProbe: { httpGet: { port: METRICS_PORT, path: "/metrics" } },
        },
      ],
    },
  },
  readinessUrl: (nodeAddress) => `http://${nodeAddress}:${METRICS_PORT}/metrics`,
  rejoinsSlowly: true,
};
