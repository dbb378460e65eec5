import { isRelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { EntryBatcher } from "../../formats/archive/entry-batcher.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { readBySubject } from "../../jetstream/capture/read-by-subject.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { clockOf } from "../../system/context.ts";
import { pause } from "../../system/until.ts";
import { shortNameList } from "../../text/text.ts";
import { type ExactState, type ReadContext, seeStream } from "./live-messages.ts";
import { type MessageSink, readFromSequence } from "./read-messages.ts";
import { placeInBatch, type UnfinishedWrites } from "./unfinished-writes.ts";

/** A sink that knows what it has received. */
export interface TrackingSink extends MessageSink {
  readonly taken: SequenceRanges;
  /** Must see every message that the sink receives. */
  readonly writes: UnfinishedWrites;
  /** Called before the first message beyond the planned end. */
  cut?(): void;
}

/**
 * A stream whose messages were read into `sink`, up to the sequence `through`. If reading went past the planned end,
 * `exactThrough` is that end. `sink.taken` has the stored sequences, and `sink.writes.last` describes the last message:
 * `isOpen` means that it is in an atomic batch whose commit has not arrived.
 */
export interface ReadStream<Sink extends TrackingSink = TrackingSink>
  extends ExactState,
    Pick<StreamRecord, "through" | "exactThrough" | "renamedAfter"> {
  readonly sink: Sink;
  /** What the result may lack, because the publishers were faster than the link. */
  readonly incomplete?: string | undefined;
}

/** An object is put in many steps, so a pass can end between them. */
const maxObjectPasses = 12;
/** Publishers that never pause can be inside a batch at the end of many passes. */
const maxBatchPasses = 40;
const maxIdlePasses = 5;
/** A reader that is slower than the publishers must stop somewhere: this long after its planned end. */
const overtimeMs = 2_000;

/**
 * Continues past the planned last sequence until no write is half captured. There are two cases. A key or an object
 * was overwritten before it was read, so its only value now lies beyond that sequence, even in a server snapshot. Or
 * the sequence is inside an atomic batch, which must be restored as a whole.
 *
 * `hasMissed`: messages may have been overwritten before they were read.
 */
export async function readTrailingWrites<Sink extends TrackingSink>(
  context: ReadContext,
  stream: ReadStream<Sink>,
  { hasMissed }: { readonly hasMissed: boolean },
): Promise<ReadStream<Sink>> {
  const { sink, through: plannedEndSequence, info } = stream;
  const { objects } = sink.writes;
  const lacksValues = hasMissed && overwritesMessages(info.config);
  const endsInsideBatch = sink.writes.last.isOpen && sink.writes.last.sequence >= plannedEndSequence;
  if (!lacksValues && !endsInsideBatch) return stream;

  sink.cut?.();
  const { incomplete } = (await unlessTooLarge(finishWrites(context, stream, { lacksValues }))) ?? {
    incomplete: "messages published during the backup may be missing (possibly too large for the leaf node connection)",
  };
  const trailingSequences = sink.taken.above(plannedEndSequence);
  if (trailingSequences.count === 0) return { ...stream, incomplete };
  const live = objects?.withWholeObjects(stream.live, plannedEndSequence) ?? stream.live.union(trailingSequences);
  return { ...stream, live, incomplete, through: trailingSequences.last, exactThrough: plannedEndSequence };
}

/** The atomic batch comes last, because reading the new values may stop inside another one. */
async function finishWrites(
  context: ReadContext,
  stream: ReadStream,
  { lacksValues }: { readonly lacksValues: boolean },
): Promise<Pick<ReadStream, "incomplete">> {
  const readNewValues = stream.sink.writes.objects ? readObjects : readKeys;
  const valueWarning = lacksValues ? await readNewValues(context, stream) : undefined;
  const batchWarning = await finishAtomicBatch(context, stream);
  return { incomplete: batchWarning ?? valueWarning };
}

/**
 * Reads the messages published since the last pass. `stoppingSink` ends the pass early. Returns whether the reader has
 * caught up, in which case it has the replacement of every message that it missed.
 */
async function readPass(
  context: ReadContext,
  { sink, through: plannedEndSequence, info: { config } }: ReadStream,
  stoppingSink?: MessageSink & { readonly isDone: boolean },
): Promise<boolean> {
  const { session, signal, now } = context;
  const clock = clockOf(context);
  const { info } = await seeStream(session, config.name, now, context);
  const previousEndSequence = Math.max(plannedEndSequence, sink.taken.last);
  let deadline: number | undefined;
  const isEnough = (sequence: number): boolean => {
    if (sequence >= info.state.last_seq) deadline ??= clock.monotonic() + overtimeMs;
    return stoppingSink?.isDone || clock.monotonic() > (deadline ?? Number.POSITIVE_INFINITY);
  };
  // How many messages past the end may be read. To catch up with overwritten keys, only the deadline limits that.
  const further = overwritesMessages(config) ? 2 ** 32 : 0;
  const hasReachedEnd = await readFromSequence(session, info, previousEndSequence + 1, {
    sink: stoppingSink ?? sink,
    signal,
    further,
    isEnough,
  });
  const received = sink.taken.above(previousEndSequence);
  const publishedCount = Math.max(info.state.last_seq, received.last) - previousEndSequence;
  return hasReachedEnd || received.count >= publishedCount;
}

/** Gets a value of every key. Returns a warning if that fails. */
async function readKeys(context: ReadContext, stream: ReadStream): Promise<string | undefined> {
  const { session, signal } = context;
  const { sink, info, through: plannedEndSequence } = stream;
  // The sink adds each subject that arrives from here on.
  const receivedSubjects = new Set<string>();
  sink.writes.subjects = receivedSubjects;
  const hasCaughtUp = await readPass(context, stream);
  if (hasCaughtUp) return undefined;

  // The publishers are faster than a sequential read, so fetch the remaining keys by subject.
  const batcher = new EntryBatcher(Kernels.create(), (entries) => sink.messages(entries));
  const after = Math.max(plannedEndSequence, sink.taken.last);
  const hasAll = await readBySubject(session.api, info, {
    except: receivedSubjects,
    after,
    sink: batcher,
    signal,
  }).catch((error: unknown) => {
    if (isRelightError(error, "PERMISSION_DENIED") || session.api.isMetaOutage(error)) return false;
    throw error;
  });
  batcher.flush();
  return hasAll
    ? undefined
    : "keys may be missing from the backup because they were overwritten faster than they could be read";
}

/** Gets a whole version of every object. Returns a warning if that fails. */
async function readObjects(context: ReadContext, stream: ReadStream): Promise<string | undefined> {
  const { sink, info, through: plannedEndSequence } = stream;
  let names: readonly string[] = [];
  for (let pass = 0; pass < maxObjectPasses; pass++) {
    const hasCaughtUp = await readPass(context, stream);
    names = (await sink.writes.objects?.unfinished(context.session.api, info.config.name, plannedEndSequence)) ?? [];
    if (names.length === 0 && hasCaughtUp) return undefined;
  }
  const which = names.length > 0 ? `: ${shortNameList(names)}` : "";
  return `objects may be missing from the backup because they were overwritten faster than they could be read${which}`;
}

/** Reads up to the commit of an atomic batch. Returns a warning if that fails. */
async function finishAtomicBatch(context: ReadContext, stream: ReadStream): Promise<string | undefined> {
  const { sink, info, through: plannedEndSequence } = stream;
  const overwrites = overwritesMessages(info.config);
  const isPartial = (): boolean => {
    const { sequence, isOpen } = sink.writes.last;
    // The next batch may have overwritten a part of this one before it was read.
    return isOpen || (overwrites && sequence > plannedEndSequence && lastBatchHasGap(sink));
  };
  let idlePasses = 0;
  for (let pass = 0; pass < maxBatchPasses && isPartial(); pass++) {
    const { sequence: sequenceBeforePass, isOpen } = sink.writes.last;
    await readPass(context, stream, isOpen ? upToCommit(sink, overwrites) : undefined);
    if (sink.writes.last.sequence > sequenceBeforePass) continue;
    idlePasses++;
    // The stream itself ends here, for example because its last message was deleted.
    if (idlePasses === maxIdlePasses) return undefined;
    await pause(context, 100);
  }
  return sink.writes.last.isOpen
    ? "the backup ends in the middle of an atomic batch because publishing never paused"
    : undefined;
}

/** `position` counts from 1 within an atomic batch, so that many messages of the batch must have arrived. */
function lastBatchHasGap({ writes, taken }: TrackingSink): boolean {
  const { sequence, position } = writes.last;
  return taken.above(sequence - position).count < position;
}

/** Passes messages on up to the next commit. If keys of the batch were overwritten meanwhile, it passes on all. */
function upToCommit(sink: TrackingSink, overwrites: boolean): MessageSink & { readonly isDone: boolean } {
  const { sequence } = sink.writes.last;
  let hasGap = overwrites && lastBatchHasGap(sink);
  let expectedSequence = sequence + 1;
  const stoppingSink = {
    isDone: false,
    room: () => sink.room(),
    messages: (entries: EntryBatch): void => {
      let count = 0;
      for (; count < entries.count && !stoppingSink.isDone; count++) {
        hasGap ||= overwrites && entries.rows.sequence[count] !== expectedSequence;
        expectedSequence++;
        stoppingSink.isDone = !hasGap && !placeInBatch(entries, count).isOpen;
      }
      sink.messages({ ...entries, count });
    },
  };
  return stoppingSink;
}
