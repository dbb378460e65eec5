import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { EarlierStream } from "../../repository/snapshots/stream-record.ts";
import { stateBeforePurge } from "../../source/state-before-purge.ts";
import type { StreamState } from "../../source/stream-state.ts";
import { inTimeOrder } from "./accident.ts";
import { lastStates, type Search } from "./search.ts";

export interface StatesBeforeLoss {
  /** What to merge, oldest first. */
  readonly states: readonly StreamState[];
  /** The last state before the loss began. */
  readonly newest: StreamEntry;
}

interface AuditedPurge {
  /** The state that the backup pinned. */
  readonly pinned: StreamEntry;
  readonly purge: NonNullable<EarlierStream["purge"]>;
  /** When a backup saw the stream after the purge; RFC 3339. */
  readonly seenAt: string | undefined;
}

/** What to merge to undo a purge that an audit event has dated. Throws the repository's read errors. */
export async function statesBeforePurge(
  search: Search,
  { pinned, purge, seenAt = "" }: AuditedPurge,
): Promise<StatesBeforeLoss> {
  // A write-only key cannot pin a followed state, and several purges have one state each. The log may still have them.
  const inLog = await Array.fromAsync(purge.at, (time) => stateBeforePurge(search.repository, pinned, time));
  const [beforeFirst, ...beforeLater] = inLog.map((entry) =>
    entry?.record.followed && entry.takenAt > pinned.takenAt ? entry : undefined,
  );
  const newest = beforeFirst ?? pinned;
  const entries = [newest, ...beforeLater.filter((entry) => entry !== undefined)];
  // No backup may have seen what an earlier undo had restored.
  const restores = search.restores.filter((restore) => keyOf(restore) === keyOf(pinned) && restore.at < seenAt);
  const restored = (await lastStates({ ...search, restores }, newest)).slice(0, -1);
  const own = entries.map((entry) => ({ entry, survivors: purge.survivors }));
  return { states: inTimeOrder([...restored, ...own]), newest };
}
