import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { ByStream } from "../snapshots/by-stream.ts";
import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { readUndamaged } from "../snapshots/latest-entries.ts";
import { scanSnapshots } from "../snapshots/scan-snapshots.ts";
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
  #streams = new ByStream(emptyHistory);
  /** The ids of the snapshots that cannot be read. */
  damaged = new Set<string>();
  /** The positions of the runs that had streams and backed up none of them. */
  failedRuns: Positions = new SequenceRanges();
  /** See `RetentionFacts.restatements`. */
  restatements: Positions = new SequenceRanges();
  #names: readonly SnapshotName[] = [];
  #expiryNotes = "";

  /** By "ACCOUNT/STREAM". */
  get streams(): ReadonlyMap<string, StreamHistory> {
    return this.#streams.all;
  }

  /** `names`: the current listing. Throws the store's errors, and OBJECT_MISSING if a snapshot is deleted meanwhile. */
  async update(catalogue: Catalogue, names: readonly SnapshotName[]): Promise<this> {
    const expiryNotes = catalogue.timeline?.expiry.notes.join() ?? "";
    const hasOnlyGrown = this.#names.every(({ id, time }, at) => names[at]?.id === id && +names[at].time === +time);
    const canContinue = hasOnlyGrown && expiryNotes === this.#expiryNotes && this.damaged.size === 0;
    let position = canContinue ? this.#names.length : 0;
    if (position === 0) this.#clear();
    // If a read fails, the next call starts over.
    this.#names = [];
    const read = (name: SnapshotName) => readUndamaged(catalogue, name);
    for await (const [{ id }, snapshot] of scanSnapshots(names.slice(position), read)) {
      position++;
      if (snapshot === undefined) this.damaged.add(id);
      else this.#add(snapshot, position);
    }
    [this.#names, this.#expiryNotes] = [names, expiryNotes];
    return this;
  }

  #clear(): void {
    this.#streams = new ByStream(emptyHistory);
    this.damaged = new Set();
    this.failedRuns = new SequenceRanges();
    this.restatements = new SequenceRanges();
  }

  #add(snapshot: Snapshot, position: number): void {
    const { id, streams, expired = [] } = snapshot;
    for (const name of expired) addPosition(this.#streams.get(name).expired, position);
    let hasBackup = expired.some((entry) => !isRepeat(entry, snapshot));
    let repeatsOnlyLastBackups = true;
    // If these counted, a few attempts at a restore would push out the backups that the next attempt needs.
    const isOfRestore = snapshot.afterRestore || streams.some((entry) => entry.isSafety && !isRepeat(entry, snapshot));
    for (const entry of streams) {
      const history = this.#streams.get(entry);
      const lastTakenAt = history.last?.entry.takenAt ?? "";
      repeatsOnlyLastBackups &&= entry.takenAt === lastTakenAt;
      // A repeat stands for the backup if no earlier snapshot has it: that one is gone, or its run was killed.
      const isKnown = isRepeat(entry, snapshot) && entry.takenAt <= lastTakenAt;
      if (isKnown || isOfRestore || entry.isSafety) addPosition(history.uncounted, position);
      else hasBackup = true;
      addPosition(history.stored, position);
      if (entry.takenAt <= (history.firstTakenAt ?? entry.takenAt)) history.firstTakenAt = entry.takenAt;
      if (lastTakenAt <= entry.takenAt) history.last = { entry, id };
    }
    if (hasBackup || streams.length + expired.length === 0) return;
    addPosition(this.failedRuns, position);
    if (isFromRelease(snapshot) && repeatsOnlyLastBackups) addPosition(this.restatements, position);
  }
}

const emptyHistory = (name: Pick<StreamEntry, "account" | "stream">): StreamHistory => ({
  ...name,
  stored: new SequenceRanges(),
  expired: new SequenceRanges(),
  uncounted: new SequenceRanges(),
});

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
