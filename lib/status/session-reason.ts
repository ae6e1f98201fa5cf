/**
 * `status.reason` of a BGPSessionState. Programs read it, and people read `lastError`.
 *
 * - `OtherSpeaker`: another program on the node has the session with this router.
 * - `LoadingSecret`: the speaker is reading the Secret with the password.
 */
export type SessionReason = "OtherSpeaker" | "LoadingSecret";
