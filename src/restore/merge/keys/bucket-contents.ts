import type { BucketKind } from "../../../archive/read/bucket-content.ts";
import type { PassingMessage } from "../../../formats/message-batches.ts";
import { hasMessageId, type MessageId } from "../../../formats/message-id.ts";
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import { subjectText } from "../../../formats/subjects/subject-text.ts";
import type { StreamConfig } from "../../../jetstream/api-types.ts";
import { fieldOf } from "../../send/publish/acted-upon-headers.ts";
import { type BucketEntry, entryOf, nuidOf } from "./bucket-entry.ts";
import { replacesHeader } from "./entry-headers.ts";

/** The live stream or backup that the contents were read from. "The moment" is the point in time of an undo. */
export interface BucketOrigin {
  readonly config: StreamConfig;
  /** RFC 3339. */
  readonly created: string | undefined;
  readonly lastSequence: number;
  /** When it was read from the server, if that is known; RFC 3339. */
  readonly takenAt: string | undefined;
  /** The server's count of subjects. Set only if keys were overwritten during the backup, which may then lack some. */
  readonly subjects?: number | undefined;
  /** Set if the bucket was restored before the moment: its last sequence after that restore, including any gap. */
  readonly restoredThrough?: number | undefined;
  /**
   * Set if a restore followed the moment. Entries up to this time, in nanoseconds since 1970, count as after the
   * moment: the restore may have added them, so their timestamps do not prove that the bucket had them then.
   */
  readonly since?: bigint | undefined;
  /** For the live bucket, or a backup after the moment: the last sequence of the last backup before the loss or moment. */
  readonly backupEnd?: number | undefined;
  /** It was read after the moment, so no write from before the moment has a higher sequence. */
  readonly isAfterMoment?: boolean | undefined;
  /** The backup follows the loss, so a live key that matches it is not necessarily intact. */
  readonly isAfterLoss?: boolean | undefined;
  /** The backup lies between two events of an incident, so its values are not the ones from before the loss. */
  readonly isWithinIncident?: boolean | undefined;
  /** The backup is exactly the bucket at the moment. */
  readonly isOfMoment?: true | undefined;
}

/**
 * The moment of an undo: a time in nanoseconds since 1970, or one revision. With a revision, every other entry counts as
 * after the moment, so that no other value can take its place.
 */
export type Cutoff = bigint | MessageId;

/** A filter that limits which keys one pass keeps in memory. */
export interface KeptKeys {
  /** Whether to keep a message. It is called for each one in order, and must answer alike for all entries of a key. */
  keeps(message: PassingMessage, isAfterMoment: boolean): boolean;
  /** How many keys it has not kept. */
  readonly leftOut?: number;
}

type TimedMessage = Pick<PassingMessage, "sequence" | "time">;

export interface Chunk extends TimedMessage {
  readonly subject: string;
}

/** The entries of a live bucket or of a backup. Memory grows with the keys that are kept, not with their values. */
export class BucketContents {
  readonly origin: BucketOrigin;
  /** The newest entry of each key: a value, or a delete marker, which has no fingerprint. */
  readonly newest = new Map<string, BucketEntry>();
  /** The newest entries that are not after the moment. Without a moment, it is `newest`. */
  readonly atMoment: Map<string, BucketEntry>;
  /** The last value of each key that was deleted since, if the history still has it. */
  readonly beforeDeletion = new Map<string, BucketEntry>();
  /** All delete markers, even those that a value has followed. */
  readonly markers: BucketEntry[] = [];
  /** The number of chunks by nuid, which is the id that the chunks of one object share. */
  readonly chunks = new Map<string, number>();
  /** Some numbers in `chunks` are only what the metadata announces. */
  hasUncountedChunks = false;
  /** The nuids of objects that Relight has replaced or deleted. */
  readonly replaced = new Set<string>();
  sequences = new SequenceRanges();
  /** The sequence of the first message after the moment. */
  firstLater = Number.POSITIVE_INFINITY;
  /** The time of the last entry, kept or not, in nanoseconds since 1970. */
  lastWrite = 0n;
  /** The time of the newest message up to `backupEnd`, or of all messages without one. Chunks count too. */
  timeAtBackupEnd = 0n;
  /** The same, among the messages that are not after the moment. */
  timeAtBackupEndByMoment = 0n;
  readonly #kept: KeptKeys | undefined;
  readonly #firstChunks = new Map<string, number>();
  readonly #kind: BucketKind;
  readonly #moment: Cutoff | undefined;

