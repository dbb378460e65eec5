import type { LiveStream } from "../../../src/restore/swap/next-step.ts";
import type { StreamMark } from "../../../src/restore/swap/stream-mark.ts";

/** A message is known by its time, which it keeps through every restore. */
export interface ModelMessage {
  readonly seq: number;
  readonly time: number;
}

export interface ModelStream {
  readonly created: number;
  stage: LiveStream["stage"];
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
  readonly trace: string[] = [];
  #time = 0;

  constructor(accident: ModelAccident, newer: number) {
    this.create();
    for (let count = 0; count < 4; count++) this.publish();
    const stream = this.stream as ModelStream;
    this.backup = stream.messages;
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
    const { stream } = this;
    if (stream?.stage !== "open") return;
    const time = this.now();
    stream.messages = [...stream.messages, { seq: ++stream.last, time }];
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

export const markOfModel = ({ created, messages, last }: ModelStream): StreamMark => ({
  created: new Date(created).toISOString(),
  messages: messages.length,
  firstSequence: messages[0]?.seq ?? (last && last + 1),
  firstTimeMs: messages[0]?.time ?? 0,
  lastSequence: last,
  isMirror: false,
});
