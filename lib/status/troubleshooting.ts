/** Links to the troubleshooting page, for a symptom whose cause Herald doesn't know. */
import { pageUrl } from "../documentation.ts";

/** The anchors that messages link to. A test checks that the page has them. */
export const SECTIONS = [
  "arp-doesnt-work",
  "connections-dont-reach-the-pods",
  "no-node-announces-the-vip",
  "only-some-connections-work",
  "speakers-cant-reach-each-other",
  "a-router-doesnt-receive-the-routes",
] as const;

/** A sentence that refers to a section of the page. */
export function seeTroubleshooting(section: (typeof SECTIONS)[number]): string {
  return `For the possible causes, see ${pageUrl("troubleshooting.md")}#${section}.`;
}
