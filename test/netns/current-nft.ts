/** The nft 1.1 of a node with Debian 13. Herald's image and Debian 12 have nft 1.0.6. */
import { join } from "node:path";
import { cacheFolder } from "../../lab/programs.ts";
import { whyNoDebian12Setup } from "../debian-12.ts";

const ROOT = join(cacheFolder(), "nft-trixie");
const LIBRARIES = join(ROOT, "usr/lib/x86_64-linux-gnu");
const LOADER = join(LIBRARIES, "ld-linux-x86-64.so.2");

/** The shell command that runs Debian 13's nft, with its own libraries. */
export const CURRENT_NFT = `${LOADER} --library-path ${LIBRARIES} ${ROOT}/usr/sbin/nft`;

/** A shell command that creates a set as a node's firewall would. nft 1.0.6 crashes reading it. */
export const ADD_FOREIGN_SET = `${CURRENT_NFT} 'table ip own { set banned { type ipv4_addr; }; }'`;

/** The reason to skip a test that needs Debian 13's nft. Undefined if it's installed. */
export function whyNoCurrentNft(): string | undefined {
  return whyNoDebian12Setup(ROOT);
}
