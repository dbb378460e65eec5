import type { Catalogue } from "../snapshots/catalogue.ts";
import { isUnreadable } from "../snapshots/latest-entries.ts";
import { type Shard, shardOfId } from "../snapshots/shard.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { decodeRecord, encodeRecord, type Segment } from "../snapshots/stream-record.ts";
import { withoutWithdrawn } from "../store/deletions.ts";
import { listOwn } from "../store/object-names.ts";
import { isNoteFor, pendingMs, pendingName, pendingPrefix } from "./prune-notes.ts";
import { countOf, noProgress, packsOfProgress, progressWhere, type RunProgress, type Stored } from "./run-progress.ts";

/** The note of another run, as it was at the start of this one. */
export interface Checkpoint {
  readonly name: string;
  /** The shard of its run. */
  readonly shard: Shard | undefined;
  /** Empty once the checkpoint has expired. */
  readonly progress: RunProgress;
  /** When the run has ended, by the store's clock. Undefined if it may be active: only that run changes its note then. */
  readonly ended: string | undefined;
  /** The note still protects every pack since the start of its run, which was killed. */
  readonly isOpen: boolean;
}

/** An active run protects all packs `since` its start. One that has `ended` protects only those that it names. */
export type RunState = { readonly since: string } | { readonly ended: string };

export interface StoredCheckpoint {
  readonly since?: string;
  readonly ended?: string;
  readonly entries?: readonly StreamEntry[];
  readonly parts?: readonly string[];
}

const dayMs = 24 * 3_600_000;
/** A note of this age is abandoned: an active run writes notes more often. */
const abandonedMs = dayMs;
/** A checkpoint that no run has continued for this long is given up, so that prunes can free its packs. */
const keptMs = 7 * dayMs;

/** Returns the name of the new note. The packs must be durable. Throws the store's errors. */
export async function writeCheckpoint(
  catalogue: Catalogue,
  shard: Shard | undefined,
  state: RunState,
  progress: RunProgress,
): Promise<string> {
  const name = pendingName(shard);
  const parts = progress.parts.map((part) => Buffer.from(encodeRecord(part)).toString("base64"));
  await catalogue.writeNote(name, {
    packs: [...packsOfProgress(progress)],
    ...state,
    entries: progress.entries,
    parts,
  });
  return name;
}

/** Reads the notes of all runs that can have streams of the shard. Throws the store's errors. */
export async function readCheckpoints(
  catalogue: Catalogue,
  now: Date,
  shard: Shard | undefined,
  ownNote?: string,
): Promise<readonly Checkpoint[]> {
  const checkpoints: Checkpoint[] = [];
  for (const { name, modified } of withoutWithdrawn(await listOwn(catalogue.store, pendingPrefix))) {
    if (name === ownNote || !isNoteFor(name, shard)) continue;
    try {
      checkpoints.push(checkpointOf({ name, modified }, (await catalogue.readNote(name)) as StoredCheckpoint, now));
    } catch (error) {
      // That run has ended since, or its work is done again.
      if (!isUnreadable(error)) throw error;
    }
  }
  return checkpoints;
}

/** Pure. */
export function checkpointOf(
  { name, modified }: { readonly name: string; readonly modified: Date },
  stored: StoredCheckpoint,
  now: Date,
): Checkpoint {
  const isOlder = (time: Date | string, ms: number): boolean => Math.abs(+now - +new Date(time)) > ms;
  // A note without `since` belongs to a copy, or to a run that is about to write its snapshot, so it is kept longer.
  const isAbandoned = isOlder(modified, stored.since ? abandonedMs : pendingMs);
  const ended = stored.ended ?? (isAbandoned ? modified.toISOString() : undefined);
  const progress = ended !== undefined && isOlder(ended, keptMs) ? noProgress : progressOf(stored);
  return { name, shard: shardOfId(name), progress, ended, isOpen: stored.ended === undefined };
}

const progressOf = ({ entries = [], parts = [] }: StoredCheckpoint): RunProgress => ({
  entries,
  parts: parts.map((part) => {
    // A checkpoint has no index pages.
    const { listed, ...record } = decodeRecord(Buffer.from(part, "base64"));
    return { ...record, segments: listed as readonly Segment[] };
  }),
});

/** What replaces a checkpoint, or undefined if it stays as it is. Nothing replaces it if the result is empty. Pure. */
export function replacementOf(
  { progress, ended, isOpen }: Checkpoint,
  isNeeded: (one: Stored) => boolean,
): RunProgress | undefined {
  if (ended === undefined) return undefined;
  const rest = progressWhere(progress, isNeeded);
  return isOpen || countOf(rest) === 0 || countOf(rest) < countOf(progress) ? rest : undefined;
}
