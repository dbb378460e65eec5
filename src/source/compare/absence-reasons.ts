import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import { headerFields, headerValues } from "../../formats/header-block.ts";
import type { Message } from "../../formats/message-batches.ts";
import { messageTtl } from "../../formats/message-ttl.ts";
import { SubjectPattern } from "../../formats/subjects/subject-pattern.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { filtersOf } from "../../jetstream/consumer-filters.ts";
import { limitOf, overwritesMessages, removesAcknowledged } from "../../jetstream/limit-of.ts";

/**
 * Why a stream lacks a message of its backups.
 * - `excluded`: the request does not select it.
 * - `expired`: it is older than `max_age`, or its TTL is over.
 * - `copied`: it came from a source, and the stream has it or will get it under another time.
 * - `finished`: a queue's workers have finished it, or it is a one-time schedule that has fired.
 * - `superseded`: it is an older revision, which a limit per subject or a rollup removes.
 * - `limit`: `max_msgs` or `max_bytes` leaves no room for it.
 * - `unreadable`: the backup is damaged there.
 * - `missing`: nothing explains it.
 */
export const absenceReasons = [
  "excluded",
  "expired",
  "copied",
  "finished",
  "superseded",
  "limit",
  "unreadable",
  "missing",
] as const;

export type AbsenceReason = (typeof absenceReasons)[number];

/**
 * How many messages the caller expects to be absent, for the reasons that a message does not show by itself. A claim counts
 * only where the stream's settings and the message allow that reason. Default: 0.
 */
export type Claims = Readonly<Partial<Record<"excluded" | "copied" | "finished" | "superseded" | "limit", number>>>;

export interface AbsenceRules {
  /** The configuration of the compared stream. */
  readonly config: StreamConfig;
  /** The server's time; ms since 1970. */
  readonly now: number;
  readonly claims?: Claims | undefined;
}

/** Assigns reasons to absent messages, until the claims are used up. */
export class AbsenceClassifier {
  readonly #config: StreamConfig;
  readonly #nowNs: bigint;
  readonly #left: Record<keyof Claims, number>;

  constructor({ config, now, claims }: AbsenceRules) {
    this.#config = config;
    this.#nowNs = BigInt(Math.ceil(now)) * 1_000_000n;
    this.#left = { excluded: 0, copied: 0, finished: 0, superseded: 0, limit: 0, ...claims };
  }

  classify(message: Message): AbsenceReason {
    const config = this.#config;
    const has = (name: string): boolean => headerValues(headerFields(message.headers), name).length > 0;
    const hasCapacity = Number.isFinite(Math.min(limitOf(config.max_msgs), limitOf(config.max_bytes)));
    if (this.#isExpired(message)) return "expired";
    if (this.#use("copied", () => has("Nats-Stream-Source"))) return "copied";
    if (this.#use("superseded", () => overwritesMessages(config))) return "superseded";
    if (this.#use("limit", () => hasCapacity)) return "limit";
    if (this.#use("finished", () => removesAcknowledged(config) || has("Nats-Schedule"))) return "finished";
    return this.#use("excluded", () => true) ? "excluded" : "missing";
  }

  #use(reason: keyof Claims, applies: () => boolean): boolean {
    if (this.#left[reason] <= 0 || !applies()) return false;
    this.#left[reason]--;
    return true;
  }

  #isExpired({ time, headers }: Message): boolean {
    const { max_age = 0, allow_msg_ttl } = this.#config;
    const ttl = allow_msg_ttl === true ? messageTtl(headers) : undefined;
    if (typeof ttl === "bigint" && time + ttl <= this.#nowNs) return true;
    return max_age > 0 && time + BigInt(max_age) <= this.#nowNs;
  }
}

/** Returns a test of whether a durable consumer had not acknowledged a message when it was backed up. Pure. */
export function backlogTest(consumers: readonly ArchivedConsumer[]): (message: Message) => boolean {
  const readers = consumers
    .filter(({ config, state }) => config.durable_name && (state || (config.deliver_policy ?? "all") === "all"))
    .map(({ config, state }) => ({
      delivered: state?.delivered.stream ?? 0,
      pending: new Set(state?.pending.stream),
      filters: filtersOf(config).map((text) => new SubjectPattern(text)),
    }));
  return ({ sequence, subject }) =>
    readers.some(
      ({ delivered, pending, filters }) =>
        (sequence > delivered || pending.has(sequence)) &&
        (filters.length === 0 || filters.some((filter) => filter.covers(subject))),
    );
}
