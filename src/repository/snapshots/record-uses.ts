import { byPlace, type PiecePlace, pieceLocationKey } from "../packs/pack-writer.ts";
import { type StreamEntry, wasPresent } from "./snapshot.ts";

/** A record, and the snapshots that name it. */
export interface RecordUse extends Pick<StreamEntry, "record" | "packs"> {
  snapshots: number;
  /** In how many of them the stream existed. */
  present: number;
  /** The positions of the first and the last of them in the scan. */
  readonly first: number;
  last: number;
}

/** The distinct records of one stream in a scan of snapshots. */
export class RecordUses {
  readonly #uses = new Map<string, RecordUse>();
  #previous: RecordUse | undefined;

  /** Oldest first. */
  get all(): readonly RecordUse[] {
    return [...this.#uses.values()];
  }

  of(record: PiecePlace): RecordUse | undefined {
    return this.#uses.get(pieceLocationKey(record));
  }

  /** `position`: any number that orders the snapshots, oldest first. */
  add(entry: StreamEntry, position: number): void {
    const { record, packs } = entry;
    const previous = this.#previous;
    // An unchanged stream keeps its record.
    const use =
      previous?.record.offset === record.offset && previous.record.pack === record.pack
        ? previous
        : this.#uses.getOrInsert(pieceLocationKey(record), {
            record,
            packs,
            snapshots: 0,
            present: 0,
            first: position,
            last: position,
          });
    use.snapshots++;
    if (wasPresent(entry)) use.present++;
    use.last = position;
    this.#previous = use;
  }
}

/** The records of all streams, run by run. Those of one run share a pack, and a stream's share index pages in time order. */
export const inStoreOrder = (streams: Iterable<RecordUses>): readonly RecordUse[] =>
  [...streams].flatMap(({ all }) => all).sort((a, b) => a.first - b.first || byPlace(a.record, b.record));
