import { join } from "node:path";
import { PROGRAM_ANNOTATION } from "../lab/kubelet/pods.ts";
import type { LoadBalancer } from "../test/lab/situations/fixture/testbed.ts";

const METRICS_PORT = 7472;

/** MetalLB's speaker reads the same environment as Herald's, so it runs in the same DaemonSet. */
export const METALLB: LoadBalancer = {
  name: "MetalLB",
  template: {
    metadata: {
      annotations: {
        [PROGRAM_ANNOTATION]: join(import.meta.dirname, "metallb-program.ts"),
      },
    },
    spec: {
      // It needs other permissions than Herald's speaker, so it runs as the administrator.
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
