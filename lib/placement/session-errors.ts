/** Texts in `lastError` of a BGPSessionState that speakers write, and the diagnosis recognizes. */

export const OTHER_SPEAKER =
  "another program on this node, such as the CNI plugin, has a BGP session with this router " +
  "from the same address, and a second session would end it";

/** What to do about `OTHER_SPEAKER`. */
export const SHARE_THE_ROUTER =
  "Give Herald a session of its own: set sourceAddress in the BGPPeer to another address of the " +
  "node, and add that address as a neighbor on the router. Or delete the BGPPeer, and let the " +
  "other program advertise your pools. Otherwise, Herald takes the session when that program " +
  "restarts, and the router loses its routes.";
