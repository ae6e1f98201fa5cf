/** A router that a node reaches only through a VRF. Not every kernel has VRFs. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { afterAll, beforeAll, describe, test } from "vitest";
import { describeOnLab } from "../describe-on-lab.ts";
import { eventually } from "../eventually.ts";
import { CLIENT } from "../lab.ts";
import { WITHIN } from "../observers/observe.ts";
import { nodeNamed, pool } from "../resources.ts";
import { app } from "../walkthrough/manifests.ts";
import { Frr, nextHops } from "./routers.ts";

const SERVICE = "192.168.10.1";
const ROUTER = "10.99.0.1";
const NODE = "10.99.0.2";
const object = (kind: string, version: string, spec: object): string =>
  JSON.stringify({
    apiVersion: `metallb.io/${version}`,
    kind,
    metadata: { name: "red", namespace: "metallb-system" },
    spec,
  });
const CONFIGURATION = `router bgp 64513
 no bgp ebgp-requires-policy
 neighbor ${NODE} remote-as 64512
 neighbor ${NODE} bfd
exit
`;

const hasVrf =
  spawnSync("unshare", ["--net", "ip", "link", "add", "red", "type", "vrf", "table", "10"])
    .status === 0;
describe.skipIf(!hasVrf)("a node with a router in a VRF (needs kernel support)", () => {
  describeOnLab("announces", { name: "bgpvrf", nodes: 1, herald: { controllers: 1 } }, (lab) => {
    let frr: Frr;

    beforeAll(async () => {
      const ip = async (host: string, ...commands: string[]): Promise<void> => {
        for (const command of commands) {
          const { code, stderr } = await lab().exec(host, ["ip", ...command.split(" ")]);
          assert.equal(code, 0, `ip ${command}: ${stderr}`);
        }
      };
      await ip("node1", "link add red type vrf table 10", "link set red up");
      await ip(
        CLIENT,
        `link add cable type veth peer name cable netns ${lab().namespace("node1")}`,
        `address add ${ROUTER}/24 dev cable`,
        "link set cable up",
      );
      await ip(
        "node1",
        "link set cable master red",
        `address add ${NODE}/24 dev cable`,
        "link set cable up",
      );
      frr = new Frr(lab(), CLIENT);
      await frr.start(CONFIGURATION);
      await lab().apply(
        [
          `${pool("routed", [`${SERVICE}/32`])}${object("BGPAdvertisement", "v1beta1", {})}`,
          object("BFDProfile", "v1beta1", { receiveInterval: 1000, transmitInterval: 1000 }),
          object("BGPPeer", "v1beta2", {
            myASN: 64512,
            peerASN: 64513,
            peerAddress: ROUTER,
            vrf: "red",
            bfdProfile: "red",
            nodeSelectors: [nodeNamed("node1")],
          }),
          app({ name: "web" }),
        ].join("\n---\n"),
      );
    });
    afterAll(() => frr?.stop());

    test("its Services there, and watches the router with BFD", async () => {
      await eventually(
        async () => assert.deepEqual(await nextHops(lab(), CLIENT, SERVICE), [NODE]),
        { ...WITHIN, what: "a route through the VRF" },
      );
      await eventually(
        async () => {
          const text = await lab().kubectl([
            "get",
            "bgpsessionstates",
            "-n",
            "metallb-system",
            "-o",
            "jsonpath={range .items[*]}" +
              "{.status.vrf} {.status.bgpStatus} {.status.bfdStatus}{end}",
          ]);
          assert.equal(text, "red Established Up");
        },
        { ...WITHIN, what: "both sessions" },
      );
    });
  });
});
