import { randomBytes } from "node:crypto";
import { ignoring } from "../../errors.ts";
import { type PiecePlace, placeOf } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import { pendingPrefix } from "../../repository/runs/prune-notes.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { isOutOfReach, keyOf } from "../../repository/snapshots/latest-entries.ts";
import { packsOf } from "../../repository/snapshots/snapshot.ts";
import type { IndexPage, Segment } from "../../repository/snapshots/stream-record.ts";
import { listOwn } from "../../repository/store/object-names.ts";

export interface CopiedRecord {
  readonly record: PiecePlace;
  /** The packs that hold the record's messages. */
  readonly packs: readonly string[];
}

/** The checkpoint of a copy. It is stored as a run's note, so that prunes keep its packs. */
interface Progress {
  readonly packs: readonly string[];
  /** Id of the repository that was copied. */
  readonly source: string;
  readonly segments: readonly (readonly [place: string, copy: Segment])[];
}

const progressPrefix = `${pendingPrefix}copy-`;

/** Finds those of the packs that the target can use. */
type FindUsable = (packs: ReadonlySet<string>) => Promise<ReadonlySet<string>>;

/** Maps the location of each piece in the source to its location in the target. */
export class CopiedPieces {
  readonly #source: Repository;
  readonly #target: Repository;
  readonly #findUsable: FindUsable;
  readonly records = new Map<string, CopiedRecord>();
  readonly segments = new Map<string, Segment>();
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

  /** Fills the map from a snapshot that both repositories have. Both list the same pieces in the same order. */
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
    if (this.records.has(placeOf(place))) return;
    const [from, to] = [await this.#source.readRecord(place), await this.#target.readRecord(copy.record)];
    this.records.set(placeOf(place), { record: copy.record, packs: copy.packs });
    for (const [index, segment] of from.segments.entries()) {
      this.segments.set(placeOf(segment), to.segments[index] as Segment);
    }
    for (const { sequence, mark } of from.marks) {
      const copied = to.marks.find((one) => one.sequence === sequence);
      if (copied) this.marks.set(mark, copied.mark);
    }
    for (const [index, earlier] of from.before.entries()) {
      const copied = to.before[index];
      if (copied) await this.#pair(earlier.record, copied);
    }
    if (to.pages) this.pages.set(keyOf(to), to.pages);
  }

  /** Loads the checkpoints of killed copies. */
  async continue(): Promise<void> {
    const notes = await listOwn(this.#target.store, progressPrefix);
    for (const { name } of notes) {
      // Without its checkpoint, a copy only takes longer.
      const note = await this.#target
        .readNote(name)
        .catch(ignoring("OBJECT_MISSING", "REPOSITORY_DAMAGED", "FILE_SYSTEM"));
      const { source, segments = [] } = (note ?? {}) as Partial<Progress>;
      if (source !== this.#source.config.id) continue;
      this.#notes = [...this.#notes, name];
      const usable = await this.#findUsable(new Set(segments.map(([, { pack }]) => pack)));
      for (const [place, copy] of segments) if (usable.has(copy.pack)) this.segments.set(place, copy);
    }
  }

  /** Writes a checkpoint of the durable pieces that no snapshot lists yet. */
  async keep(places: readonly string[]): Promise<void> {
    const segments = places.map((place) => [place, this.segments.get(place) as Segment] as const);
    const packs = [...new Set(segments.map(([, { pack }]) => pack))];
    const name = `${progressPrefix}${randomBytes(8).toString("hex")}`;
    const progress: Progress = { packs, source: this.#source.config.id, segments };
    await this.#target.writeNote(name, progress);
    this.#notes = [...this.#notes, name];
  }

  /** Call this when all copied pieces are in a snapshot. */
  async finish(): Promise<void> {
    for (const name of this.#notes) await this.#target.store.delete(name);
  }
}
