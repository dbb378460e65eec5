// The tombstones of changes that retention has removed from log objects. All functions are pure.
import { timeText } from "../../text/text.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { type Change, type ExpiredChanges, timeOfChange } from "./change.ts";
import type { LogIndex } from "./log-object.ts";

/** By "ACCOUNT/STREAM". */
type Tombstones = ReadonlyMap<string, readonly ExpiredChanges[]>;

/** Replaces the selected changes with one tombstone for each of their streams. */
export function removeChanges({ changes, expired }: LogIndex, isRemoved: (change: Change) => boolean): LogIndex {
  const tombstones = [...Map.groupBy(changes.filter(isRemoved), keyOf).values()].map((removed) => {
    const { account, stream } = removed[0] as Change;
    const times = removed.map(timeOfChange).sort();
    return { account, stream, from: times[0] as string, until: times.at(-1) as string };
  });
  return { changes: changes.filter((change) => !isRemoved(change)), expired: [...expired, ...tombstones] };
}

/** Applies the tombstones of other objects. */
export function withoutExpiredChanges(index: LogIndex, tombstones: readonly ExpiredChanges[]): LogIndex {
  const byStream = Map.groupBy(tombstones, keyOf);
  return removeChanges(index, (change) => {
    const time = timeOfChange(change);
    return byStream.get(keyOf(change))?.some(({ from, until }) => from <= time && time <= until) === true;
  });
}

/** Whether the log had changes of the stream after this state, and up to the time `at`. */
export function hasExpiredChanges(entry: StreamEntry, tombstones: Tombstones, at?: Date): boolean {
  const isAfterEntry = ({ from, until }: ExpiredChanges): boolean =>
    until > entry.takenAt && (at === undefined || Date.parse(from) <= at.getTime());
  return tombstones.get(keyOf(entry))?.some(isAfterEntry) === true;
}

interface ChosenState {
  readonly entry: StreamEntry;
  readonly next?: StreamEntry | undefined;
  readonly warnings?: readonly string[] | undefined;
}

/**
 * Warns of each state that lacks expired changes.
 *
 * The `scope` of a followed state promises that a stream without changes in the log was quiet, so that a restore may
 * combine that stream's older backup with newer consumer positions. The promise is void if a stream lacks expired
 * changes and has no later backup to take its messages from.
 */
export function withExpiredChanges<State extends ChosenState>(
  states: ReadonlyMap<string, State>,
  tombstones: Tombstones,
  { at, isExact }: { readonly at?: Date | undefined; readonly isExact?: (state: State) => boolean },
): ReadonlyMap<string, State> {
  const isOutdated = (state: State): boolean => !isExact?.(state) && hasExpiredChanges(state.entry, tombstones, at);
  const outdated = new Set([...states.values()].filter(isOutdated));
  if (outdated.size === 0) return states;
  const isScopeVoid = [...outdated].some(({ next }) => next === undefined);
  const adjust = (state: State): State => {
    const warning = `continuous backup data after ${timeText(state.entry.takenAt)} has expired, so this point in time is approximate`;
    if (outdated.has(state))
      return { ...state, entry: withoutScope(state.entry), warnings: [...(state.warnings ?? []), warning] };
    return isScopeVoid ? { ...state, entry: withoutScope(state.entry) } : state;
  };
  return new Map([...states].map(([key, state]) => [key, adjust(state)]));
}

function withoutScope(entry: StreamEntry): StreamEntry {
  if (entry.record.followed?.scope === undefined) return entry;
  const { scope: _scope, ...followed } = entry.record.followed;
  return { ...entry, record: { ...entry.record, followed } };
}
