/** Tests a node that has one BGP session inside a VRF, and one outside of it. */
import assert from "node:assert/strict";
import { afterAll, beforeAll, test } from "vitest";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT } from "../../../lab/lab.ts";
import { WITHIN } from "../../../lab/observers/observe.ts";
import { pool } from "../../../lab/resources.ts";
import { describeWithGuest } from "../guest/describe-with-guest.ts";
import { SECOND_MAC } from "../guest/guest.ts";
import { app } from "../walkthrough/manifests.ts";
import { Frr, nextHops } from "./routers.ts";

const SERVICE = "192.168.10.1";
/**
 * The addresses of the session in the VRF `red`. `PLAIN` has those of the session outside the VRF.
 * One FRR is the router for both.
 */
const RED = { router: "10.99.0.1", node: "10.99.0.2" };
const PLAIN = { router: "172.20.0.100", node: "172.20.0.11" };
const CONFIGURATION = `router bgp 64513
 no bgp ebgp-requires-policy
 neighbor ${RED.node} remote-as 64512
 neighbor ${RED.node} password s3cret
 neighbor ${RED.node} bfd
 neighbor ${PLAIN.node} remote-as 64512
 neighbor ${PLAIN.node} bfd
exit
`;

function object(kind: string, name: string, spec: object): string {
  const apiVersion = kind === "BGPPeer" ? "metallb.io/v1beta2" : "metallb.io/v1beta1";
  const metadata = { name, namespace: "metallb-system" };
  return `${JSON.stringify({ apiVersion, kind, metadata, spec })}\n---\n`;
}

function peer(name: string, spec: object): string {
  return object("BGPPeer", name, { myASN: 64512, peerASN: 64513, bfdProfile: "calm", ...spec });
}

describeWithGuest("a node with a VRF", { name: "bgpvrf", nodes: 1 }, (lab, guest) => {
  let frr: Frr;

  beforeAll(async () => {
    await guest().plugIn(1, SECOND_MAC);
    await guest().ip(
      "link add red up type vrf table 10",
      "link set eth1 master red up",
      `address add ${RED.node}/24 dev eth1`,
    );
    await lab().exec(CLIENT, ["ip", "address", "add", `${RED.router}/24`, "dev", "eth0"]);
    frr = new Frr(lab(), CLIENT);
    await frr.start(CONFIGURATION);
    await lab().apply(
      pool("routed", [`${SERVICE}/32`]) +
        object("BGPAdvertisement", "all", {}) +
        object("BFDProfile", "calm", { receiveInterval: 2000, transmitInterval: 2000 }) +
        peer("red", { peerAddress: RED.router, vrf: "red", password: "s3cret" }) +
        peer("plain", { peerAddress: PLAIN.router }) +
        app({ name: "web", replicas: 1 }),
    );
  });
  afterAll(() => frr?.stop());

  test("announces its Services inside and outside of the VRF", async () => {
    await eventually(
      async () => assert.deepEqual(await nextHops(lab(), CLIENT, SERVICE), [RED.node, PLAIN.node]),
      { ...WITHIN, what: "a route with both next hops" },
    );
  });

  test("watches both routers with BFD", async () => {
    await eventually(
      async () => {
        const text = await lab().kubectl([
          "get",
          "bgpsessionstates",
          "-n",
          "metallb-system",
          "-o",
          "jsonpath={range .items[*]}" +
            '{.status.bgpStatus} {.status.bfdStatus} [{.status.vrf}]{"\\n"}{end}',
        ]);
        const sessions = text.trim().split("\n").toSorted();
        assert.deepEqual(sessions, ["Established Up []", "Established Up [red]"]);
      },
      { ...WITHIN, what: "all sessions" },
    );
  });
});
