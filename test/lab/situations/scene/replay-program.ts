/**
 * Sends the same datagrams to some hosts five times per second, until its standard input ends.
 *
 * Usage: `node replay-program.ts PORT ADDRESS,... HEX...`
 */
import { createSocket } from "node:dgram";

const [port, addresses = "", ...datagrams] = process.argv.slice(2);
const socket = createSocket("udp4").on("error", () => undefined);

setInterval(() => {
  for (const address of addresses.split(",")) {
    for (const hex of datagrams) socket.send(Buffer.from(hex, "hex"), Number(port), address);
  }
}, 200);
process.stdin.resume().on("end", () => process.exit(0));
console.log(JSON.stringify("started"));
