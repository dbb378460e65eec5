import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";

/** A stream that the restored streams may copy from. */
export interface PossibleOrigin {
  /** "ACCOUNT/STREAM". */
  readonly key: string;
  /** See `originInHeaders`. */
  readonly nameInHeaders: string;
  /** Undefined if the stream does not exist, or cannot be reached. */
  readLive(): Promise<StreamInfo | undefined>;
}

/**
 * Finds the origins that an earlier command has restored since `backedUpAt`, and returns their last sequences for
 * `SharedByCalls.restored`. From 2.15 on, a source takes such an origin for a new stream, and copies it all again.
 *
 * An origin that was created again after its restore does not count: its copies would skip its first messages.
 */
export async function findEarlierOrigins(
  origins: readonly PossibleOrigin[],
  restores: readonly RestoreRecord[],
  backedUpAt: string,
): Promise<Map<string, number>> {
  const lastRestores = new Map(restores.filter(({ at }) => at > backedUpAt).map((record) => [keyOf(record), record]));
  const lastSequences = new Map<string, number>();
  for (const { key, nameInHeaders, readLive } of origins) {
    const record = lastRestores.get(key);
    const hasOwnHistory = record !== undefined && record.copyOf === undefined && record.fromAccount === undefined;
    if (!hasOwnHistory || record.action === "append" || record.action === "keys") continue;
    const live = await readLive();
    if (live && isAmong(live.created, [record.after.created])) lastSequences.set(nameInHeaders, live.state.last_seq);
  }
  return lastSequences;
}
