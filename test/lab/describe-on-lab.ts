import assert from "node:assert/strict";
import { afterAll, beforeAll, beforeEach, describe } from "vitest";
import type { HeraldOptions } from "../../lab/cluster/herald-workloads.ts";
import type { PodNetwork } from "../../lab/cluster/state.ts";
import { Lab, whyNoLab } from "../../lab/lab.ts";
import { addToSummary } from "../summary.ts";
import { downAndCheckLogs, expectErrors } from "./logged-errors.ts";

/** The settings of the lab that a group of tests runs in. */
export interface OnLabOptions {
  /** The name of the lab. It must be unique among all test files. */
  readonly name: string;
  readonly nodes: number;
  /** Time until a silent Node becomes NotReady. The default is 20. */
  readonly nodeGraceSeconds?: number;
  /** More flags for kube-apiserver. */
  readonly apiServerArgs?: readonly string[];
  readonly podNetwork?: PodNetwork;
  /** Hosts, pods, and Services have no IPv4 addresses. */
  readonly ipv6Only?: boolean;
  /** How Herald is started. With false, the tests install it themselves. */
  readonly herald?: HeraldOptions | false;
  /** Changes the lab before Herald starts. */
  readonly prepare?: (lab: Lab) => Promise<void>;
}

/**
 * A group of tests with its own lab, in which Herald is running. If this machine can't run a lab,
 * the group is skipped, and its title contains the reason. If a test fails, the logs and captures
 * are kept. The group also fails if Herald logs an error that `expectErrors` hasn't allowed.
 *
 * @param define declares the tests. Its argument returns the lab when they run.
 */
export function describeOnLab(
  title: string,
  options: OnLabOptions,
  define: (lab: () => Lab) => void,
): void {
  const reason = whyNoLab();
  describe.skipIf(reason !== undefined)(
    reason === undefined ? title : `${title} (${reason})`,
    () => {
      let running: Lab | undefined;
      // This stays true until the lab is ready, so that the logs of a failed start are kept too.
      let failed = true;
      const start = async (): Promise<void> => {
        running = await Lab.up(options);
        await options.prepare?.(running);
        if (options.herald !== false) await running.startHerald(options.herald);
        failed = false;
      };
      // Vitest retries a failed test, but not a failed hook, so this hook retries the start itself.
      beforeAll(() =>
        start().catch(async (error: unknown) => {
          console.error(error);
          addToSummary(`needed a retry: the start of "${title}": ${String(error)}`);
          await running?.down({ failed });
          await start();
        }),
      );
      beforeEach(({ onTestFailed }) => {
        onTestFailed(() => {
          failed = true;
        });
      });
      afterAll(() => downAndCheckLogs(running, { failed }));
      define(() => {
        assert.ok(running, "the lab runs");
        return running;
      });
    },
  );
}

/** Deletes all Services, Deployments, pools, and advertisements for the next test. */
export async function clear(lab: Lab): Promise<void> {
  // A speaker can see the deletion of the pool before that of the Services, and then logs that it
  // refuses the configuration.
  expectErrors(lab, "configRefused");
  await lab.kubectl([
    "delete",
    "services",
    "-n",
    "default",
    "--field-selector=metadata.name!=kubernetes",
    "--wait=true",
  ]);
  await lab.kubectl(["delete", "deployments", "-n", "default", "--all", "--wait=false"]);
  await lab.kubectl([
    "delete",
    "l2advertisements,ipaddresspools",
    "-n",
    "metallb-system",
    "--all",
    "--wait=true",
  ]);
}
