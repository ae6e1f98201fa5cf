/** `kubectl herald ui`: a live page in the browser, read with the user's own credentials. */
import { buildCommand } from "@stricli/core";
import { clusterFlags } from "../cluster-flags.ts";
import { CliError, type CliContext, type ConnectionFlags, messageOf } from "../context.ts";
import { startLivePage } from "../page/live-page.ts";
import { readSnapshot } from "../read-snapshot.ts";

interface UiFlags extends ConnectionFlags {
  readonly heraldNamespace?: string;
  readonly port: number;
}

const { heraldNamespace, kubeconfig, context } = clusterFlags;

export const uiCommand = buildCommand<UiFlags, [], CliContext>({
  async func({ port, ...flags }) {
    const { clock, page } = this;
    if (page === undefined) {
      throw new CliError(
        "This copy of kubectl-herald has no page. " +
          "Build it with 'npm run build', and run dist/kubectl-herald.",
      );
    }
    const { client, cluster } = this.connect(flags);
    // The first read finds the namespace, and explains errors.
    const { namespace } = await readSnapshot({ client, clock, namespace: flags.heraldNamespace });
    const options = { files: page, client, clock, namespace, cluster, port };
    const { url } = await startLivePage(options).catch((error: unknown) => {
      throw new CliError(`${messageOf(error)} Choose another one with --port.`);
    });
    this.process.stdout.write(
      "Open this address in a browser on this machine:\n\n" +
        `  ${url}\n\n` +
        "It works until you press Ctrl+C. " +
        "Don't share it: any user of this machine who has it can read the page.\n",
    );
  },
  parameters: {
    flags: {
      port: {
        kind: "parsed",
        parse: portOf,
        default: "0",
        placeholder: "number",
        brief: "Port of the page on this machine. 0 picks a free one",
      },
      heraldNamespace,
      kubeconfig,
      context,
    },
  },
  docs: {
    brief: "Show the cluster live in your browser",
    fullDescription:
      "Shows a live map of the cluster in your browser: routers, nodes, and their VIPs, " +
      "with problems, failovers, and pools.\n" +
      "The page is served on this machine only, " +
      "and reads the cluster with your own credentials.",
  },
});

function portOf(text: string): number {
  const port = Number(text);
  if (!Number.isInteger(port) || port < 0 || port > 65_535) {
    throw new Error("expected a number from 0 to 65535");
  }
  return port;
}
