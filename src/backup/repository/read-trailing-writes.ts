import { isRelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { EntryBatcher } from "../../formats/archive/entry-batcher.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import { readBySubject } from "../../jetstream/capture/read-by-subject.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { clockOf } from "../../system/context.ts";
import { pause } from "../../system/until.ts";
import { shortNameList } from "../../text/text.ts";
import { type ExactState, seeStream } from "./live-messages.ts";
import { type MessageSink, readFromSequence } from "./read-messages.ts";
import type { StoreContext } from "./store-context.ts";
import type { StreamSink } from "./stream-sink.ts";
import { placeInBatch } from "./unfinished-writes.ts";

export interface ReadStream extends ExactState, Pick<StreamRecord, "through" | "exactThrough"> {
  readonly sink: StreamSink;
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
export async function readTrailingWrites(
  context: StoreContext,
  read: ReadStream,
  { hasMissed }: { readonly hasMissed: boolean },
): Promise<ReadStream> {
  const { sink, through, info } = read;
  const { objects } = sink.writes;
  const isBehind = hasMissed && overwritesMessages(info.config);
  const endsInsideBatch = sink.writes.last.isOpen && sink.writes.last.sequence >= through;
  if (!isBehind && !endsInsideBatch) return read;

  sink.cut();
  const readRest = async (): Promise<Pick<ReadStream, "incomplete">> => {
    const readNewValues = objects ? readObjects : readKeys;
    const valueWarning = isBehind ? await readNewValues(context, read) : undefined;
    const batchWarning = await finishBatch(context, read);
    return { incomplete: batchWarning ?? valueWarning };
  };
  const { incomplete } = (await unlessTooLarge(readRest())) ?? {
    incomplete: "messages published during the backup may be missing (possibly too large for the leaf node connection)",
  };
  const later = sink.taken.above(through);
  if (later.count === 0) return { ...read, incomplete };
  const live = objects?.withWholeObjects(read.live, through) ?? read.live.union(later);
  return { ...read, live, incomplete, through: later.last, exactThrough: through };
}

/**
 * Reads the messages published since the last pass. `stoppingSink` ends the pass early. Returns whether the reader has
 * caught up, in which case it has the replacement of every message that it missed.
 */
async function readPass(
  context: StoreContext,
  { sink, through, info: { config } }: ReadStream,
  stoppingSink?: MessageSink & { readonly isDone: boolean },
): Promise<boolean> {
  const { session, signal, now } = context;
  const clock = clockOf(context);
  const { info } = await seeStream(session, config.name, now, context);
  const last = Math.max(through, sink.taken.last);
  let deadline: number | undefined;
  const isEnough = (sequence: number): boolean => {
    if (sequence >= info.state.last_seq) deadline ??= clock.monotonic() + overtimeMs;
    return stoppingSink?.isDone || clock.monotonic() > (deadline ?? Number.POSITIVE_INFINITY);
  };
  // How many messages past the end may be read. To catch up with overwritten keys, only the deadline limits that.
  const further = overwritesMessages(config) ? 2 ** 32 : 0;
  const hasReachedEnd = await readFromSequence(session, info, last + 1, {
    sink: stoppingSink ?? sink,
    signal,
    further,
    isEnough,
  });
  const read = sink.taken.above(last);
  const published = Math.max(info.state.last_seq, read.last) - last;
  return hasReachedEnd || read.count >= published;
}

/** Gets a value of every key. Returns a warning if that fails. */
async function readKeys(context: StoreContext, read: ReadStream): Promise<string | undefined> {
  const { session, signal } = context;
  const { sink, info, through } = read;
  // The sink adds each subject that arrives from here on.
  const receivedSubjects = new Set<string>();
  sink.writes.subjects = receivedSubjects;
  const hasCaughtUp = await readPass(context, read);
  if (hasCaughtUp) return undefined;

  // The publishers are faster than a sequential read, so fetch the remaining keys by subject.
  const batcher = new EntryBatcher(Kernels.create(), (batch) => sink.messages(batch));
  const after = Math.max(through, sink.taken.last);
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
async function readObjects(context: StoreContext, read: ReadStream): Promise<string | undefined> {
  const { sink, info, through } = read;
  let names: readonly string[] = [];
  for (let pass = 0; pass < maxObjectPasses; pass++) {
    const hasCaughtUp = await readPass(context, read);
    names = (await sink.writes.objects?.unfinished(context.session.api, info.config.name, through)) ?? [];
    if (names.length === 0 && hasCaughtUp) return undefined;
  }
  const which = names.length > 0 ? `: ${shortNameList(names)}` : "";
  return `objects may be missing from the backup because they were overwritten faster than they could be read${which}`;
}

/** Reads up to the commit of an atomic batch. Returns a warning if that fails. */
async function finishBatch(context: StoreContext, read: ReadStream): Promise<string | undefined> {
  const { sink, info, through } = read;
  const overwrites = overwritesMessages(info.config);
  const isPartial = (): boolean => {
    const { sequence, isOpen } = sink.writes.last;
    // The next batch may have overwritten a part of this one before it was read.
    return isOpen || (overwrites && sequence > through && lastBatchHasGap(sink));
  };
  let idle = 0;
  for (let pass = 0; pass < maxBatchPasses && isPartial(); pass++) {
    const { sequence: last, isOpen } = sink.writes.last;
    await readPass(context, read, isOpen ? upToCommit(sink, overwrites) : undefined);
    if (sink.writes.last.sequence > last) continue;
    // The stream itself ends here, for example because its last message was deleted.
    if (++idle === maxIdlePasses) return undefined;
    await pause(context, 100);
  }
  return sink.writes.last.isOpen
    ? "the backup ends in the middle of an atomic batch because publishing never paused"
    : undefined;
}

/** `position` counts from 1 within an atomic batch, so that many messages of the batch must have arrived. */
function lastBatchHasGap({ writes, taken }: StreamSink): boolean {
  const { sequence, position } = writes.last;
  return taken.above(sequence - position).count < position;
}

/** Passes messages on up to the next commit. If keys of the batch were overwritten meanwhile, it passes on all. */
function upToCommit(sink: StreamSink, overwrites: boolean): MessageSink & { readonly isDone: boolean } {
  const { sequence } = sink.writes.last;
  let hasGap = overwrites && lastBatchHasGap(sink);
  let next = sequence + 1;
  const stoppingSink = {
    isDone: false,
    room: () => sink.room(),
    messages: (batch: EntryBatch): void => {
      let count = 0;
      for (; count < batch.count && !stoppingSink.isDone; count++) {
        hasGap ||= overwrites && batch.rows.sequence[count] !== next++;
        stoppingSink.isDone = !hasGap && !placeInBatch(batch, count).isOpen;
      }
      sink.messages({ ...batch, count });
    },
  };
  return stoppingSink;
}
