import type { Repository } from "../repository/repository.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import { statesAt } from "./choose-state.ts";

/** The server dates an audit event after the purge, so a state from just before that time may already be empty. */
const auditDelayMs = 50;

/**
 * The last backup or followed state of a stream before a purge at `purgedAt`, by the server's clock. It is a later one
 * if the stream has no earlier one. Throws the repository's read errors.
 */
export async function stateBeforePurge(
  repository: Repository,
  stream: Pick<StreamEntry, "account" | "stream">,
  purgedAt: string,
): Promise<StreamEntry | undefined> {
  return (await statesAt(repository, new Date(Date.parse(purgedAt) - auditDelayMs))).get(keyOf(stream))?.entry;
}
