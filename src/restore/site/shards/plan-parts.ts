import type { StreamConfig } from "../../../jetstream/api-types.ts";
import type { Repository } from "../../../repository/repository.ts";
import { keyOf } from "../../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../../repository/snapshots/snapshot.ts";
import type { StreamState } from "../../../source/choose-state.ts";
import { readRecords } from "../../plan/read-records.ts";
import { originNames } from "../../plan/schedule.ts";
import { type SizedStream, splitStreams } from "./split-streams.ts";

/** One stream in the plan of a restore in shards. */
export interface PlannedPart extends SizedStream {
  readonly state: StreamState;
  /** Its origins that other shards restore. */
  readonly awaits: readonly { readonly key: string; readonly index: number }[];
  /** A copy in another shard waits for it. */
  readonly isAwaited: boolean;
}

export type SizedState = Pick<PlannedPart, "key" | "bytes" | "origins" | "state">;

/** The streams of each shard. Pure. */
export function planParts(streams: readonly SizedState[], count: number, keepsTogether: boolean): PlannedPart[][] {
  const indexes = splitStreams(streams, count, { keepsTogether });
  const awaitsOf = ({ key: own, origins }: SizedState): PlannedPart["awaits"] =>
    origins.flatMap((key) => {
      const index = indexes.get(key);
      return index === undefined || index === indexes.get(own) ? [] : [{ key, index }];
    });
  const awaited = new Set(streams.flatMap(awaitsOf).map(({ key }) => key));
  const byIndex = Map.groupBy(streams, ({ key }) => indexes.get(key));
  return Array.from({ length: count }, (_, index) =>
    (byIndex.get(index) ?? []).map((one) => ({ ...one, awaits: awaitsOf(one), isAwaited: awaited.has(one.key) })),
  );
}

/**
 * Reads the size of each stream, and its origins. A stream whose record cannot be read counts as
 * empty: its shard reports that. Throws the store's errors.
 */
export async function sizeStates(
  repository: Repository,
  states: readonly StreamState[],
  originsOf = originsInAccount,
): Promise<SizedState[]> {
  const found = await readRecords(repository, states, ({ config, state: { bytes, messages } }, { entry }) => {
    // A followed state has the record of the backup that it continues.
    const size = (bytes / Math.max(1, messages) || 100) * entry.messages;
    return { bytes: Math.round(size), origins: originsOf(entry, config) };
  });
  return states.map((state) => ({ key: keyOf(state.entry), state, bytes: 0, origins: [], ...found.get(state) }));
}

function originsInAccount({ account }: StreamEntry, config: StreamConfig): readonly string[] {
  return originNames(config).map((stream) => keyOf({ account, stream }));
}

/** A state that was stored as JSON. */
export const revivedState = (state: StreamState): StreamState => ({
  ...state,
  // The plan of an older release has none.
  relation: "unrelated",
  until: state.until && new Date(state.until),
});
