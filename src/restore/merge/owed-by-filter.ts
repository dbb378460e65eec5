import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import { messagesOf } from "../../formats/message-batches.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { SubjectPattern } from "../../formats/subjects/subject-pattern.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import { subjectsOf } from "../../jetstream/consumer-filters.ts";
import { type History, readOnly } from "../../source/merge/history.ts";
import { drain } from "../../source/read-edited.ts";

/**
 * For each consumer of an interest stream that has a filter: how many of the messages that are gone it had not got yet
 * at the backup. Throws what reading the backup throws.
 */
export async function owedByFilter(
  older: History,
  gone: SequenceRanges,
  { retention }: StreamConfig,
  before: readonly ConsumerFacts[],
  after: readonly ConsumerInfo[],
): Promise<ReadonlyMap<string, number>> {
  const readers = (retention === "interest" ? after : []).flatMap(({ name, config }) => {
    const { state, config: earlier } = before.find((one) => one.name === name) ?? {};
    const filters = subjectsOf(config);
    if (!state || !earlier || filters.includes(">") || filters.join() !== subjectsOf(earlier).join()) return [];
    return { name, delivered: state.delivered.stream_seq, filters: filters.map((text) => new SubjectPattern(text)) };
  });
  const owed = new Map<string, number>();
  const count = (batch: EntryBatch): void => {
    for (const { subject, sequence } of messagesOf(batch)) {
      for (const { name, delivered, filters } of readers) {
        if (sequence > delivered && filters.some((one) => one.covers(subject)))
          owed.set(name, (owed.get(name) ?? 0) + 1);
      }
    }
  };
  if (readers.length > 0) await drain(readOnly(older.source, gone, count, {}));
  return owed;
}
