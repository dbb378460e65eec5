import type { StreamConfig, StreamInfo } from "../../../src/jetstream/api-types.ts";
import { setAside } from "../../../src/jetstream/set-aside-config.ts";

/** A message is known by its time, which it keeps through every restore. */
export interface ModelMessage {
  readonly seq: number;
  readonly time: number;
}

export interface ModelStream {
  readonly created: number;
  stage: "open" | "blocked" | "closed";
  /** Publishers could reach it until it was blocked. */
  wasOpen?: boolean;
  messages: readonly ModelMessage[];
  last: number;
}

/** What one run has written into the journal. */
export interface ModelNote {
  readonly by: object;
  readonly saved: readonly (readonly ModelMessage[])[];
}

export type ModelAccident = "purged" | "deleted" | "created-anew";

/** One stream on a server, with its backup and its journal. */
export class ModelWorld {
  stream: ModelStream | undefined;
  backup: readonly ModelMessage[] = [];
  /** Those of swaps that have not ended. */
  notes: ModelNote[] = [];
  /** Who has written to the journal, in order. */
  readonly writers: object[] = [];
  /** The times of the messages that publishers may rely on. */
  readonly acknowledged = new Set<number>();
  /** The times of the messages in safety backups. */
  readonly everSaved = new Set<number>();
  /** The times of the messages that have made room for newer ones. */
  readonly dropped = new Set<number>();
  readonly trace: string[] = [];
  #limit = Number.POSITIVE_INFINITY;
  #time = 0;

  /** `limit`: from the accident on, a stream with so many messages drops its oldest for each new one. */
  constructor(accident: ModelAccident, newer: number, limit = Number.POSITIVE_INFINITY) {
    this.create();
    for (let count = 0; count < 4; count++) this.publish();
    const stream = this.stream as ModelStream;
    this.backup = stream.messages;
    this.#limit = limit;
    if (accident === "purged") stream.messages = [];
    else this.stream = undefined;
    if (accident === "created-anew") this.create();
    for (let count = 0; count < newer; count++) this.publish();
  }

  /** Far enough apart that no two creation times count as the same. */
  now(): number {
    this.#time += 10_000;
    return this.#time;
  }

  create(): void {
    this.stream ??= { created: this.now(), stage: "open", messages: [], last: 0 };
  }

  publish(): void {
    if (this.stream?.stage === "open") this.#store(this.stream);
  }

  /** A message was on its way when the stream was blocked, and is stored only now. */
  publishLate(): void {
    if (this.stream?.stage === "blocked" && this.stream.wasOpen) this.#store(this.stream);
  }

  #store(stream: ModelStream): void {
    const time = this.now();
    const dropped = stream.messages.slice(0, stream.messages.length >= this.#limit ? 1 : 0);
    for (const one of dropped) this.dropped.add(one.time);
    stream.messages = [...stream.messages.slice(dropped.length), { seq: ++stream.last, time }];
    this.acknowledged.add(time);
  }

  /** A controller creates the stream, or sets its subjects back. */
  reconcile(): void {
    this.create();
    (this.stream as ModelStream).stage = "open";
  }

  get times(): number[] {
    return this.stream?.messages.map(({ time }) => time) ?? [];
  }
}

const openConfig: StreamConfig = { name: "S", subjects: ["s"], storage: "memory" };

/** The stream's configuration in each stage. */
export const modelConfigs = {
  open: openConfig,
  blocked: setAside(openConfig, "blocked"),
  closed: setAside(openConfig, "restored"),
} as const;

const formattedTimes = new Map<number, string>();

/** Cached, because all stories use the same few times. */
export function formatTime(ms: number): string {
  if (!formattedTimes.has(ms)) formattedTimes.set(ms, new Date(ms).toISOString());
  return formattedTimes.get(ms) as string;
}

/** The server's response to a request for the stream's information. */
export const describeStream = ({ created, stage, messages, last }: ModelStream, now: number): StreamInfo => ({
  config: modelConfigs[stage],
  created: formatTime(created),
  ts: formatTime(now),
  state: {
    messages: messages.length,
    bytes: 0,
    first_seq: messages[0]?.seq ?? (last && last + 1),
    first_ts: formatTime(messages[0]?.time ?? 0),
    last_seq: last,
    last_ts: formatTime(messages.at(-1)?.time ?? 0),
    consumer_count: 0,
  },
});
