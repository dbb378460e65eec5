import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { overwritesMessages, removesAcknowledged, storedBytes } from "../../jetstream/limit-of.ts";
import { marked } from "../../repository/snapshots/keyed-hash.ts";
import { firstRowAfter, rowsOf } from "../../repository/snapshots/segment-reader.ts";
import type { MessageMark, Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { bytesAbove } from "./bytes-above.ts";
import type { Continuation, ContinuityCheck } from "./continue-stream.ts";
import type { MessageSink } from "./read-messages.ts";
import { SegmentStore } from "./segment-store.ts";
import type { StoreContext } from "./store-context.ts";
import { UnfinishedWrites } from "./unfinished-writes.ts";

export interface SinkBase {
  readonly plan: Continuation;
  /** The last backup, whose segments are not stored again. */
  readonly known: StreamRecord | undefined;
  /** Further segments that are not stored again. */
  readonly spare?: readonly Segment[] | undefined;
  /** Set if the stream is expected to continue `known`. */
  readonly check?: ContinuityCheck | undefined;
}

/** Receives the messages of one stream during a backup, and stores those that the plan does not keep. */
export class StreamSink implements MessageSink {
  readonly #base: SinkBase;
  readonly #info: StreamInfo;
  readonly #store: SegmentStore;
  readonly #keptLive: SequenceRanges | undefined;
  /** Marks of the last messages that have outlived the last backup; undefined until a newer message arrives. */
  #lasting: readonly MessageMark[] | undefined;
  readonly writes: UnfinishedWrites;
  /** The messages after the last backup, with their size as the server counts it. */
  readonly added = { messages: 0, bytes: 0 };

  constructor(context: StoreContext, info: StreamInfo, base: SinkBase) {
    const { account, progress, repository, run, session } = context;
    const { check, known, plan, spare = [] } = base;
    const stream = info.config.name;
    this.#base = base;
    this.#info = info;
    this.#keptLive = known?.live.upTo(plan.keptThrough);
    // A segment is named by its content, so those of a part can be used even if the part cannot be continued.
    const parts = [run.findPart(account, stream), progress.partOf({ account, stream })];
    const staying = [...parts.flatMap((part) => part?.segments ?? []), ...spare, ...(known?.segments ?? [])].filter(
      (segment) => mayStay(context, segment),
    );
    this.#store = new SegmentStore(isLasting(info, known) ? context.lasting : run.messages, repository.hash, {
      known: staying,
      progress,
    });
    this.writes = new UnfinishedWrites(info.config);
    progress.begin({ account, stream }, () => {
      const { segments, marks } = this.#store.placed;
      const through = segments.at(-1)?.last;
      // The next run checks only the end of a part, so new messages must not follow old ones that are unconfirmed.
      if (through === undefined || (check?.confirmed ?? 0) < plan.anchor) return undefined;
      return {
        account,
        stream,
        takenAt: context.started,
        created: info.created,
        config: info.config,
        through,
        marks,
        serverVersion: session.api.serverVersion.text,
        consumers: [],
        before: [],
        serverTime: info.ts,
        state: { ...info.state, deleted: undefined, last_seq: through },
        segments: [...plan.kept, ...segments],
        live: this.taken.upTo(through),
      };
    });
  }

  /** Throws HISTORY_DIVERGED. */
  messages(batch: EntryBatch): void {
    const { check, known, plan } = this.#base;
    check?.messages(batch);
    this.writes.messages(batch);
    const start = firstRowAfter(batch, plan.keptThrough);
    const fresh = Math.max(start, check && known ? firstRowAfter(batch, known.through) : 0);
    this.#store.messages(rowsOf(batch, start, fresh));
    if (fresh === batch.count) return;
    if (this.#lasting === undefined) {
      this.#lasting = this.#store.marks.slice(-marked);
      this.cut();
    }
    const added = rowsOf(batch, fresh, batch.count);
    for (let row = 0; check && row < added.count; row++) this.added.bytes += storedBytes(added, row, this.#info.config);
    this.added.messages += added.count;
    this.#store.messages(added);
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
    return this.#keptLive?.union(this.#store.taken) ?? this.#store.taken;
  }

  /** Resolves when all segments are stored. `live`: the messages of the new record. */
  async finish(live: SequenceRanges): Promise<Pick<StreamRecord, "segments" | "marks">> {
    const { check, known, plan } = this.#base;
    const segments = [...plan.kept, ...(await this.#store.finish())];
    // Busy keys overwrite the newest messages. Those that have lasted since the last backup are likely to last longer.
    const older = lastOf([...((check && known?.marks) || []), ...(this.#lasting ?? [])], live);
    return { segments, marks: inOrder([...older, ...lastOf(this.#store.marks, live)]) };
  }
}

/** Whether a new record may name a segment that is stored already. */
export const mayStay = ({ damaged, leaving }: StoreContext, { pack }: Segment): boolean =>
  !damaged.has(pack) && !leaving?.packs.has(pack);

/** Less than this is merged later, and so written again anyway. */
const lastingBytes = 4 * 1024 * 1024;

/** Whether the stream adds so much that it should not be repacked for the deletions of buckets and queues. */
const isLasting = (info: StreamInfo, known: StreamRecord | undefined): boolean =>
  !overwritesMessages(info.config) &&
  !removesAcknowledged(info.config) &&
  bytesAbove(info, known?.through ?? 0) >= lastingBytes;

const lastOf = (marks: readonly MessageMark[], live: SequenceRanges): readonly MessageMark[] =>
  inOrder(marks.filter(({ sequence }) => live.has(sequence))).slice(-2 * marked);

const inOrder = (marks: readonly MessageMark[]): readonly MessageMark[] =>
  [...new Map(marks.map((one) => [one.sequence, one])).values()].sort((a, b) => a.sequence - b.sequence);
