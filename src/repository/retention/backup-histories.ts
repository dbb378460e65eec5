import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { keyOf, readUndamaged } from "../snapshots/latest-entries.ts";
import { isFromRelease, isRepeat, type Snapshot, type StreamEntry } from "../snapshots/snapshot.ts";
import type { Positions } from "./plan-retention.ts";

/** A stream's last backup, and the newest snapshot that has it. */
interface LastBackup {
  readonly entry: StreamEntry;
  readonly id: string;
}

export interface StreamHistory extends Pick<StreamEntry, "account" | "stream"> {
  readonly stored: Positions;
  readonly expired: Positions;
  /** See `StreamBackups.uncounted`. */
  readonly uncounted: Positions;
  /** The `takenAt` of its oldest stored backup. */
  firstTakenAt?: string;
  last?: LastBackup;
}

/**
 * Which snapshots have a backup of each stream. Snapshots never change, so an instance that is kept reads only the new
 * ones, until retention removes something.
 */
export class BackupHistories {
  /** By "ACCOUNT/STREAM". */
  streams = new Map<string, StreamHistory>();
  /** The ids of the snapshots that cannot be read. */
  damaged = new Set<string>();
  /** The positions of the runs that had streams and backed up none of them. */
  failedRuns: Positions = new SequenceRanges();
  /** See `RetentionFacts.restatements`. */
  restatements: Positions = new SequenceRanges();
  #names: readonly SnapshotName[] = [];
  #expiryNotes = "";

  /** `names`: the current listing. Throws the store's errors, and OBJECT_MISSING if a snapshot is deleted meanwhile. */
  async update(catalogue: Catalogue, names: readonly SnapshotName[]): Promise<this> {
    const expiryNotes = catalogue.timeline?.expiry.notes.join() ?? "";
    const hasOnlyGrown = this.#names.every(({ id, time }, at) => names[at]?.id === id && +names[at].time === +time);
    const canContinue = hasOnlyGrown && expiryNotes === this.#expiryNotes && this.damaged.size === 0;
    let position = canContinue ? this.#names.length : 0;
    if (position === 0) this.#clear();
    // If a read fails, the next call starts over.
    this.#names = [];
    const read = async (name: SnapshotName) => [name.id, await readUndamaged(catalogue, name)] as const;
    for await (const [id, snapshot] of readAhead(names.slice(position), 8, read)) {
      position++;
      if (snapshot === undefined) this.damaged.add(id);
      else this.#add(snapshot, position);
    }
    [this.#names, this.#expiryNotes] = [names, expiryNotes];
    return this;
  }

  #clear(): void {
    this.streams = new Map();
    this.damaged = new Set();
    this.failedRuns = new SequenceRanges();
    this.restatements = new SequenceRanges();
  }

  #add(snapshot: Snapshot, position: number): void {
    const { id, streams, expired = [] } = snapshot;
    for (const name of expired) addPosition(this.#historyOf(name).expired, position);
    let hasBackup = expired.some((entry) => !isRepeat(entry, snapshot));
    let repeatsOnlyLastBackups = true;
    for (const entry of streams) {
      const history = this.#historyOf(entry);
      const lastTakenAt = history.last?.entry.takenAt ?? "";
      repeatsOnlyLastBackups &&= entry.takenAt === lastTakenAt;
      // A repeat stands for the backup if no earlier snapshot has it: that one is gone, or its run was killed.
      const isRepeated = isRepeat(entry, snapshot);
      const isKnown = isRepeated && entry.takenAt <= lastTakenAt;
      // If these counted, a few attempts at a restore would push out the backups that the next attempt needs.
      const isOfRestore = entry.isSafety || (snapshot.afterRestore && !isRepeated);
      if (isKnown || isOfRestore) addPosition(history.uncounted, position);
      else hasBackup = true;
      addPosition(history.stored, position);
      if (entry.takenAt <= (history.firstTakenAt ?? entry.takenAt)) history.firstTakenAt = entry.takenAt;
      if (lastTakenAt <= entry.takenAt) history.last = { entry, id };
    }
    if (hasBackup || streams.length + expired.length === 0) return;
    addPosition(this.failedRuns, position);
    if (isFromRelease(snapshot) && repeatsOnlyLastBackups) addPosition(this.restatements, position);
  }

  #historyOf({ account, stream }: Pick<StreamEntry, "account" | "stream">): StreamHistory {
    const key = keyOf({ account, stream });
    const history = this.streams.get(key) ?? {
      account,
      stream,
      stored: new SequenceRanges(),
      expired: new SequenceRanges(),
      uncounted: new SequenceRanges(),
    };
    this.streams.set(key, history);
    return history;
  }
}

/** An imported snapshot can list a stream twice. */
function addPosition(positions: Positions, position: number): void {
  if (positions.last < position) positions.append(position);
}

/** The last backup of every stream, by "ACCOUNT/STREAM". It reads every snapshot. */
export async function lastBackups(
  catalogue: Catalogue,
  names: readonly SnapshotName[],
): Promise<ReadonlyMap<string, LastBackup>> {
  const { streams } = await new BackupHistories().update(catalogue, names);
  return new Map([...streams].flatMap(([key, { last }]) => (last ? [[key, last] as const] : [])));
}
