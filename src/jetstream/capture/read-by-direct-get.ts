import { createInbox, type Msg, RequestError } from "@nats-io/nats-core";
import { RelightError } from "../../errors.ts";
import { describeClose } from "../connection-lost.ts";
import { IdleTimer } from "../idle-timer.ts";
import { permissionDenied } from "../permission-denied.ts";
import { transferMs } from "../slow-link.ts";
import { onRefusedPublish } from "../wire/wire.ts";
import { messagesInBudget, withinBudget } from "./answer-budget.ts";
import type { CaptureEnd, CaptureRange } from "./capture-sink.ts";
import { directGetAnswer } from "./direct-get-answer.ts";
import { rawMessage } from "./raw-message.ts";

const batchMessages = 2_000;
const batchBytes = 8 * 1024 * 1024;

interface Reading {
  next: number;
  /** Messages after this one. The number goes down by one with each message, which reveals a lost one. */
  pending: number | undefined;
}

/** Result of a batch: the number of messages after it and the stream's last sequence, or why it failed. */
type BatchEnd =
  { readonly pending: number; readonly last: number } | { readonly problem: string; readonly denied?: RelightError };

/**
 * Reads with batches of direct gets, which have no side effects. Needs nats-server 2.11 and a stream with
 * `allow_direct`. The server adds fields to each message's headers, which are removed again; an empty header block is
 * returned as no headers.
 */
export async function readByDirectGet(range: CaptureRange): Promise<CaptureEnd> {
  const { through, sink, signal } = range;
  const reading: Reading = { next: range.from, pending: undefined };
  for (;;) {
    if (signal?.aborted) return { outcome: "interrupted", next: reading.next, reason: "cancelled" };
    await sink.room();
    reading.pending = undefined;
    const end = await readBatch(range, reading);
    if ("problem" in end) {
      const { problem: reason, ...denied } = end;
      return { outcome: "unsuitable", next: reading.next, reason, ...denied };
    }
    if (reading.next > through) return { outcome: "done", next: through + 1 };
    // The server that answered does not have everything that the leader has.
    if (end.last < through)
      return { outcome: "unsuitable", next: reading.next, reason: "a replica or mirror is lagging" };
    if (end.pending === 0) return { outcome: "done", next: through + 1 };
  }
}

async function readBatch(range: CaptureRange, reading: Reading): Promise<BatchEnd> {
  const { api, stream, signal, silenceMs } = range;
  const nc = api.connection;
  const inbox = createInbox(range.inboxPrefix);
  const done = Promise.withResolvers<BatchEnd>();
  let hasEnded = false;
  using silence = new IdleTimer(
    silenceMs,
    (tooLong) => {
      if (signal?.aborted) done.resolve({ problem: "cancelled" });
      else if (nc.isClosed()) done.resolve(describeClose(nc).then((problem) => ({ problem })));
      else if (tooLong) done.resolve({ problem: `no data received for ${silenceMs / 1000} s` });
    },
    range,
  );
  const subscription = nc.subscribe(inbox, {
    callback: (error, message) => {
      if (hasEnded) return;
      silence.heard();
      try {
        if (error) throw error;
        const end = receive(message, range, reading);
        hasEnded = end !== undefined;
        if (end) done.resolve(end);
      } catch (cause) {
        hasEnded = true;
        done.reject(cause);
      }
    },
  });
  const subject = `${api.prefix}.DIRECT.GET.${stream}`;
  const refusals = onRefusedPublish(nc, (refused) => {
    if (refused !== subject) return;
    const denied = permissionDenied({ operation: "publish", subject });
    done.resolve({ problem: denied.message, denied });
  });
  try {
    const query = { seq: reading.next, next_by_subj: ">", batch: batchMessages, max_bytes: batchBytes };
    nc.publish(subject, JSON.stringify(query), { reply: inbox });
    return await done.promise;
  } finally {
    refusals.stop();
    subscription.unsubscribe();
  }
}

