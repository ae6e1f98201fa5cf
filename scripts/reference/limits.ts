/** The table of docs/reference/limits.md, from the constants that enforce the limits. */

import { MAX_ALIASED_VALUES } from "../../cli/input/yaml-documents.ts";
import { WEBHOOK_LIMITS } from "../../controller/webhook/port-limits.ts";
import { MAX_CONDITION_MESSAGE } from "../../lib/assignment/conditions.ts";
import { MAX_ENTRIES } from "../../lib/config/field-errors.ts";
import { EVENT_BURST, EVENT_REFILL_MS } from "../../lib/kube/event-recorder.ts";
import { MAX_REPORTS } from "../../lib/status/speaker-status.ts";
import { MAX_WITHDRAWALS } from "../../speaker/election/claims/withdrawals.ts";
import { MAX_CLAIMS, MAX_INTERFACES, MAX_PEERS } from "../../speaker/election/messages/message.ts";
import { MAX_CLIENTS } from "../../speaker/layer2/reverse-path.ts";
import { MAX_TESTED_PORTS } from "../../speaker/main-thread/connection-test/service-outcome.ts";
import { MAX_MEMBERSHIPS } from "../../speaker/main-thread/solicited-groups.ts";
import { MAX_EXCLUDE_ENTRIES } from "../../speaker/settings/exclude-interfaces.ts";

const LIMITS: readonly {
  readonly what: string;
  readonly limit: number;
  readonly unit?: string;
  readonly effect: string;
}[] = [
  {
    what: "Addresses that a node announces",
    limit: MAX_CLAIMS,
    effect: "Further addresses can get a second leader",
  },
  {
    what: "Withdrawn VIPs that return to their last leader",
    limit: MAX_WITHDRAWALS,
    effect: "The oldest return to their first node in rank",
  },
  { what: "Nodes with a speaker", limit: MAX_PEERS + 1, effect: "Further speakers are ignored" },
  {
    what: "Entries in a list of a resource, such as the addresses of a pool",
    limit: MAX_ENTRIES,
    effect: "Herald rejects the resource",
  },
  {
    what: "Connections to the webhooks of one controller. Each concurrent change needs one",
    limit: WEBHOOK_LIMITS.connections,
    effect: "Herald closes an older one, and `crds.validationFailurePolicy` decides",
  },
  {
    what: "Network interfaces of a node that announce addresses",
    limit: MAX_INTERFACES,
    effect: "Further interfaces don't announce",
  },
  {
    what: "Clients on an interface that doesn't announce their VIP, counted for each VIP",
    limit: MAX_CLIENTS,
    effect: "Further clients get answers, but a new leader doesn't notify them",
  },
  {
    what: "IPv6 addresses that a node announces, multiplied by its interfaces",
    limit: MAX_MEMBERSHIPS,
    effect: "Further addresses can be unreachable. The speaker logs `groupNotJoined`",
  },
  {
    what: "TCP ports of a Service that the connection test tries",
    limit: MAX_TESTED_PORTS,
    effect: "The result says how many it left out",
  },
  {
    what: "Entries in the list of excluded interfaces",
    limit: MAX_EXCLUDE_ENTRIES,
    effect: "The speaker doesn't start",
  },
  {
    what: "Length of a message in a condition",
    limit: MAX_CONDITION_MESSAGE,
    unit: "characters",
    effect: "The rest is cut off",
  },
  {
    what: "Moves in the failover history of one speaker, and faults of one kind that it reports",
    limit: MAX_REPORTS,
    effect: "The plugin doesn't show the others",
  },
  {
    what: "Events with the same reason that one pod of Herald records about one object",
    limit: EVENT_BURST,
    effect: `One more every ${EVENT_REFILL_MS / 60_000} minutes. The others are dropped`,
  },
  {
    what: "Values that the YAML aliases of one file repeat",
    limit: MAX_ALIASED_VALUES,
    effect: "`simulate` refuses the file",
  },
];

/** A Markdown table with each limit, its value, and what happens when it's reached. */
export function limitTable(): string {
  const rows = LIMITS.map(({ what, limit, unit, effect }) => {
    const suffix = unit === undefined ? "" : ` ${unit}`;
    return `| ${what} | ${limit.toLocaleString("en-US")}${suffix} | ${effect} |`;
  });
  return ["| Limit | Value | What happens at the limit |", "|---|---|---|", ...rows].join("\n");
}
