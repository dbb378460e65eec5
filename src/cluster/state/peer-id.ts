import { createHash } from "node:crypto";

const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/**
 * Computes a server's id in every Raft group. The id depends only on the name, so it survives a restart, a wipe or a
 * replacement. This lets us match a ghost, which servers know only by its id, to a remembered name.
 * Source: nats-server `server/events.go` (`getHash`).
 *
 * @example
 * peerIdOf("n2"); // "44jzkV9D"
 */
export function peerIdOf(serverName: string): string {
  const hash = createHash("sha256").update(serverName).digest().subarray(0, 8);
  return [...hash].map((byte) => digits[byte % digits.length]).join("");
}

/** Whether `word` names this server: by its name, its peer id, or the name that the id of a ghost is computed from. */
export function isMeant(
  word: string,
  { name, peer }: { readonly name: string | null; readonly peer: string },
): boolean {
  return name === word || peer === word || peer === peerIdOf(word);
}
