import { randomBytes } from "node:crypto";
import { ignoring } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { type PiecePlace, pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import { endNote } from "../../repository/runs/end-note.ts";
import { pendingPrefix } from "../../repository/runs/prune-notes.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { isOutOfReach, keyOf } from "../../repository/snapshots/latest-entries.ts";
import { sequencesInSegment } from "../../repository/snapshots/segment-sieve.ts";
import { packsOf } from "../../repository/snapshots/snapshot.ts";
import type { IndexPage, Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { withoutWithdrawn } from "../../repository/store/deletions.ts";
import { listOwn } from "../../repository/store/object-names.ts";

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

const progressPrefix = `${pendingPrefix}copy-`;

/** Finds those of the packs that the target can use. */
type FindUsable = (packs: ReadonlySet<string>) => Promise<ReadonlySet<string>>;

/** Maps each piece of the source to its location in the target. */
export class CopiedPieces {
  readonly #source: Repository;
  readonly #target: Repository;
  readonly #findUsable: FindUsable;
  readonly records = new Map<string, CopiedRecord>();
  /** By {@link segmentKey}. */
  readonly segments = new Map<string, CopiedSegment>();
  /** Marks of messages are keyed hashes, so each repository has its own. */
  readonly marks = new Map<string, string>();
  /** The index pages of each stream's last record in the target, by "ACCOUNT/STREAM". */
  readonly pages = new Map<string, readonly IndexPage[]>();
  #notes: readonly string[] = [];

  constructor(source: Repository, target: Repository, findUsable: FindUsable) {
    this.#source = source;
    this.#target = target;
    this.#findUsable = findUsable;
  }

  /**
   * Fills the map from a snapshot that both repositories have. Both list the same pieces in the same order. A later call
   * overrides an earlier one.
   */
  async compare(name: SnapshotName): Promise<void> {
    // If the snapshot is damaged, its pieces are copied again.
    await this.#compare(name).catch((error: unknown) => {
      if (!isOutOfReach(error)) throw error;
    });
  }

  async #compare(name: SnapshotName): Promise<void> {
    const snapshot = await this.#target.readSnapshot(name);
    const usable = await this.#findUsable(packsOf(snapshot));
    const copies = new Map(snapshot.streams.map((entry) => [keyOf(entry), entry]));
    for (const entry of (await this.#source.readSnapshot(name)).streams) {
      const copy = copies.get(keyOf(entry));
      if (copy && [copy.record.pack, ...copy.packs].every((pack) => usable.has(pack)))
        await this.#pair(entry.record, copy);
    }
  }

  async #pair(place: PiecePlace, copy: CopiedRecord): Promise<void> {
    const known = this.records.get(pieceLocationKey(place));
    if (known && pieceLocationKey(known.record) === pieceLocationKey(copy.record)) return;
    const from = await this.#source.readRecord(place);
    const to = await this.#target.readRecord(copy.record);
    this.records.set(pieceLocationKey(place), { record: copy.record, packs: copy.packs });
    for (const [index, earlier] of from.before.entries()) {
      const copied = to.before[index];
      if (copied) await this.#pair(earlier.record, copied);
    }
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
    for (const place of records) this.records.delete(pieceLocationKey(place));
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
      this.#notes = [...this.#notes, name];
      const usable = await this.#findUsable(new Set(segments.map(([, { pack }]) => pack)));
      for (const [key, copy, text] of segments.filter(([, { pack }]) => usable.has(pack))) {
        const only = typeof text === "string" ? SequenceRanges.fromBytes(Buffer.from(text, "base64")) : undefined;
        this.segments.set(key, { copy, only });
      }
    }
  }

  /** Writes a checkpoint of the durable pieces that no snapshot lists yet. */
  async keep(keys: readonly string[]): Promise<void> {
    const segments = keys.map((key) => {
      const { copy, only } = this.segments.get(key) as CopiedSegment;
      return [key, copy, only ? Buffer.from(only.toBytes()).toString("base64") : null] as const;
    });
    const packs = [...new Set(segments.map(([, { pack }]) => pack))];
    const name = `${progressPrefix}${randomBytes(8).toString("hex")}`;
    const progress: Progress = { packs, source: this.#source.config.id, segments };
    await this.#target.writeNote(name, progress);
    this.#notes = [...this.#notes, name];
  }

  /** Call this when all copied pieces are in a snapshot. */
  async finish(): Promise<void> {
    for (const name of this.#notes) await endNote(this.#target, name);
  }
}
