import { isDeepStrictEqual } from "node:util";
import { joinSubjects } from "../../repository/snapshots/audit-event.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { AuditEvidence } from "../../repository/snapshots/loss-record.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { AuditedPurge } from "../../repository/snapshots/stream-record.ts";
import { stateBeforePurge } from "../../source/state-before-purge.ts";
import { plainState, type StreamState } from "../../source/stream-state.ts";
import { type FoundAccident, inTimeOrder } from "./accident.ts";
import { entryAt, lastStates, type Search } from "./search.ts";

export interface StatesBeforeLoss {
  /** What to merge, oldest first. */
  readonly states: readonly StreamState[];
  /** The last state before the loss began. */
  readonly newest: StreamEntry;
}

interface PinnedPurge {
  /** The state that the backup pinned. */
  readonly pinned: StreamEntry;
  readonly purge: AuditedPurge;
  /** When a backup saw the stream after the purge; RFC 3339. */
  readonly seenAt: string | undefined;
}

/** What to merge to undo a purge that an audit event has dated. Throws the repository's read errors. */
export async function statesBeforePurge(
  search: Search,
  { pinned, purge, seenAt = "" }: PinnedPurge,
): Promise<StatesBeforeLoss> {
  // A write-only key cannot pin a followed state, and several purges have one state each. The log may still have them.
  const inLog = [
    ...(await Array.fromAsync(purge.at, (time) => stateBeforePurge(search.repository, pinned, time))),
    ...(await Array.fromAsync(purge.states ?? [], (time) => entryAt(search, pinned, time))),
  ];
  const [beforeFirst, ...beforeLater] = inLog.map((entry) =>
    entry?.record.followed && entry.takenAt > pinned.takenAt ? entry : undefined,
  );
  const newest = beforeFirst ?? pinned;
  const entries = [newest, ...beforeLater.filter((entry) => entry !== undefined)];
  // No backup may have seen what an earlier undo had restored.
  const restores = search.restores.filter((restore) => keyOf(restore) === keyOf(pinned) && restore.at < seenAt);
  const restored = (await lastStates({ ...search, restores }, newest)).slice(0, -1);
  const { survivors, subjects } = purge;
  // A restore may have changed the sequences, but not the subjects.
  const states = [
    ...restored.map((state) => ({ ...state, onlyPurged: { subjects } })),
    ...entries.map((entry) => ({ ...plainState(entry), onlyPurged: { survivors, subjects } })),
  ];
  return { states: inTimeOrder(states), newest };
}

/** The agent records a long loop of purges in parts that begin at most this far apart. */
const maxLoopGapMs = 15_000;

/** A backup during a script's loop of purges splits it into several losses. One undo restores them all. Newest first. Pure. */
export function joinPurgeLoops(accidents: readonly FoundAccident[]): FoundAccident[] {
  const joined: FoundAccident[] = [];
  for (const earlier of accidents) {
    const later = joined.at(-1);
    if (!later?.audit || !earlier.audit || !isSameLoop(earlier.audit, later.audit)) {
      joined.push(earlier);
      continue;
    }
    const messages = (earlier.audit.messages ?? 0) + (later.audit.messages ?? 0);
    const states = inTimeOrder([...later.states, ...earlier.states]);
    const { kind, at, client } = earlier.audit;
    const subjects = joinSubjects([earlier.audit, later.audit]);
    joined[joined.length - 1] = {
      ...earlier,
      audit: { kind, at, client, messages, subjects, isRepeated: true },
      states,
    };
  }
  return joined;
}

const isSameLoop = (earlier: AuditEvidence, later: AuditEvidence): boolean =>
  earlier.kind === "purge" &&
  later.kind === "purge" &&
  isDeepStrictEqual(earlier.client, later.client) &&
  Date.parse(later.at) - Date.parse(earlier.at) <= maxLoopGapMs;
