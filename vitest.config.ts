import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { PATIENCE_MS } from "./test/patience.ts";

/**
 * The files of each project. A file belongs to the first project that matches it, and the last one
 * matches all files. So every test file belongs to exactly one command:
 *
 * - `make test` runs `lab-main` and `unit`.
 * - `make test-e2e` runs `situations`, `reports`, `lab`, `readme`, `kind`, `rights`, and `slow`.
 * - `make soak` runs `rare-cases` and `slowest`.
 */
const FILES = {
  /** Assignment, ARP, NDP, failover, and BGP with real packets. */
  "lab-main": [
    "test/lab/walkthrough/walkthrough.test.ts",
    "test/lab/controller/assignment.test.ts",
    "test/lab/speaker-layer2/ndp.test.ts",
    "test/lab/bgp/bfd.test.ts",
  ],
  /** The longest lab file. It mostly waits, so it runs beside the workers of `lab`. */
  situations: ["test/lab/situations/situations.test.ts"],
  /** It runs alone, because it keeps two cores busy, and judges by seconds. */
  reports: ["test/lab/reports/reports-over-time.test.ts"],
  /** Unusual setups and faults, and the lab's own commands. They need much CPU time. */
  "rare-cases": [
    "test/lab/api-server/api-server.test.ts",
    "test/lab/bgp/vrf.test.ts",
    "test/lab/chart/chart.test.ts",
    "test/lab/controller/{pools,takeover}.test.ts",
    "test/lab/guest/kernel.test.ts",
    "test/lab/lab.test.ts",
    "test/lab/leadership/{flags,network-faults,secrets}.test.ts",
    "test/lab/page/offline.test.ts",
    "test/lab/pod-network/pod-network.test.ts",
    "test/lab/speaker-layer2/{interfaces,shared-applications}.test.ts",
  ],
  /** Kubernetes in network namespaces. The other files in test/lab/ are unit tests. */
  lab: ["test/lab/!(checker)/**/*.test.ts"],
  /** It creates a kind cluster of its own, so it must not run beside the shared one. */
  readme: ["test/kind/readme.test.ts"],
  kind: ["test/kind/**/*.test.ts"],
  /** Reads the requests that the tests on kind have recorded. */
  rights: ["test/rights-of-run.test.ts"],
  /** Attacks, and unusual ways to install or switch. They need no cluster, but much CPU time. */
  slowest: [
    "test/apiserver/hostile.test.ts",
    "test/chart/{gitops,small-clusters,switch}.test.ts",
    "test/ports/ports.test.ts",
  ],
  /** Tests that need no cluster, but more time or more programs than `make test` has. */
  slow: [
    "test/apiserver/applied-objects.test.ts",
    "test/apiserver/changing-commands.test.ts",
    "test/apiserver/controller-token.test.ts",
    "test/apiserver/down-node.test.ts",
    "test/apiserver/node-token.test.ts",
    "test/chart/guides.test.ts",
    "test/chart/installation.test.ts",
    "test/chart/without-helm.test.ts",
    "test/commands.test.ts",
    "test/crds/crds.test.ts",
    "test/dist/plugin-kubeconfig.test.ts",
    "test/image/image.test.ts",
    "test/netns/newer-nft.test.ts",
  ],
  unit: ["**/*.test.{ts,tsx}"],
};

type Project = keyof typeof FILES;

function filesOf(name: Project): { name: Project; include: string[]; exclude: string[] } {
  const earlier = Object.values(FILES).slice(0, Object.keys(FILES).indexOf(name));
  const exclude = ["**/node_modules/**", ".*/**", "dist/**", ...earlier.flat()];
  return { name, include: FILES[name], exclude };
}

const env = {
  // API servers, kubectl, and Helm use more memory with these two, but less CPU time.
  GOGC: "400",
  GOMEMLIMIT: "1GiB",
  // The user's kuberc can change what kubectl does, such as make `delete` ask first.
  KUBERC: "off",
  // Helm would prefer the user's server to that of a test's kubeconfig.
  HELM_KUBEAPISERVER: "",
};

const WITHOUT_CLUSTER = {
  env,
  testTimeout: 300_000,
  hookTimeout: 300_000,
  setupFiles: ["test/seed-setup.ts"],
  // Helm and kubectl print this if kube-apiserver aborts a request after a panic or a timeout.
  retry: { count: 1, condition: /stream ID \d+; INTERNAL_ERROR; received from peer/ },
  expect: { poll: { timeout: PATIENCE_MS } },
  // Vitest leaves one CPU unused otherwise.
  maxWorkers: "100%",
};
// These tests have their own, shorter timeouts.
const ON_CLUSTER = { env, testTimeout: 900_000, hookTimeout: 600_000 };
// Three labs keep two cores busy, so more would only slow each other down.
const ON_LAB = { ...ON_CLUSTER, maxWorkers: 3 };
// All files share one cluster.
const ON_KIND = { ...ON_CLUSTER, maxWorkers: 1, globalSetup: "test/kind/global-setup.ts" };

/**
 * Vitest starts the files with the longest source first. Those in test/lab/situations/ are short,
 * but run for minutes, so at the end they would run alone while the cores are idle.
 */
class SituationsFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rankOf = ({ moduleId }: TestSpecification): number =>
      moduleId.includes("/test/lab/situations/") ? 0 : 1;
    return (await super.sort(files)).toSorted((a, b) => rankOf(a) - rankOf(b));
  }
}

const config = defineConfig({
  test: {
    sequence: { sequencer: SituationsFirst },
    projects: [
      // With isolation, loading the modules for each file would take longer than the tests.
      { test: { ...filesOf("unit"), ...WITHOUT_CLUSTER, isolate: false } },
      { test: { ...filesOf("slow"), ...WITHOUT_CLUSTER } },
      { test: { ...filesOf("slowest"), ...WITHOUT_CLUSTER } },
      { test: { ...filesOf("lab-main"), ...ON_LAB } },
      { test: { ...filesOf("situations"), ...ON_LAB } },
      { test: { ...filesOf("reports"), ...ON_LAB } },
      { test: { ...filesOf("rare-cases"), ...ON_LAB } },
      { test: { ...filesOf("lab"), ...ON_LAB } },
      { test: { ...filesOf("readme"), ...ON_CLUSTER } },
      { test: { ...filesOf("kind"), ...ON_KIND } },
      { test: { ...filesOf("rights"), ...WITHOUT_CLUSTER } },
    ],
    coverage: {
      // Also the files that no test loads.
      include: ["**/*.{ts,tsx}"],
      exclude: ["{lab,test,bench,scripts,dist}/**", "**/*.d.ts", "**/*-{fake,compliance}.ts"],
      reporter: ["text", "html"],
      reportOnFailure: true,
    },
  },
});
// vitest reads a default export.
export default config;
