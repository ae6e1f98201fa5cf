/**
 * `node who-has.mjs ADDRESS...` resolves the addresses with ARP or NDP, like arping, and prints a
 * list of `{ address, mac }` as JSON. `kubectl herald who-has` runs it in the pod of a speaker.
 */
import { parseIpAddress } from "../../../lib/net/ip-address.ts";
import { systemClock as clock } from "../../../lib/runtime/clock.ts";
import { commandLineArguments, exit, printError, printOut } from "../../../lib/runtime/process.ts";
import { watchInterfaces } from "../../linux/network/interfaces.ts";
import { createPoller } from "../../linux/poll.ts";
import { openArpSocket, openNdpSocket } from "../../linux/sockets/packet-socket.ts";
import { whoHas } from "./who-has.ts";

try {
  const interfaces = watchInterfaces();
  const answers = whoHas(commandLineArguments().map(parseIpAddress), interfaces.links(), {
    clock,
    poller: createPoller(),
    openSocket: (index, family) =>
      family === "IPv4" ? openArpSocket(index) : openNdpSocket(index),
  });
  interfaces.close();
  printOut(`${JSON.stringify(answers)}\n`);
} catch (error) {
  printError(`${error instanceof Error ? error.message : String(error)}\n`);
  exit(1);
}
