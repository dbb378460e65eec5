import { serverHash } from "../../jetstream/server-hash.ts";

/**
 * Computes a server's id in every Raft group. The id depends only on the name, so it survives a restart, a wipe or a
 * replacement. This lets us match a ghost, which servers know only by its id, to a remembered name.
 *
 * @example
 * peerIdOf("n2"); // "44jzkV9D"
 */
export function peerIdOf(serverName: string): string {
  return serverHash(serverName);
}

/** Whether `word` names this server: by its name, its peer id, or the name that the id of a ghost is computed from. */
export function isMeant(
  word: string,
  { name, peer }: { readonly name: string | null; readonly peer: string },
): boolean {
  return name === word || peer === word || peer === peerIdOf(word);
}
