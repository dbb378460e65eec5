import { endingAt, readFromSequence } from "../backup/repository/read-messages.ts";
import { isRelightError } from "../errors.ts";
import { compareOutlines, type Outline } from "../formats/compare-outlines.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import type { ConsumerInfo, StreamInfo } from "../jetstream/api-types.ts";
import { pairConsumers } from "../jetstream/compare-settings.ts";
import type { Session } from "../jetstream/session.ts";
import type { StreamComparison } from "../maintenance/overview/restore-drill-report.ts";
import { countText } from "../text/text.ts";
import { messageOutliner, type Outliner } from "./outliner.ts";

/** What a server has of a stream. */
export interface StreamContent {
  readonly name: string;
  readonly info: StreamInfo;
  readonly outline: Outline;
  readonly consumers: readonly ConsumerInfo[];
  /** Consumers that do not answer. */
  readonly silentConsumers: readonly string[];
}

/** Reads a whole stream, or up to a sequence. Throws what reading throws, such as STREAM_NOT_FOUND and SNAPSHOT_STALLED. */
export async function readContent(
  session: Session,
  name: string,
  signal: AbortSignal,
  { messages, finish }: Outliner = messageOutliner(),
  upTo = Number.POSITIVE_INFINITY,
): Promise<StreamContent> {
  const info = await session.api.streamInfo(name);
  const { consumers, missing } = await session.api.consumers(name);
  await readFromSequence(session, endingAt(info, upTo), 0, { sink: { messages, room: async () => {} }, signal });
  return { name, info, outline: finish(), consumers, silentConsumers: missing };
}

export const notCompared = (stream: string, why: string): StreamComparison => {
  return { stream, messages: 0, consumers: 0, differences: [why], notes: [] };
};

/** A stream that cannot be read is a result of a drill, and not an error. Throws CANCELLED again. */
export function unreadable(stream: string, error: unknown): StreamComparison {
  if (!isRelightError(error) || error.code === "CANCELLED") throw error;
  return notCompared(stream, `it cannot be read: ${error.message}`);
}

interface Expectation {
  /** Sequences that were acknowledged after the first reading. They must exist too. */
  readonly added: readonly number[];
  /** The stream was restored from a backup. Its consumers may then resume at their acknowledgement floor. */
  readonly restored: boolean;
}

/** Compares a stream's messages and consumers with what they were. Pure. */
export function compareContent(before: StreamContent, after: StreamContent, expected: Expectation): StreamComparison {
  const notes: string[] = [];
  const added = SequenceRanges.from([...new Set(expected.added)].sort((a, b) => a - b).map((one) => [one, one]));
  const differences = [
    ...compareOutlines({ ...before.outline, sequences: before.outline.sequences.union(added) }, after.outline),
    ...comparePositions(before.consumers, after, { restored: expected.restored, notes }),
  ];
  for (const field of ["num_replicas", "retention", "storage"] as const) {
    const [was, is] = [before.info.config[field], after.info.config[field]];
    if (was !== is) differences.push(`its configuration has ${field} ${String(is)} instead of ${String(was)}`);
  }
  const messages = after.outline.sequences.count;
  return { stream: before.name, messages, consumers: after.consumers.length, differences, notes };
}

const positions: Readonly<Record<string, (consumer: ConsumerInfo) => number>> = {
  "delivered up to": ({ delivered }) => delivered.stream_seq,
  "acknowledged up to": ({ ack_floor }) => ack_floor.stream_seq,
  unacknowledged: ({ num_ack_pending }) => num_ack_pending,
};

/**
 * Compares consumers with their earlier state. A cluster's snapshot has no list of unacknowledged messages, so with
 * `restored` a consumer may resume at its acknowledgement floor. That is added to `notes`.
 */
export function comparePositions(
  before: readonly ConsumerInfo[],
  { consumers, silentConsumers }: Pick<StreamContent, "consumers" | "silentConsumers">,
  { restored, notes }: { readonly restored: boolean; readonly notes: string[] },
): readonly string[] {
  const differences = pairConsumers(before, consumers).flatMap(([name, was, is]) => {
    if (!was) return [`consumer ${name} was not there before`];
    if (!is) return silentConsumers.includes(name) ? [] : [`consumer ${name} is missing`];
    const changes = Object.entries(positions).flatMap(([what, of]) =>
      of(was) === of(is) ? [] : [`${what} ${of(is)} instead of ${of(was)}`],
    );
    if (changes.length === 0) return [];
    const floor = was.ack_floor.stream_seq;
    const isAtFloor = is.delivered.stream_seq === floor && is.ack_floor.stream_seq === floor && !is.num_ack_pending;
    if (!restored || !isAtFloor) return [`consumer ${name}: ${changes.join(", ")}`];
    const again = countText(was.num_ack_pending, "message");
    notes.push(`consumer ${name} resumes at its acknowledgement floor: ${again} delivered again`);
    return [];
  });
  return [...silentConsumers.map((name) => `consumer ${name} does not answer`), ...differences];
}
