/** `kubectl herald bundle`: an archive for a bug report, without secrets. */
import { buildCommand } from "@stricli/core";
import { messageOf } from "../../lib/error-message.ts";
import { isForbidden, type KubeClient } from "../../lib/kube/client.ts";
import { type CoreEvent, events, type KubeObject } from "../../lib/kube/objects.ts";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { heraldLogs, type UnreadFile } from "../bundle/herald-logs.ts";
import { shareableEvents, shareableSnapshot } from "../bundle/shareable-snapshot.ts";
import { openCluster } from "../cluster/open-cluster.ts";
import type { CliContext } from "../context.ts";
import { reportOf } from "../diagnosis/summary/cluster-report.ts";
import { viewOf } from "../diagnosis/view/cluster-view.ts";
import { clusterAliases, type ClusterFlags, clusterWideFlags } from "../input/cluster-flags.ts";
import { optionalText } from "../input/flags.ts";
import { type Block, paragraph, sections, table } from "../output/blocks.ts";
import { print, withProgress } from "../output/print.ts";
import { PIPE, render } from "../output/render.ts";
import { describeReport } from "./status.ts";

interface BundleFlags extends ClusterFlags {
  readonly filename?: string;
}

/** The command `bundle`, which writes Herald's objects, events, and logs into a .tar.gz file. */
export const bundleCommand = buildCommand<BundleFlags, [], CliContext>({
  async func({ filename, ...flags }) {
    const {
      client,
      view: { snapshot: read },
    } = await openCluster(this, flags);
    const snapshot = shareableSnapshot(read);
    const view = viewOf(snapshot);
    const report = reportOf(view);
    const { namespace, at, unplugged: _unplugged, ...objects } = snapshot;
    const unread: UnreadFile[] = [];
    const allEvents = await readEvents(client, namespace).catch((error: unknown) => {
      if (!isForbidden(error)) throw error;
      unread.push({ path: "objects/events.json", reason: messageOf(error) });
      return [];
    });
    const lists = { ...objects, events: shareableEvents(allEvents, snapshot) };
    const kubernetes = await this.kubectl(flags, ["version", "--output=json"])
      .then((text): unknown => JSON.parse(text))
      .catch(String);
    const { logs, unread: unreadLogs } = await withProgress(this, "Reading the logs", () =>
      heraldLogs(read, (args, options) => this.kubectl(flags, args, options)),
    );
    unread.push(...unreadLogs);
    const files = new Map([
      ["status.txt", render(describeReport(report, view), PIPE)],
      ["report.json", jsonOf(report)],
      ["versions.json", jsonOf({ plugin: heraldVersion, kubernetes })],
      ...Object.entries<readonly KubeObject[]>(lists)
        .filter(([, objects]) => objects.length > 0)
        .map(([name, objects]) => [`objects/${name}.json`, jsonOf(objects)] as const),
      ...logs,
    ]);
    if (unread.length > 0) files.set("unread.json", jsonOf(unread));

    const name = `herald-bundle-${at.replaceAll(/[-:]/g, "")}`;
    const file = filename ?? `${name}.tar.gz`;
    await this.saveArchive(
      file,
      new Map([...files].map(([path, text]) => [`${name}/${path}`, text])),
    );
    const contents = [...files].map(([path, text]) => ({ path, bytes: Buffer.byteLength(text) }));
    print(this, flags, {
      data: { file, contents, unread },
      blocks: sections(describe(file, contents), describeUnread(unread)),
    });
  },
  parameters: {
    flags: {
      ...clusterWideFlags,
      filename: optionalText(
        "file",
        "Archive to write. Defaults to a file in the current directory",
      ),
    },
    aliases: { ...clusterAliases, f: "filename" },
  },
  docs: {
    brief: "Write an archive for a bug report, without secrets",
    fullDescription:
      "Writes an archive for a bug report, with Herald's resources, " +
      "the Services with an address, events, and logs. It contains no secrets.\n" +
      "It names what it can't read, for example without RBAC permission " +
      "to list events or get pods/log.\n" +
      "Exit codes: 0 if the archive was written, 2 if not.",
  },
});

/**
 * Reads the events about Services, about Nodes, and in Herald's namespace. It doesn't list all
 * events, because a busy cluster has a hundred thousand others.
 */
async function readEvents(client: KubeClient, namespace: string): Promise<CoreEvent[]> {
  const lists = await Promise.all([
    client.list(events, { fieldSelector: "involvedObject.kind=Service" }),
    // Nodes have no namespace, so their events are in the namespace "default".
    client.list(events, { namespace: "default", fieldSelector: "involvedObject.kind=Node" }),
    client.list(events, {
      namespace,
      fieldSelector: "involvedObject.kind!=Service,involvedObject.kind!=Node",
    }),
  ]);
  return lists.flatMap(({ items }) => items);
}

function describe(file: string, contents: readonly { path: string; bytes: number }[]): Block[] {
  const rows = contents.map(({ path, bytes }) => [path, String(bytes)]);
  return sections(table(["FILE", "BYTES"], rows), [
    paragraph(
      `Wrote ${file}. It contains no passwords, Secrets, or annotations of your applications.`,
    ),
    paragraph(
      "It does contain names and IP addresses of your cluster. " +
        "Check them before you publish the file.",
    ),
  ]);
}

function describeUnread(unread: readonly UnreadFile[]): Block[] {
  if (unread.length === 0) return [];
  return [
    paragraph(
      "The archive lacks these files, because they couldn't be read. " +
        "You can still attach it to a report.",
    ),
    table(
      ["MISSING", "REASON"],
      unread.map(({ path, reason }) => [path, reason.replaceAll(/\s+/g, " ")]),
    ),
  ];
}

function jsonOf(value: unknown): string {
  return `${JSON.stringify(value, undefined, 2)}\n`;
}