  /** Without `kept`, all entries are kept. */
  constructor(kind: BucketKind, origin: BucketOrigin, moment?: Cutoff, kept?: KeptKeys) {
    this.#kept = kept;
    this.origin = origin;
    this.atMoment = moment === undefined ? this.newest : new Map();
    this.#kind = kind;
    this.#moment = moment;
  }

  /** Takes the messages in ascending order, and keeps none of their bytes. A chunk needs no payload. */
  add(passing: PassingMessage): void {
    const { sequence, time } = passing;
    const isAfterMoment = this.noteTime(passing);
    this.sequences.append(sequence);
    if (this.#kept?.keeps(passing, isAfterMoment) === false) {
      if (time > this.lastWrite) this.lastWrite = time;
      return;
    }
    const message = { ...passing, subject: subjectText(passing.subject) };
    this.#countChunk(message.subject, sequence);
    const entry = entryOf(this.#kind, message);
    if (!entry) return;
    if (time > this.lastWrite) this.lastWrite = time;
    const isDeleteMarker = entry.fingerprint === undefined;
    if (isDeleteMarker) {
      const previous = this.newest.get(entry.name);
      if (previous?.fingerprint !== undefined) this.beforeDeletion.set(entry.name, previous);
      this.markers.push(entry);
    }
    this.newest.set(entry.name, entry);
    if (!isAfterMoment) this.atMoment.set(entry.name, entry);
    const replaced = entry.object && fieldOf(message.headers, replacesHeader);
    if (replaced) this.replaced.add(replaced);
  }

  /** Takes a chunk that `add` has not seen. Those of one object must come in ascending order. */
  addChunk(chunk: Chunk): void {
    this.noteTime(chunk);
    this.#countChunk(chunk.subject, chunk.sequence);
  }

  /** Takes only the time of a message, in any order. Returns whether the message is after the moment. */
  noteTime(message: TimedMessage): boolean {
    const { sequence, time } = message;
    const isAfterMoment = this.#isAfterMoment(message);
    if (sequence <= (this.origin.backupEnd ?? sequence)) {
      if (time > this.timeAtBackupEnd) this.timeAtBackupEnd = time;
      if (!isAfterMoment && time > this.timeAtBackupEndByMoment) this.timeAtBackupEndByMoment = time;
    }
    if (isAfterMoment) this.firstLater = Math.min(this.firstLater, sequence);
    return isAfterMoment;
  }

  #countChunk(subject: string, sequence: number): void {
    const nuid = nuidOf(subject);
    if (nuid === undefined) return;
    this.chunks.set(nuid, (this.chunks.get(nuid) ?? 0) + 1);
    if (!this.#firstChunks.has(nuid)) this.#firstChunks.set(nuid, sequence);
  }

  #isAfterMoment(message: TimedMessage): boolean {
    const moment = this.#moment;
    if (moment === undefined) return false;
    if (typeof moment === "object") return !hasMessageId(message, moment);
    return message.time > moment || message.time <= (this.origin.since ?? -1n);
  }

  /** How many subjects it has seen. */
  get subjects(): number {
    return this.newest.size + this.chunks.size + (this.#kept?.leftOut ?? 0);
  }

  /** The sequence where the value of an entry begins. */
  startOf({ object, sequence }: BucketEntry): number {
    return this.#firstChunks.get(object?.nuid ?? "") ?? sequence;
  }

  /** False for an object that lacks chunks. */
  isWhole({ object }: BucketEntry): boolean {
    return !object?.chunks || this.chunks.get(object.nuid ?? "") === object.chunks;
  }

  /** How many objects use each nuid. A client that renames an object has two descriptions of it for a moment. */
  usedNuids(): ReadonlyMap<string, number> {
    const used = new Map<string, number>();
    for (const { object, fingerprint } of this.newest.values()) {
      if (object?.nuid && fingerprint !== undefined) used.set(object.nuid, (used.get(object.nuid) ?? 0) + 1);
    }
    return used;
  }
}
