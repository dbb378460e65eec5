import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import { headerFields, headerValues } from "../../formats/header-block.ts";
import type { Message } from "../../formats/message-batches.ts";
import { messageTtl } from "../../formats/message-ttl.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { SubjectPattern } from "../../formats/subjects/subject-pattern.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { filtersOf } from "../../jetstream/consumer-filters.ts";
import { limitOf, overwritesMessages, removesAcknowledged } from "../../jetstream/limit-of.ts";

/**
 * Why a stream lacks a message of its backups.
 * - `excluded`: the request does not select it.
 * - `ttl`: its own time to live is over.
 * - `expired`: it is older than `max_age`.
 * - `copied`: it came from a source, and the stream has it or will get it under another time.
 * - `finished`: a queue's workers have finished it, or it is a one-time schedule that has fired.
 * - `superseded`: it is an older revision, which a limit per subject or a rollup removes.
 * - `limit`: `max_msgs` or `max_bytes` leaves no room for it.
 * - `unreadable`: the backup is damaged there.
 * - `missing`: nothing explains it.
 */
export const absenceReasons = [
  "excluded",
  "ttl",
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
    const expiry = this.#findExpiry(message);
    if (expiry) return expiry;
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

  #findExpiry({ time, headers }: Message): "ttl" | "expired" | undefined {
    const { max_age = 0, allow_msg_ttl } = this.#config;
    const ttl = allow_msg_ttl === true ? messageTtl(headers) : undefined;
    if (typeof ttl === "bigint" && time + ttl <= this.#nowNs) return "ttl";
    return max_age > 0 && time + BigInt(max_age) <= this.#nowNs ? "expired" : undefined;
  }
}

/** The consumers of a stream at one time. */
export interface ConsumersOfStream {
  readonly consumers: readonly ArchivedConsumer[];
  readonly sequences: SequenceRanges;
  /** `created` tells a stream from its successor, whose consumers have counted other deliveries. */
  readonly description?: { readonly created: string | undefined } | undefined;
}

/**
 * Returns a test of whether a message of a backup still waited for a durable consumer, or in a work queue for any worker.
 * Call it for the absent messages in ascending order.
 *
 * `next`: the following backup, or the live stream. A purge or a limit moves a consumer past the messages that it removes,
 * so only its count of deliveries shows how much of its backlog it has received since the backup.
 */
export function backlogTest(
  backup: ConsumersOfStream,
  next: ConsumersOfStream | undefined,
  { retention }: StreamConfig,
): (message: Message) => boolean {
  const created = backup.description?.created;
  const survivors = created !== undefined && created === next?.description?.created ? next.consumers : [];
  const readers = backup.consumers
    .filter(({ config, state }) => config.durable_name && (state || (config.deliver_policy ?? "all") === "all"))
    .map(({ name, config, state }) => {
      const later = survivors.find((survivor) => survivor.name === name)?.state?.delivered;
      const newerMessages = Math.max(0, (later?.stream ?? 0) - backup.sequences.last);
      const deliveries = (later?.consumer ?? 0) - (state?.delivered.consumer ?? 0);
      const pending = new Set(state?.pending.stream);
      return {
        pending,
        delivered: state?.delivered.stream ?? 0,
        receivedSince: deliveries > 0 ? pending.size + deliveries - newerMessages : 0,
        filters: filtersOf(config).map((text) => new SubjectPattern(text)),
      };
    });
  return ({ sequence, subject }) => {
    let hasReader = false;
    let isWaiting = false;
    for (const reader of readers) {
      if (reader.filters.length > 0 && !reader.filters.some((filter) => filter.covers(subject))) continue;
      hasReader = true;
      const wasUnacknowledged = sequence > reader.delivered || reader.pending.has(sequence);
      if (wasUnacknowledged && reader.receivedSince-- <= 0) isWaiting = true;
    }
    return isWaiting || (!hasReader && retention === "workqueue");
  };
}
