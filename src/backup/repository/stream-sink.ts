import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { overwritesMessages, removesAcknowledged, storedBytes } from "../../jetstream/limit-of.ts";
import { marked as endMarkCount } from "../../repository/snapshots/keyed-hash.ts";
import { firstRowAfter, rowsOf } from "../../repository/snapshots/segment-reader.ts";
import type { MessageMark, Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { MessageSink } from "../reader/read-messages.ts";
import { UnfinishedWrites } from "../reader/unfinished-writes.ts";
import { bytesAbove } from "./bytes-above.ts";
import type { Continuation, ContinuityCheck } from "./continue-stream.ts";
import { SegmentStore } from "./segment-store.ts";
import type { StoreContext } from "./store-context.ts";

export interface SinkOptions {
  readonly plan: Continuation;
  /** The last backup, whose segments are not stored again. */
  readonly lastBackup: StreamRecord | undefined;
  /** Further segments that are not stored again. */
  readonly spare?: readonly Segment[] | undefined;
  /** Compares the messages with `lastBackup`. */
  readonly check?: ContinuityCheck | undefined;
  /** The backup continues `lastBackup`, and is not a full read. */
  readonly isIncremental?: boolean;
}

/**
 * Receives the messages of one stream during a backup. Those up to `plan.lastKeptSequence` are only verified, and the
 * rest are stored. It also chooses the marks: the message hashes by which the next backup recognizes the stream.
 */
export class StreamSink implements MessageSink {
  readonly #options: SinkOptions;
  readonly #info: StreamInfo;
  readonly #store: SegmentStore;
  /** The last backup if this one is incremental. In a full read, every message counts as new. */
  readonly #continuedBackup: StreamRecord | undefined;
  readonly #keptSequences: SequenceRanges | undefined;
  /** The store's marks just before the first new message, for {@link chooseMarks}. */
  #marksBeforeNewMessages: readonly MessageMark[] = [];
  /** Tracks atomic batches and objects, so that the backup does not end in the middle of one. */
  readonly writes: UnfinishedWrites;
  /** The messages after the last backup, with their size as the server counts it. */
  readonly added = { messages: 0, bytes: 0 };

  constructor(context: StoreContext, info: StreamInfo, options: SinkOptions) {
    const { account, progress, repository, run, lasting: appendOnlyWriter } = context;
    const { lastBackup, plan, isIncremental } = options;
    const stream = info.config.name;
    this.#options = options;
    this.#info = info;
    this.#keptSequences = lastBackup?.live.upTo(plan.lastKeptSequence);
    this.#continuedBackup = isIncremental ? lastBackup : undefined;
    const writer = isLargeAppendOnly(info, lastBackup) ? appendOnlyWriter : run.messages;
    const known = reusableSegments(context, stream, options);
    this.#store = new SegmentStore(writer, repository.hash, { known, progress });
    this.writes = new UnfinishedWrites(info.config);
    progress.begin({ account, stream }, () => this.#checkpoint(context));
  }

  /** A record of what is stored so far, from which another run can resume. */
  #checkpoint({ account, session, started }: StoreContext): StreamRecord | undefined {
    const { check, plan } = this.#options;
    const info = this.#info;
    const { segments, marks } = this.#store.placed;
    const through = segments.at(-1)?.last;
    // The anchor is the last backup's newest marked message that the stream still has. Until it has been compared, the
    // kept segments may belong to another stream. A resumed run would not notice, as it checks only the checkpoint's end.
    const areKeptSegmentsConfirmed = (check?.confirmedSequence ?? 0) >= plan.anchorSequence;
    if (through === undefined || !areKeptSegmentsConfirmed) return undefined;
    return {
      account,
      stream: info.config.name,
      takenAt: started,
      created: info.created,
      config: info.config,
      through,
      marks,
      serverVersion: session.api.hostVersion.text,
      consumers: [],
      before: [],
      serverTime: info.ts,
      state: { ...info.state, deleted: undefined, last_seq: through },
      segments: [...plan.keptSegments, ...segments],
      live: this.taken.upTo(through),
    };
  }

  /** Throws HISTORY_DIVERGED. */
  messages(batch: EntryBatch): void {
    const { check, plan } = this.#options;
    check?.messages(batch);
    this.writes.messages(batch);
    // A batch has up to three parts: old messages that are only verified, old ones that are stored again, and new ones.
    const firstStoredRow = firstRowAfter(batch, plan.lastKeptSequence);
    const firstRowAfterBackup = this.#continuedBackup ? firstRowAfter(batch, this.#continuedBackup.through) : 0;
    const firstNewRow = Math.max(firstStoredRow, firstRowAfterBackup);
    this.#store.messages(rowsOf(batch, firstStoredRow, firstNewRow));
    if (firstNewRow < batch.count) this.#storeNewMessages(rowsOf(batch, firstNewRow, batch.count));
  }

  #storeNewMessages(batch: EntryBatch): void {
    const isFirstNewBatch = this.added.messages === 0;
    if (isFirstNewBatch) {
      this.#marksBeforeNewMessages = this.#store.marks;
      this.cut();
    }
    // Only an incremental backup checks the byte count against the server's.
    if (this.#options.isIncremental) {
      for (let row = 0; row < batch.count; row++) this.added.bytes += storedBytes(batch, row, this.#info.config);
    }
    this.added.messages += batch.count;
    this.#store.messages(batch);
  }

  room(): Promise<void> {
    return this.#store.room();
  }

  /** Starts a new segment, so that the next backup need not store the messages so far again with the following ones. */
  cut(): void {
    this.#store.cutIfLarge();
  }

  /** All messages that are stored, by this run or earlier ones. */
  get taken(): SequenceRanges {
    return this.#keptSequences?.union(this.#store.taken) ?? this.#store.taken;
  }

  /** Resolves when all segments are stored. `live`: the messages of the new record. */
  async finish(live: SequenceRanges): Promise<Pick<StreamRecord, "segments" | "marks">> {
    const { plan } = this.#options;
    const segments = [...plan.keptSegments, ...(await this.#store.finish())];
    const candidates = {
      fromLastBackup: this.#continuedBackup?.marks ?? [],
      beforeNewMessages: this.#marksBeforeNewMessages,
      atEnd: this.#store.marks,
    };
    return { segments, marks: chooseMarks(candidates, live) };
  }
}

/** Segments are content-addressed, so those of a checkpoint are reusable even if it cannot be resumed. */
function reusableSegments(context: StoreContext, stream: string, { lastBackup, spare = [] }: SinkOptions): Segment[] {
  const { account, progress, run, restoredSegments = [] } = context;
  const checkpoints = [run.findPart(account, stream), progress.partOf({ account, stream })];
  const checkpointed = checkpoints.flatMap((checkpoint) => checkpoint?.segments ?? []);
  const existing = [...restoredSegments, ...checkpointed, ...spare, ...(lastBackup?.segments ?? [])];
  return existing.filter((segment) => isSegmentReusable(context, segment));
}

/** Whether a new record may name a segment that is stored already. */
export const isSegmentReusable = ({ damaged, leaving: repack }: StoreContext, { pack }: Segment): boolean =>
  !damaged.has(pack) && !repack?.packs.has(pack);

/** Less than this is merged later, and so written again anyway. */
const minSeparatePackBytes = 4 * 1024 * 1024;

/** Large append-only streams get separate packs, so that deletions in buckets and queues do not repack them. */
const isLargeAppendOnly = (info: StreamInfo, lastBackup: StreamRecord | undefined): boolean =>
  !overwritesMessages(info.config) &&
  !removesAcknowledged(info.config) &&
  bytesAbove(info, lastBackup?.through ?? 0) >= minSeparatePackBytes;

type MarkCandidates = Record<"fromLastBackup" | "beforeNewMessages" | "atEnd", readonly MessageMark[]>;

/**
 * A mark is useful only while its message exists, and busy keys soon overwrite the newest messages. So a record also
 * marks messages that have survived since the last backup, which are likely to last longer.
 */
function chooseMarks(
  { fromLastBackup, beforeNewMessages, atEnd }: MarkCandidates,
  live: SequenceRanges,
): readonly MessageMark[] {
  const lastFewLive = (marks: readonly MessageMark[]): readonly MessageMark[] =>
    inOrder(marks.filter(({ sequence }) => live.has(sequence))).slice(-2 * endMarkCount);
  const survivors = lastFewLive([...fromLastBackup, ...beforeNewMessages.slice(-endMarkCount)]);
  return inOrder([...survivors, ...lastFewLive(atEnd)]);
}

const inOrder = (marks: readonly MessageMark[]): readonly MessageMark[] =>
  [...new Map(marks.map((mark) => [mark.sequence, mark])).values()].sort((a, b) => a.sequence - b.sequence);