/** Handles one message of a batch. Returns how the batch ended, if it has. */
function receive(message: Msg, range: CaptureRange, reading: Reading): BatchEnd | undefined {
  const { stream, through, sink, anyCopy } = range;
  const { headers, payload } = rawMessage(message);
  const answer = directGetAnswer(headers);
  const { field } = answer;
  if (answer.status !== undefined) {
    const { status, description } = answer;
    // A mirror may answer for its origin, and only messages name their stream.
    if (!anyCopy && reading.pending === undefined)
      return { problem: `direct get returned status ${status}${description}` };
    const number = (name: string): number => Number(/^\d+$/.exec(field(name) ?? "")?.[0] ?? "0");
    if (status === "204") return { pending: number("Nats-Num-Pending"), last: number("Nats-Last-Sequence") };
    // There are no more messages.
    if (status === "404") return { pending: 0, last: through };
    return { problem: `batched direct get ended with status ${status}${description}` };
  }
  if (!anyCopy && Buffer.from(field("Nats-Stream") ?? "", "latin1").toString() !== stream) {
    return { problem: "the direct get response came from a mirror" };
  }
  const { sequence } = answer;
  const pending = field("Nats-Num-Pending");
  if (pending === undefined) return { problem: "the server does not support batched direct get" };
  if (sequence < reading.next || (reading.pending !== undefined && Number(pending) !== reading.pending - 1)) {
    return { problem: `batched direct get dropped messages before sequence ${sequence}` };
  }
  reading.pending = Number(pending);
  if (sequence > through) {
    reading.next = through + 1;
    return { pending: 0, last: through };
  }
  sink.take(sequence, answer.time, answer.subject, answer.headers, payload);
  reading.next = sequence + 1;
  return undefined;
}

/** Maximum number of parallel requests. */
const maxConcurrency = 64;

interface Answer {
  readonly headers: Buffer;
  readonly payload: Uint8Array;
}

/**
 * Reads with one direct get for each sequence. Any replica answers these on every version, even if the stream has no
 * leader. "Not found" means that a sequence has no message; gaps of any size are skipped. The server adds fields to
 * each message's headers, which are removed again.
 */
export async function readBySingleDirectGet(range: CaptureRange): Promise<CaptureEnd> {
  const { through, sink, signal } = range;
  const concurrency = Math.min(maxConcurrency, messagesInBudget(range.averageBytes));
  let next = range.from;
  try {
    while (next <= through) {
      if (signal?.aborted) return { outcome: "interrupted", next, reason: "cancelled" };
      await sink.room();
      const first = passToSink(await get(range, { seq: next, next_by_subj: ">" }), range);
      if (first === undefined || first > through) break;
      next = first + 1;
      const rest = Array.from({ length: Math.min(concurrency, through - first) }, (_, index) =>
        get(range, { seq: first + 1 + index }),
      );
      // Wait for all requests before another reading begins.
      for (const answer of await Promise.allSettled(rest)) {
        if (answer.status === "rejected") throw answer.reason;
        const sequence = passToSink(answer.value, range);
        if (sequence !== undefined) next = sequence + 1;
      }
      next = first + rest.length + 1;
    }
    return { outcome: "done", next: through + 1 };
  } catch (error) {
    if (error instanceof RelightError) throw error;
    const nobody = error instanceof RequestError && error.isNoResponders();
    if (nobody || error instanceof Refused) return { outcome: "unsuitable", next, reason: error.message };
    return { outcome: "interrupted", next, reason: error instanceof Error ? error.message : String(error) };
  }
}

class Refused extends Error {}

async function get({ api, stream, silenceMs, averageBytes }: CaptureRange, query: object): Promise<Answer> {
  const subject = `${api.prefix}.DIRECT.GET.${stream}`;
  const timeout = Math.max(silenceMs, transferMs(api, averageBytes));
  const message = await withinBudget(api, averageBytes, () =>
    api.connection.request(subject, JSON.stringify(query), { timeout }),
  );
  const { headers, payload } = rawMessage(message);
  return { headers: Buffer.from(headers), payload };
}

/** Passes a message to the sink and returns its sequence; undefined if there is none. */
function passToSink({ headers, payload }: Answer, { sink, through }: CaptureRange): number | undefined {
  const answer = directGetAnswer(headers);
  if (answer.status === "404") return undefined;
  if (answer.status !== undefined) {
    throw new Refused(`direct get returned status ${answer.status}${answer.description}`);
  }
  const { sequence } = answer;
  if (sequence <= through) sink.take(sequence, answer.time, answer.subject, answer.headers, payload);
  return sequence;
}
