import { randomBytes } from "node:crypto";
import { ignoring } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { type PiecePlace, pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import { endNote } from "../../repository/runs/end-note.ts";
import { pendingPrefix } from "../../repository/runs/prune-notes.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { keyOf, unlessOutOfReach } from "../../repository/snapshots/latest-entries.ts";
import { NeededRecords } from "../../repository/snapshots/needed-records.ts";
import { sequencesInSegment } from "../../repository/snapshots/segment-sieve.ts";
import { packsOf, type Snapshot } from "../../repository/snapshots/snapshot.ts";
import {
  type IndexPage,
  packsToPin,
  type Segment,
  type StreamRecord,
} from "../../repository/snapshots/stream-record.ts";
import { withoutWithdrawn } from "../../repository/store/deletions.ts";
import { listOwn } from "../../repository/store/object-names.ts";
import { smallRequestConcurrency } from "../../repository/store/store.ts";
import { inParallel } from "../../system/in-parallel.ts";

export interface CopiedRecord {
  readonly record: PiecePlace;
  /** The packs that hold the record's messages. */
  readonly packs: readonly string[];
}

export interface CopiedSegment {
  readonly copy: Segment;
  /** Set if messages of the original were left out: the copy has at least these. */
  readonly only?: SequenceRanges | undefined;
}

/** Identifies a segment of the source by its content, so that it is not copied again after a repack has moved it. */
export const segmentKey = (stream: Pick<StreamRecord, "account" | "stream">, { name }: Segment): string =>
  `${name} ${keyOf(stream)}`;

/** The checkpoint of a copy. It is stored as a run's note, so that prunes keep its packs. */
interface Progress {
  readonly packs: readonly string[];
  /** Id of the repository that was copied. */
  readonly source: string;
  readonly segments: readonly (readonly [key: string, copy: Segment, only?: string | null])[];
}

/** A record of the source, and its copy. */
interface RecordPair {
  readonly place: PiecePlace;
  readonly from: StreamRecord;
  readonly copyPlace: PiecePlace;
  readonly to: StreamRecord;
}

const isAt = (copied: CopiedRecord | undefined, place: PiecePlace): boolean =>
  copied !== undefined && pieceLocationKey(copied.record) === pieceLocationKey(place);

const progressPrefix = `${pendingPrefix}copy-`;

/** Finds those of the packs that the target can use. */
type FindUsable = (packs: ReadonlySet<string>) => Promise<ReadonlySet<string>>;

/** Maps each piece of the source to its location in the target. */
export class CopiedPieces {
  readonly #source: Repository;
  readonly #target: Repository;
  readonly #findUsable: FindUsable;
  /** The records that a snapshot entry can name, because the backups that they pin are copied too. */
  readonly backups = new Map<string, CopiedRecord>();
  /** The records that another record can pin, each with its own packs only. */
  readonly pinnable = new Map<string, CopiedRecord>();
  /** By {@link segmentKey}. */
  readonly segments = new Map<string, CopiedSegment>();
  /** Marks of messages are keyed hashes, so each repository has its own. */
  readonly marks = new Map<string, string>();
  /** The index pages of each stream's last record in the target, by "ACCOUNT/STREAM". */
  readonly pages = new Map<string, readonly IndexPage[]>();
  readonly #notes = new Set<string>();

  constructor(source: Repository, target: Repository, findUsable: FindUsable) {
    this.#source = source;
    this.#target = target;
    this.#findUsable = findUsable;
  }

  /**
   * Fills the map from a snapshot that both repositories have, or from its partial copy. Both list the same pieces in
   * the same order. A later call overrides an earlier one. What is damaged in either repository is copied again.
   */
  async compare(name: SnapshotName, partial?: Snapshot): Promise<void> {
    const snapshot = partial ?? (await this.#target.readSnapshot(name).catch(unlessOutOfReach));
    const original = snapshot && (await this.#source.readSnapshot(name).catch(unlessOutOfReach));
    if (!snapshot || !original) return;
    const usable = await this.#findUsable(packsOf(snapshot));
    const copies = new Map(snapshot.streams.map((entry) => [keyOf(entry), entry]));
    // For these, a partial copy repeats other backups than the original has.
    for (const key of partial?.partialCopy?.without ?? []) copies.delete(key);
    await inParallel(original.streams, smallRequestConcurrency, async (entry) => {
      const copy = copies.get(keyOf(entry));
      if (copy && [copy.record.pack, ...copy.packs].every((pack) => usable.has(pack)))
        await this.#pairBackup(entry.record, copy);
    });
  }

  async #pairBackup(backup: PiecePlace, copy: CopiedRecord): Promise<void> {
    if (isAt(this.backups.get(pieceLocationKey(backup)), copy.record)) return;
    const counterparts = new Map([[backup, copy.record]]);
    const pairs: RecordPair[] = [];
    const needed = new NeededRecords(async (place) => {
      const copyPlace = counterparts.get(place);
      if (!copyPlace) return undefined;
      if (place !== backup && isAt(this.pinnable.get(pieceLocationKey(place)), copyPlace)) return { before: [] };
      const from = await this.#source.readRecord(place).catch(unlessOutOfReach);
      const to = from && (await this.#target.readRecord(copyPlace).catch(unlessOutOfReach));
      if (!from || !to) return undefined;
      for (const [index, pin] of from.before.entries()) {
        const copiedPin = to.before[index];
        if (copiedPin) counterparts.set(pin.record, copiedPin.record);
      }
      // Oldest first, because a repack may have moved the segments that the backup shares with its pins.
      pairs.unshift({ place, copyPlace, from, to });
      return from;
    });
    const isComplete = await needed.addBackup(backup);
    for (const pair of pairs) this.#pairRecord(pair);
    if (isComplete) this.backups.set(pieceLocationKey(backup), { record: copy.record, packs: copy.packs });
  }

  #pairRecord({ place, copyPlace, from, to }: RecordPair): void {
    this.pinnable.set(pieceLocationKey(place), { record: copyPlace, packs: packsToPin(to) });
    for (const [index, segment] of from.segments.entries()) {
      const copied = to.segments[index] as Segment;
      const only = copied.messages < segment.messages ? sequencesInSegment(segment, from.live) : undefined;
      this.segments.set(segmentKey(from, segment), { copy: copied, only });
    }
    for (const { sequence, mark } of from.marks) {
      const copied = to.marks.find((one) => one.sequence === sequence);
      if (copied) this.marks.set(mark, copied.mark);
    }
    if (to.pages) this.pages.set(keyOf(to), to.pages);
  }

  /** Forgets the segments in these packs of the target, and these records of the source, so that they are copied again. */
  leave(packs: ReadonlySet<string>, records: readonly PiecePlace[]): void {
    for (const [key, { copy }] of this.segments) if (packs.has(copy.pack)) this.segments.delete(key);
    for (const place of records) {
      this.backups.delete(pieceLocationKey(place));
      this.pinnable.delete(pieceLocationKey(place));
    }
  }

  /** Loads the checkpoints of killed copies. */
  async continue(): Promise<void> {
    const notes = withoutWithdrawn(await listOwn(this.#target.store, progressPrefix));
    for (const { name } of notes) {
      // Without its checkpoint, a copy only takes longer.
      const note = await this.#target
        .readNote(name)
        .catch(ignoring("OBJECT_MISSING", "REPOSITORY_DAMAGED", "FILE_SYSTEM"));
      const { source, segments = [] } = (note ?? {}) as Partial<Progress>;
      if (source !== this.#source.config.id) continue;
      this.#notes.add(name);
      const usable = await this.#findUsable(new Set(segments.map(([, { pack }]) => pack)));
      for (const [key, copy, text] of segments.filter(([, { pack }]) => usable.has(pack))) {
        const only = typeof text === "string" ? SequenceRanges.fromBytes(Buffer.from(text, "base64")) : undefined;
        this.segments.set(key, { copy, only });
      }
    }
  }

  /** Writes a checkpoint of the durable pieces that no snapshot lists yet, and returns its name. */
  async keep(keys: readonly string[]): Promise<string> {
    const segments = keys.map((key) => {
      const { copy, only } = this.segments.get(key) as CopiedSegment;
      return [key, copy, only ? Buffer.from(only.toBytes()).toString("base64") : null] as const;
    });
    const packs = [...new Set(segments.map(([, { pack }]) => pack))];
    const name = `${progressPrefix}${randomBytes(8).toString("hex")}`;
    const progress: Progress = { packs, source: this.#source.config.id, segments };
    await this.#target.writeNote(name, progress);
    this.#notes.add(name);
    return name;
  }

  /** Call this when the pieces of a checkpoint are in a snapshot. */
  async endCheckpoint(name: string): Promise<void> {
    await endNote(this.#target, name);
    this.#notes.delete(name);
  }

  /** Call this when all copied pieces are in a snapshot. */
  async finish(): Promise<void> {
    await inParallel([...this.#notes], smallRequestConcurrency, (name) => this.endCheckpoint(name));
  }
}
