/** Herald offers graceful restart by default, and MetalLB only if the BGPPeer asks for it. */
import { DEFAULT_RESTART, restartTimesOf } from "../../../lib/config/bgp/restart-time.ts";
import { describeRestartTimes } from "../../../lib/diagnosis/reachability/kept-routes.ts";
import { pageUrl } from "../../../lib/documentation.ts";
import { listOf } from "../../../lib/wording.ts";
import type { Effect } from "../change/effect.ts";
import type { ClusterView } from "../view/cluster-view.ts";

const KEEPS = `keeps a speaker's routes ${describeRestartTimes(DEFAULT_RESTART)}`;

/** A note about the routers that are offered graceful restart after a switch to Herald. */
export function gainsGracefulRestart(view: ClusterView): Effect[] {
  return aboutDefaultPeers(view, {
    message: `Unlike MetalLB, Herald offers graceful restart. A router that accepts it ${KEEPS}.`,
    nextStep:
      "The router needs no change. To turn it off, see " +
      `${pageUrl("guides/configure-bgp.md#upgrade-herald-without-losing-traffic")}.`,
  });
}

/** A note about the routers that lose graceful restart on the way back to MetalLB. */
export function losesGracefulRestart(view: ClusterView): Effect[] {
  return aboutDefaultPeers(view, {
    message:
      `With Herald's graceful restart, a router ${KEEPS}. MetalLB doesn't offer that by ` +
      "default, so each restart of its speakers ends their routes, and cuts open connections.",
    nextStep: "",
  });
}

function aboutDefaultPeers(
  { cluster, snapshot: { namespace } }: ClusterView,
  text: Pick<Effect, "message" | "nextStep">,
): Effect[] {
  const names = [...cluster.parts.bgp.peers.values()]
    .filter((peer) => restartTimesOf(peer) === DEFAULT_RESTART)
    .map(({ name }) => name);
  if (names.length === 0) return [];
  const subject = {
    kind: names.length === 1 ? "BGPPeer" : "BGPPeers",
    namespace,
    name: listOf(names),
  };
  return [{ severity: "note", subject, reason: "GracefulRestart", ...text }];
}
