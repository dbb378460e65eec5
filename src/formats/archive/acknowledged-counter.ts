import { effectiveFloor } from "../filestore/consumer-state.ts";
import { hasRow } from "../filestore/pending-columns.ts";
import { SubjectPattern } from "../subjects/subject-pattern.ts";
import { SubjectTable } from "../subjects/subject-table.ts";
import type { ArchivedConsumer } from "./archive-report.ts";
import type { EntryBatch } from "./archive-sink.ts";

interface Reader {
  /** Undefined if the consumer takes every subject. */
  readonly filters: readonly SubjectPattern[] | undefined;
  readonly needs: (sequence: number) => boolean;
}

/** How many subjects the cache of consumers by subject holds. */
const maxSubjects = 64 * 1024;

/**
 * Counts the messages that a server deletes because no consumer needs them any more. On an interest stream these are
 * messages that every consumer with a matching filter has acknowledged; on a work queue, those that its one consumer
 * has acknowledged. Source: nats-server server/consumer.go (`needAck`), server/stream.go (`checkForInterest`,
 * `checkInterestState`).
 */
export class AcknowledgedCounter {
  readonly #readers: readonly Reader[];
  /** An interest stream also deletes messages that match no consumer, unless it has no consumers at all. */
  readonly #dropsUnwanted: boolean;
  readonly #subjects = new SubjectTable();
  /** Indexed by the subject's number. */
  #readersOf: (readonly Reader[])[] = [];
  count = 0;

  /** `consumers`: all consumers of the stream. */
  constructor(consumers: readonly ArchivedConsumer[], retention: "interest" | "workqueue") {
    // Ephemeral consumers disappear when no client listens, and their interest ends then.
    this.#readers = consumers.filter(({ config }) => config.durable_name).map(readerOf);
    this.#dropsUnwanted = retention === "interest" && consumers.length > 0;
  }

  /** Takes live messages. */
  messages({ kernels, rows, count }: EntryBatch): void {
    const { bytes } = kernels;
    for (let row = 0; row < count; row++) {
      const readers = this.#matching(bytes, rows.offset[row] as number, rows.nameLength[row] as number);
      const sequence = rows.sequence[row] as number;
      if (readers.length === 0 ? this.#dropsUnwanted : !readers.some(({ needs }) => needs(sequence))) this.count++;
    }
  }

  #matching(bytes: Uint8Array, at: number, length: number): readonly Reader[] {
    if (this.#subjects.size >= maxSubjects) {
      this.#subjects.clear();
      this.#readersOf = [];
    }
    const number = this.#subjects.number(bytes, at, length);
    let readers = this.#readersOf[number];
    if (!readers) {
      const subject = this.#subjects.text(number);
      readers = this.#readers.filter(({ filters }) => filters?.some((filter) => filter.covers(subject)) ?? true);
      this.#readersOf[number] = readers;
    }
    return readers;
  }
}

function readerOf({ config, state }: ArchivedConsumer): Reader {
  const { filter_subject: one, filter_subjects: several, ack_policy: policy, deliver_policy: start } = config;
  const given = [one, ...(Array.isArray(several) ? several : [])].filter((text) => typeof text === "string" && text);
  const filters = given.length > 0 ? given.map((text) => new SubjectPattern(String(text))) : undefined;
  // The consumer has not started. With other deliver policies its start depends on the stream.
  if (!state) return { filters, needs: () => start === "all" || start === undefined };
  const { delivered, pending, redelivered } = state;
  const floor = effectiveFloor(state);
  const explicit = policy === "explicit";
  return {
    filters,
    needs: (sequence) =>
      (sequence > floor && (!explicit || sequence > delivered.stream || hasRow(pending, sequence))) ||
      // Messages that reached their maximum number of deliveries stay in the stream.
      hasRow(redelivered, sequence),
  };
}
