import type { ArchiveFacts, ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { isCopy } from "../../jetstream/copies/is-copy.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import type { BackupDescription } from "../../source/backup-source.ts";
import { countText, groupDigits } from "../../text/text.ts";
import { restartsOnElection } from "./consumer-positions.ts";
import type { CodedRemark } from "./remarks.ts";

/** Upper bounds for the restored messages that a consumer receives although it may have had them before. */
export interface PlannedRedeliveries {
  readonly consumer: string;
  /** The bound for all duplicates. It includes the backlog, which the consumer may have processed after the backup. */
  readonly atMost: number;
  /** The part of `atMost` that was delivered before the backup read the consumer. Null: the backup does not say. */
  readonly deliveredBeforeBackup: number | null;
  /** The total is unknown: `atMost` covers only restored messages, and the stream copies others from its origins again. */
  readonly isUnbounded?: true | undefined;
}

export interface RedeliveryInput {
  readonly facts: Pick<ArchiveFacts, "consumers" | "messages" | "lastSequence">;
  /** The sequences of the restored messages, if they are known. */
  readonly sequences: SequenceRanges | undefined;
  readonly lastDelivered: BackupDescription["lastDelivered"];
  /** The consumers may be created by request, which can set no more than a start. */
  readonly startsAtFloors: boolean;
  /** As it is restored. */
  readonly stream: StreamConfig;
  readonly version: ServerVersion;
}

const maxListedConsumers = 10;

/** Filters are ignored, so the bounds of a filtered consumer can be far too high. Pure. */
export function planRedeliveries(input: RedeliveryInput): PlannedRedeliveries[] {
  const { facts, sequences, lastDelivered } = input;
  // A restored copy gets the messages after its backup from its origins again. No backup says how many those are.
  const unbounded = isCopy(input.stream) && ({ isUnbounded: true } as const);
  const countBetween = (after: number, last: number): number => {
    const count = sequences ? sequences.countUpTo(last) - sequences.countUpTo(after) : last - after;
    return Math.max(0, Math.min(count, facts.messages));
  };
  return facts.consumers.map((consumer) => {
    const { position, pending } = restoredStart(consumer, input);
    const atMost = Math.min(facts.messages, pending + countBetween(position, facts.lastSequence));
    const reported = lastDelivered?.get(consumer.name)?.stream_seq;
    if (reported === undefined) return { consumer: consumer.name, atMost, deliveredBeforeBackup: null, ...unbounded };
    const delivered = Math.max(reported, consumer.state?.delivered.stream_seq ?? 0);
    const deliveredBeforeBackup = Math.min(atMost, pending + countBetween(position, delivered));
    return { consumer: consumer.name, atMost, deliveredBeforeBackup, ...unbounded };
  });
}

/** The restored consumer receives `pending` messages up to `position`, and all messages after it. */
function restoredStart(
  { state, config }: ConsumerFacts,
  { startsAtFloors, stream, version }: RedeliveryInput,
): { readonly position: number; readonly pending: number } {
  // A consumer in memory can start over by its deliver policy.
  if (state === undefined || config.mem_storage === true) return { position: 0, pending: 0 };
  if (restartsOnElection(config, stream, version)) return { position: 0, pending: 0 };
  if (startsAtFloors) return { position: state.ack_floor.stream_seq, pending: 0 };
  return { position: state.delivered.stream_seq, pending: state.pending };
}

/** One remark for each consumer that may receive duplicates, highest bound first. Pure. */
export function redeliveryRemarks(redeliveries: readonly PlannedRedeliveries[] = []): CodedRemark[] {
  const copied = "consumers may receive duplicates of all messages that the stream copies from its origins again";
  const isUnbounded = redeliveries.some((bound) => bound.isUnbounded);
  return [
    ...boundRemarks(redeliveries),
    ...(isUnbounded ? [{ code: "redeliveries", text: copied, detail: copied } as const] : []),
  ];
}

function boundRemarks(redeliveries: readonly PlannedRedeliveries[]): CodedRemark[] {
  const affected = redeliveries.filter(({ atMost }) => atMost > 0).sort((a, b) => b.atMost - a.atMost);
  const listed = affected
    .slice(0, maxListedConsumers)
    .map(({ consumer, atMost, deliveredBeforeBackup }): CodedRemark => {
      const bound = `consumer "${consumer}" may receive up to ${countText(atMost, "duplicate")}`;
      const isBoundOnly = deliveredBeforeBackup === null || deliveredBeforeBackup === atMost;
      const text = isBoundOnly
        ? bound
        : `${bound} (${deliveredBeforeBackup === 0 ? "none" : groupDigits(deliveredBeforeBackup)} of these messages had been delivered at the time of the backup)`;
      return { code: "redeliveries", text, detail: `up to ${groupDigits(atMost)} for consumer "${consumer}"` };
    });
  const unlisted = affected.slice(maxListedConsumers);
  const [highest] = unlisted;
  if (highest === undefined) return listed;
  const text = `${countText(unlisted.length, "more consumer")} may receive up to ${countText(highest.atMost, "duplicate")} each`;
  return [...listed, { code: "redeliveries", text, detail: text }];
}

/** The same as lines. Pure. */
export const redeliveryLines = (redeliveries?: readonly PlannedRedeliveries[]): string[] =>
  redeliveryRemarks(redeliveries).map(({ text }) => text);
