import { headerFields } from "../../../src/formats/header-block.ts";
import { ApiErrorCode } from "../../../src/jetstream/api-error-codes.ts";
import type { ConsumerConfig, ConsumerInfo, StreamConfig, StreamInfo } from "../../../src/jetstream/api-types.ts";
import { sketchConsumer } from "../sketch-consumer.ts";

export interface StoredMessage {
  readonly seq: number;
  /** Nanoseconds since 1970. */
  readonly time: bigint;
  readonly subject: string;
  readonly headers: Buffer;
  readonly payload: Buffer;
}

let lastTime = 0n;

/** The wall clock in nanoseconds. Like a server's, it never returns the same value twice. */
function uniqueTime(): bigint {
  const now = BigInt(Date.now()) * 1_000_000n;
  lastTime = now > lastTime ? now : lastTime + 1n;
  return lastTime;
}

export function toRfc3339(time: bigint): string {
  const belowMs = String(time % 1_000_000n).padStart(6, "0");
  return new Date(Number(time / 1_000_000n)).toISOString().replace("Z", `${belowMs}Z`);
}

export function matchesSubject(pattern: string, subject: string): boolean {
  const wanted = pattern.split(".");
  const tokens = subject.split(".");
  const hasRightLength = wanted.at(-1) === ">" ? tokens.length >= wanted.length : tokens.length === wanted.length;
  return hasRightLength && wanted.every((token, index) => token === ">" || token === "*" || token === tokens[index]);
}

export const errorReply = (errCode: number, description = "refused") => ({
  error: { code: 400, err_code: errCode, description },
});

export const headerValue = ({ headers }: Pick<StoredMessage, "headers">, name: string): string | undefined =>
  headerFields(headers).find((field) => field.name === name)?.value;

/** One stream of a `MemoryJetStream`. Tests change it directly to act as other clients. */
export class MemoryStream {
  config: StreamConfig;
  created = toRfc3339(uniqueTime());
  messages: StoredMessage[] = [];
  lastSequence = 0;
  readonly consumers = new Map<string, ConsumerInfo>();
  /** The duplicate window. Clear it to let the window pass. */
  readonly messageIds = new Map<string, number>();
  lastTime = 0n;

  constructor(config: StreamConfig) {
    this.config = { retention: "limits", storage: "file", num_replicas: 1, discard: "old", ...config };
  }

  get texts(): string[] {
    return this.messages.map(({ payload }) => payload.toString());
  }

  last(subject: string): StoredMessage | undefined {
    return this.messages.findLast((message) => message.subject === subject);
  }

  add(subject: string, text: string, fields: Readonly<Record<string, string>> = {}): void {
    const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\r\n`);
    this.store(subject, Buffer.from(text), Buffer.from(lines.length > 0 ? `NATS/1.0\r\n${lines.join("")}\r\n` : ""));
  }

  /** Applies the expected sequence, deduplication, rollups and the limits on message counts. Returns the ack. */
  store(subject: string, payload: Buffer, headers: Buffer): object {
    const { name: stream, max_msgs = -1, max_msgs_per_subject = -1 } = this.config;
    const expected = headerValue({ headers }, "Nats-Expected-Last-Subject-Sequence");
    if (expected !== undefined && Number(expected) !== (this.last(subject)?.seq ?? 0)) {
      return { stream, ...errorReply(ApiErrorCode.wrongLastSequence) };
    }
    const expectedLast = headerValue({ headers }, "Nats-Expected-Last-Sequence");
    if (expectedLast !== undefined && Number(expectedLast) !== this.lastSequence) {
      return { stream, ...errorReply(ApiErrorCode.wrongLastSequence, `wrong last sequence: ${this.lastSequence}`) };
    }
    const id = headerValue({ headers }, "Nats-Msg-Id");
    if (id && this.messageIds.has(id)) return { stream, seq: this.messageIds.get(id), duplicate: true };
    const rollup = headerValue({ headers }, "Nats-Rollup");
    if (rollup) this.purge(rollup === "all" ? ">" : subject);

    const seq = ++this.lastSequence;
    this.lastTime = uniqueTime();
    this.messages.push({ seq, time: this.lastTime, subject, headers, payload });
    if (id) this.messageIds.set(id, seq);
    const revisions = this.messages.filter((message) => message.subject === subject);
    if (max_msgs_per_subject > 0 && revisions.length > max_msgs_per_subject) this.remove(revisions[0]!.seq);
    if (max_msgs > 0) this.messages = this.messages.slice(-max_msgs);
    return { stream, seq };
  }

  purge(filter = ">"): void {
    this.messages = this.messages.filter(({ subject }) => !matchesSubject(filter, subject));
  }

  /** A future sequence becomes the next one. */
  purgeBelow(sequence: number): void {
    this.messages = this.messages.filter(({ seq }) => seq >= sequence);
    this.lastSequence = Math.max(this.lastSequence, sequence - 1);
  }

  remove(...sequences: number[]): void {
    this.messages = this.messages.filter(({ seq }) => !sequences.includes(seq));
  }

  /** Creates or moves a consumer that has acknowledged everything up to `position`. */
  setConsumer(name: string, position: number, config?: ConsumerConfig): ConsumerInfo {
    const existing = this.consumers.get(name);
    const waiting = this.messages.filter(({ seq }) => seq > position).length;
    const consumer = {
      ...sketchConsumer({ name, position, waiting, config: config ?? existing?.config ?? {} }),
      stream_name: this.config.name,
      created: existing?.created ?? toRfc3339(uniqueTime()),
    };
    this.consumers.set(name, consumer);
    return consumer;
  }

  info(subjectsFilter?: string): StreamInfo {
    const { config, created, messages, lastSequence } = this;
    const firstSequence = messages[0]?.seq ?? (lastSequence && lastSequence + 1);
    const present = new Set(messages.map(({ seq }) => seq));
    const deleted: number[] = [];
    for (let seq = Math.max(1, firstSequence); seq <= lastSequence; seq++) if (!present.has(seq)) deleted.push(seq);
    const bySubject = Map.groupBy(messages, ({ subject }) => subject);
    const matches = [...bySubject].filter(([subject]) => subjectsFilter && matchesSubject(subjectsFilter, subject));
    const state = {
      messages: messages.length,
      bytes: messages.reduce((sum, message) => sum + storedBytes(message), 0),
      first_seq: firstSequence,
      first_ts: toRfc3339(messages[0]?.time ?? 0n),
      last_seq: lastSequence,
      last_ts: toRfc3339(this.lastTime),
      num_subjects: bySubject.size,
      consumer_count: this.consumers.size,
      ...(deleted.length > 0 && { num_deleted: deleted.length, deleted }),
      ...(matches.length > 0 && { subjects: Object.fromEntries(matches.map(([name, { length }]) => [name, length])) }),
    };
    return { config, created, state, ts: toRfc3339(uniqueTime()) };
  }
}

const storedBytes = ({ subject, headers, payload }: StoredMessage): number =>
  30 + subject.length + payload.length + (headers.length > 0 ? 4 + headers.length : 0);
