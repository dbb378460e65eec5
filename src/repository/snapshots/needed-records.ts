// The one definition of what a backup needs. Prune, trimming, verify, copy and stats must all agree on it: a reader
// that goes further than a prune keeps reports damage where there is none.
//
// A backup needs its own record and each record that it pins in `before`, with their index pages and segments. It does
// NOT need the pins of a pinned record. Each record repeats every pin that is still in force, so a pin that only an
// older record has was dropped on purpose: replaced by a later restart, spent, expired or released. For example, after
// two restarts record C pins B, and B pins A. C needs B but not A, and a prune may already have deleted A.
//
// `packsOfRecord` stores the same set in each snapshot entry as a list of packs, so that a prune reads no records.
import { type PiecePlace, pieceLocationKey } from "../packs/pack-writer.ts";
import type { StreamRecord } from "./stream-record.ts";

/** What the traversal has to know of a record that was read. */
export interface VisitedRecord extends Pick<StreamRecord, "before"> {
  /** Its pins are known, but not all of its segments. */
  readonly isPartial?: boolean | undefined;
}

/** Reads and processes a record. Returns undefined if it cannot be read. */
export type RecordVisitor = (place: PiecePlace) => Promise<VisitedRecord | undefined>;

interface Visit {
  readonly pins: readonly PiecePlace[];
  readonly isComplete: boolean;
}

/**
 * Visits each record that the added backups need, once. The methods return false if a needed record could not be read
 * in full, and throw what the visitor throws.
 */
export class NeededRecords {
  readonly #visitor: RecordVisitor;
  readonly #visits = new Map<string, Promise<Visit>>();

  constructor(visitor: RecordVisitor) {
    this.#visitor = visitor;
  }

  /** Adds the backup of a snapshot entry: its record, and the records that it pins. */
  async addBackup(record: PiecePlace): Promise<boolean> {
    const { pins, isComplete } = await this.#visit(record);
    return (await this.addPinned(pins)) && isComplete;
  }

  /** Adds pinned records, without their own pins. */
  async addPinned(records: readonly PiecePlace[]): Promise<boolean> {
    const visits = await Array.fromAsync(records, (record) => this.#visit(record));
    return visits.every(({ isComplete }) => isComplete);
  }

  #visit(place: PiecePlace): Promise<Visit> {
    const key = pieceLocationKey(place);
    const visit = this.#visits.get(key) ?? this.#visitor(place).then(toVisit);
    this.#visits.set(key, visit);
    return visit;
  }
}

const toVisit = (visited: VisitedRecord | undefined): Visit => ({
  pins: visited?.before.map(({ record }) => record) ?? [],
  isComplete: visited !== undefined && !visited.isPartial,
});
