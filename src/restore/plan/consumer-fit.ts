// Servers check a consumer against its stream only when they create it. A stream that was changed since then can have
// consumers that make its whole restore fail. Source: nats-server server/consumer.go (`addConsumerWithAssignment`).
import { SubjectPattern, subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { filtersOf, subjectsOf } from "../../jetstream/consumer-filters.ts";
import { isAtLeast } from "../../jetstream/server-version.ts";
import { limitsFor } from "./account-limits.ts";
import type { RestoreTarget } from "./restore-plan.ts";
import { reachingSubjects } from "./target-streams.ts";

type Fields = { readonly [key: string]: unknown };

/** From 2.15 on, this many consumers are allowed unless the stream, the account or the server says otherwise. */
const defaultMostConsumers = 1_000;
const unlimited = 2 ** 31 - 1;

const isWild = (filter: string): boolean => /[*>]/.test(filter);
const covers = (wide: string, narrow: string): boolean =>
  SubjectPattern.isValid(wide) && new SubjectPattern(wide).covers(narrow);

/** Consumers that other streams copy through count neither for limits nor as readers of a work queue. */
const isCounted = ({ direct, sourcing }: Fields): boolean => !direct && !sourcing;

/** Judges the consumers of one stream, one after the other. */
export class ConsumerFit {
  readonly #stream: StreamConfig;
  readonly #target: RestoreTarget;
  readonly #consumers: number;
  /** The filters of a work queue that have a consumer, and its name. */
  readonly #taken = new Map<string, string>();
  /** Those with wildcards. Thousands of plain filters need not be compared with each other. */
  readonly #wild: string[] = [];
  readonly warnings = new Set<string>();

  /** `consumers`: how many the backup has. */
  constructor(stream: StreamConfig, target: RestoreTarget, consumers: number) {
    this.#stream = stream;
    this.#target = target;
    this.#consumers = consumers;
  }

  /** Why the server would refuse this consumer. Undefined: it is restored. */
  reasonAgainst(name: string, config: Fields): string | undefined {
    const { deliver_subject: to } = config;
    if (to && this.#stream.subjects?.some((subject) => covers(subject, String(to)))) {
      return `its deliver subject "${to}" is one of the stream's own subjects`;
    }
    const filters = filtersOf(config);
    const tooNew = isAtLeast(this.#target.version, 2, 10) ? undefined : this.#before210(filters);
    const isWorker = this.#stream.retention === "workqueue" && isCounted(config);
    return tooNew ?? (isWorker ? this.#inQueue(name, config) : undefined);
  }

  #before210([filter, ...more]: readonly string[]): string | undefined {
    if (filter === undefined) return undefined;
    const server = `nats-server ${this.#target.version.text}`;
    if (more.length > 0 && this.#stream.retention === "workqueue" && this.#consumers > 1) {
      return `${server} does not support filter_subjects. Without a filter, the consumer would take other consumers' messages`;
    }
    const { subjects, absent } = reachingSubjects(this.#stream, this.#target);
    const needs = `${server} requires the filter to match a stream subject`;
    if (subjects.length + absent.length === 0) return `${needs}, but the stream is restored without subjects`;
    if (more.length > 0 || subjects.some((own) => covers(own, filter) || covers(filter, own))) return undefined;
    if (absent.length === 0) return `${needs}, but "${filter}" does not`;
    // Another run may restore them first, so the consumer stays.
    this.warnings.add(
      `${server} will reject this stream's filtered consumers until these streams exist: ${absent.join(", ")}`,
    );
    return undefined;
  }

  /** A stream that becomes a work queue through --config can have any consumers. */
  #inQueue(name: string, config: Fields): string | undefined {
    const { ack_policy: acks, deliver_policy: start = "all" } = config;
    if (acks === "none" || acks === "all" || start !== "all") {
      return "a work queue requires ack_policy: explicit and deliver_policy: all";
    }
    // Older servers allow two filters that overlap in part.
    const isStrict = isAtLeast(this.#target.version, 2, 10, 26);
    const filters = subjectsOf(config);
    for (const filter of filters) {
      const rivals = isWild(filter) ? [...this.#taken.keys()] : this.#wild;
      const theirs = rivals.find((one) => (isStrict ? subjectsOverlap(filter, one) : [filter, one].includes(">")));
      const other = this.#taken.get(theirs ?? filter);
      if (other !== undefined) return `its filter overlaps with consumer "${other}", which a work queue does not allow`;
    }
    for (const filter of filters) this.#taken.set(filter, name);
    this.#wild.push(...filters.filter(isWild));
    return undefined;
  }
}

/** Raises max_consumers if the server would not take all of these consumers. Adds a sentence to `changes`. Pure. */
export function withRoomForConsumers(
  config: StreamConfig,
  consumers: readonly { readonly config: Fields }[],
  target: RestoreTarget,
  changes: string[],
): StreamConfig {
  const count = consumers.filter((consumer) => isCounted(consumer.config)).length;
  const most = Number(config.max_consumers ?? -1);
  if (most > 0) {
    if (count <= most) return config;
    changes.push(`max_consumers: ${most} → ${count} (the number of consumers in the backup)`);
    return { ...config, max_consumers: count };
  }
  if (count <= defaultMostConsumers || !isAtLeast(target.version, 2, 15)) return config;
  if (limitsFor(target.account, config).max_consumers > 0) return config;
  changes.push(
    `max_consumers: set to ${unlimited} (the backup contains ${count} consumers, but nats-server ` +
      `${target.version.text} allows only ${defaultMostConsumers} per stream by default)`,
  );
  return { ...config, max_consumers: unlimited };
}
