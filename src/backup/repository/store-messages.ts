import { isRelightError } from "../../errors.ts";
import type { StreamRecord } from "../../repository/stream-record.ts";
import { ContinuityCheck, compareEnd, continuationOf, fromTheStart, otherStream } from "./continue-stream.ts";
import { exactState, type SeenStream } from "./live-messages.ts";
import type { ReadStream } from "./read-on.ts";
import { readStream } from "./read-stream.ts";
import type { StoreContext } from "./store-context.ts";
import { StreamSink } from "./stream-sink.ts";

/** A stream at one moment, and where its messages are stored. */
export interface StoredMessages extends Omit<ReadStream, "sink">, Pick<StreamRecord, "segments" | "marks"> {
  /** Every message was read from the server in this run. */
  readonly isAllRead: boolean;
  readonly added: StreamSink["added"];
}

export type NewMessages =
  | { readonly kind: "stored"; readonly stored: StoredMessages }
  /** It is another stream. */
  | { readonly kind: "diverged"; readonly reason: string }
  /** The server does not confirm the last backup, so the whole stream has to be read. */
  | { readonly kind: "unconfirmed" };

/** Stores the messages that came since the last backup. */
export async function storeNewMessages(
  context: StoreContext,
  first: SeenStream,
  known: StreamRecord,
): Promise<NewMessages> {
  const other = otherStream(known, first.info);
  if (other !== undefined) return { kind: "diverged", reason: other };
  try {
    const exact = await exactState(context.session, first, { known, now: context.now });
    const live = exact?.live ?? (await survivors(context, first, known));
    const plan = continuationOf(known, live);
    const check = new ContinuityCheck(known, context.repository.hash);
    const openSink = (): StreamSink => new StreamSink(context, first.info, { known, plan, check });
    const { sink, ...read } = await readStream(context, exact ?? first, { from: plan.from, known, openSink });
    const again = otherStream(known, read.info) ?? check.verdict(read.info);
    if (again !== undefined) return { kind: "diverged", reason: again };
    const kept = read.live.upTo(plan.keptThrough);
    if (kept.last > check.confirmed || read.live.difference(sink.taken).count > 0) return { kind: "unconfirmed" };
    const through = Math.max(known.through, read.through);
    const finished = await sink.finish(read.live);
    return {
      kind: "stored",
      stored: { ...read, ...finished, through, isAllRead: kept.count === 0, added: sink.added },
    };
  } catch (error) {
    if (isRelightError(error, "HISTORY_DIVERGED")) return { kind: "diverged", reason: error.message };
    throw error;
  }
}

/** Finds out which of its last messages a stream still has, if it has too many gaps to list. */
async function survivors(
  context: StoreContext,
  { info }: SeenStream,
  known: StreamRecord,
): Promise<StreamRecord["live"]> {
  try {
    return (await compareEnd(context, known, info)).live;
  } catch (error) {
    // The check after the reading notices a wrong guess.
    if (isRelightError(error, "SNAPSHOT_UNSUPPORTED")) return known.live;
    throw error;
  }
}

/** Reads all messages. `known`: the last backup, whose segments are not stored again. */
export async function storeAllMessages(
  context: StoreContext,
  first: SeenStream,
  known: StreamRecord | undefined,
): Promise<StoredMessages> {
  const openSink = (): StreamSink => new StreamSink(context, first.info, { known, plan: fromTheStart });
  const { sink, ...read } = await readStream(context, first, { from: 0, openSink });
  const live = read.live.intersection(sink.taken);
  return { ...read, ...(await sink.finish(live)), live, isAllRead: true, added: sink.added };
}
