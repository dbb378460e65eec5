import type { ConsumerCounters, QueueState } from "../../src/backup/loss/counter-rule.ts";
import { SequenceRanges } from "../../src/formats/sequence-ranges.ts";
import type { StreamConfig } from "../../src/jetstream/api-types.ts";
import { limitOf } from "../../src/jetstream/limit-of.ts";

interface Message {
  readonly sequence: number;
  readonly subject: string;
  readonly timeMs: number;
  readonly expiresMs: number;
}

interface Consumer {
  readonly created: string;
  readonly filter: string | undefined;
  readonly pending: Set<number>;
  position: number;
  deliveries: number;
}

const messageBytes = 100;
const ttlMs = 10_000;

/** A model of a work queue or an interest stream that knows which messages a purge took before their delivery. */
export class SimulatedQueue {
  /** How many messages purges have removed while a consumer had yet to receive them. */
  purgedUndelivered = 0;
  readonly #config: StreamConfig;
  readonly #consumers = new Map<string, Consumer>();
  readonly #subjects = new Map<number, string>();
  #messages: Message[] = [];
  #lastSequence = 0;
  #nowMs = 0;

  constructor(config: Partial<StreamConfig>) {
    this.#config = { name: "JOBS", subjects: ["*"], storage: "file", ...config } as StreamConfig;
  }

  /** Does nothing if the name is taken, or if a work queue has a consumer with an overlapping filter. */
  createConsumer(name: string, filter?: string): void {
    const overlaps = [...this.#consumers.values()].some((other) => !filter || !other.filter || other.filter === filter);
    if (this.#consumers.has(name) || (overlaps && this.#config.retention === "workqueue")) return;
    const created = new Date(++this.#nowMs).toISOString();
    this.#consumers.set(name, { created, filter, pending: new Set(), position: 0, deliveries: 0 });
  }

  deleteConsumer(name: string): void {
    this.#consumers.delete(name);
    this.#dropUnwanted();
  }

  resetCount(name: string): void {
    const consumer = this.#consumers.get(name);
    if (consumer) consumer.deliveries = 0;
  }

  publish(subject: string, hasTtl = false): void {
    const { max_age, max_msgs, max_bytes, max_msgs_per_subject, allow_msg_ttl } = this.#config;
    const lifetimeMs = hasTtl && allow_msg_ttl ? ttlMs : limitOf(max_age) / 1e6;
    const sequence = ++this.#lastSequence;
    this.#subjects.set(sequence, subject);
    this.#messages.push({ sequence, subject, timeMs: this.#nowMs, expiresMs: this.#nowMs + lifetimeMs });
    this.#dropUnwanted();
    const sameSubject = this.#messages.filter((message) => message.subject === subject);
    if (sameSubject.length > limitOf(max_msgs_per_subject)) this.#remove((message) => message === sameSubject[0]);
    const [oldest] = this.#messages;
    if (this.#messages.length > Math.min(limitOf(max_msgs), limitOf(max_bytes) / messageBytes))
      this.#remove((message) => message === oldest);
  }

  /** Returns the sequence of the next message, if there is one. */
  deliver(name: string): number | undefined {
    const consumer = this.#consumers.get(name);
    if (!consumer) return undefined;
    const next = this.#messages.find((message) => isWaitingFor(consumer, message));
    consumer.position = next?.sequence ?? this.#lastSequence;
    if (!next) return undefined;
    consumer.deliveries++;
    consumer.pending.add(next.sequence);
    return next.sequence;
  }

  redeliver(name: string): void {
    const consumer = this.#consumers.get(name);
    if (consumer?.pending.size) consumer.deliveries++;
  }

  /** By default the newest pending message, so that older ones stay pending. */
  acknowledge(name: string, sequence?: number): void {
    const { pending } = this.#consumers.get(name) ?? {};
    const acknowledged = sequence ?? [...(pending ?? [])].at(-1) ?? 0;
    if (!pending?.delete(acknowledged)) return;
    if (this.#config.retention === "workqueue") this.#remove((message) => message.sequence === acknowledged);
    this.#dropUnwanted();
  }

  wait(ms: number): void {
    this.#nowMs += ms;
    this.#remove(({ expiresMs }) => expiresMs <= this.#nowMs);
  }

  purge(subject?: string): void {
    const consumers = [...this.#consumers.values()];
    const isPurged = (message: Message): boolean => subject === undefined || message.subject === subject;
    const isUndelivered = (message: Message): boolean => consumers.some((consumer) => isWaitingFor(consumer, message));
    this.purgedUndelivered += this.#messages.filter(isPurged).filter(isUndelivered).length;
    this.#remove(isPurged);
    const first = this.#messages[0]?.sequence ?? this.#lastSequence + 1;
    for (const consumer of consumers) consumer.position = Math.max(consumer.position, first - 1);
  }

  readConsumers(): readonly ConsumerCounters[] {
    return Array.from(this.#consumers, ([name, consumer]) => ({
      name,
      created: consumer.created,
      config: { filter_subject: consumer.filter },
      delivered: { consumer_seq: consumer.deliveries, stream_seq: consumer.position },
      num_pending: this.#messages.filter((message) => isWaitingFor(consumer, message)).length,
    }));
  }

  readState(consumers: readonly ConsumerCounters[]): QueueState {
    return {
      config: this.#config,
      sequences: SequenceRanges.from(this.#messages.map(({ sequence }) => [sequence, sequence])),
      lastSequence: this.#lastSequence,
      bytes: this.#messages.length * messageBytes,
      oldestMs: this.#messages[0]?.timeMs ?? this.#nowMs,
      timeMs: this.#nowMs,
      consumers,
    };
  }

  /** The messages of a state that match each consumer's filter. */
  match({ consumers, sequences }: QueueState): ReadonlyMap<string, SequenceRanges> {
    const withSubject = (filter: unknown): SequenceRanges =>
      SequenceRanges.from(
        [...this.#subjects].flatMap(([sequence, subject]) =>
          subject === filter ? [[sequence, sequence] as const] : [],
        ),
      );
    return new Map(
      consumers.map(({ name, config }) => [name, withSubject(config.filter_subject).intersection(sequences)]),
    );
  }

  #dropUnwanted(): void {
    if (this.#config.retention !== "interest") return;
    const consumers = [...this.#consumers.values()];
    this.#remove(
      (message) =>
        !consumers.some((consumer) => isWaitingFor(consumer, message) || consumer.pending.has(message.sequence)),
    );
  }

  #remove(isRemoved: (message: Message) => boolean): void {
    const removed = new Set(this.#messages.filter(isRemoved));
    this.#messages = this.#messages.filter((message) => !removed.has(message));
    for (const { pending } of this.#consumers.values()) for (const { sequence } of removed) pending.delete(sequence);
  }
}

const isWaitingFor = ({ position, filter }: Consumer, { sequence, subject }: Message): boolean =>
  sequence > position && (filter === undefined || filter === subject);
