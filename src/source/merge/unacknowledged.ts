import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { SubjectPattern } from "../../formats/subjects/subject-pattern.ts";
import { subjectText } from "../../formats/subjects/subject-text.ts";
import { filtersOf } from "../../jetstream/consumer-filters.ts";
import { drain } from "../read-edited.ts";
import type { History } from "./history.ts";
import { readOnly } from "./history.ts";

/** What a consumer has to get of the returning messages, whatever their subjects. */
interface Candidates {
  readonly sequences: SequenceRanges;
  /** Only those from this time on; nanoseconds since 1970. */
  readonly since?: bigint | undefined;
}

export interface ReturningMessages {
  /** As the older history numbers them. */
  readonly returning: SequenceRanges;
  readonly older: History;
  /** Whether a sequence in the configuration of a newer consumer means a message of the older history. */
  readonly hasSameSequences: boolean;
  /** See `MergeOptions`. */
  readonly currentConsumers?: readonly ArchivedConsumer[] | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Subjects whose consumers are remembered. */
const maxSubjects = 64 * 1024;

/**
 * Finds the returning messages that each consumer had not acknowledged at the time of the older history. It reads them
 * only for consumers with a filter or a start time. Throws what the source throws.
 */
export async function unacknowledged(
  consumers: readonly ArchivedConsumer[],
  messages: ReturningMessages,
): Promise<Map<string, SequenceRanges>> {
  const before = new Map(messages.older.consumers.map((one) => [one.name, one]));
  const currentConfigs = new Map(messages.currentConsumers?.map(({ name, config }) => [name, config]));
  const all = consumers.map((consumer) => ({
    name: consumer.name,
    filters: filtersOf(currentConfigs.get(consumer.name) ?? consumer.config)
      .filter((text) => text !== ">")
      .map((text) => new SubjectPattern(text)),
    found: new SequenceRanges(),
    ...candidatesOf(consumer, before.get(consumer.name), messages),
  }));
  const open = all.filter(({ filters, since }) => filters.length > 0 || since !== undefined);
  const only = open.reduce((union, { sequences }) => union.union(sequences), new SequenceRanges());
  const takers = new Map<string, typeof open>();
  const take = ({ kernels, rows, count }: EntryBatch): void => {
    for (let row = 0; row < count; row++) {
      const at = rows.offset[row] as number;
      const subject = subjectText(kernels.bytes.subarray(at, at + (rows.nameLength[row] as number)));
      const matching =
        takers.get(subject) ??
        open.filter(({ filters }) => filters.length === 0 || filters.some((filter) => filter.covers(subject)));
      if (takers.size < maxSubjects) takers.set(subject, matching);
      for (const { found, since = 0n } of matching) {
        if ((rows.timestamp[row] as bigint) >= since) found.append(rows.sequence[row] as number);
      }
    }
  };
  await drain(readOnly(messages.older.source, only, take, { signal: messages.signal }));
  return new Map(
    all.map((one) => [one.name, open.includes(one) ? one.sequences.intersection(one.found) : one.sequences]),
  );
}

function candidatesOf(
  { config }: ArchivedConsumer,
  before: ArchivedConsumer | undefined,
  { returning, hasSameSequences }: ReturningMessages,
): Candidates {
  const none = { sequences: new SequenceRanges() };
  // A watcher follows what is new, and its client creates it again where it was.
  if (!config.durable_name && config.ack_policy === "none") return none;
  if (before?.state) {
    const { delivered, pending } = before.state;
    const waiting = SequenceRanges.from(Array.from(pending.stream, (sequence) => [sequence, sequence] as const));
    return { sequences: returning.above(delivered.stream).union(returning.intersection(waiting)) };
  }
  switch (config.deliver_policy ?? "all") {
    case "all":
      return { sequences: returning };
    case "by_start_sequence":
      return hasSameSequences ? { sequences: returning.above(Number(config.opt_start_seq ?? 1) - 1) } : none;
    case "by_start_time":
      return { sequences: returning, since: parseRfc3339(String(config.opt_start_time)) ?? 0n };
    default:
      return none;
  }
}
