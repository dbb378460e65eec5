import { type ConsumerTolerances, compareConsumers } from "./compare-consumers.ts";
import { type Difference, describeDifferences } from "./difference.ts";
import type { MessageTable } from "./message-table.ts";
import type { StreamContents } from "./read-stream.ts";
import { configDifferences } from "./same-config.ts";

/** Expected differences between streams. Only those that are named here are tolerated. */
export interface Tolerances extends ConsumerTolerances {
  /** Fields of the stream's configuration that may differ, such as "num_replicas", "first_seq" or "placement". */
  readonly streamConfig?: readonly string[];
  /** Fields of `comparedState` that may differ. */
  readonly streamState?: readonly string[];
  /** Do not compare consumers (a restore without them). */
  readonly noConsumers?: boolean;
  /** Messages that may be missing, for example because they have expired. */
  readonly missingMessages?: (sequence: number) => boolean;
  /** Do not compare the messages' times, because they were published again. */
  readonly messageTimes?: boolean;
  /** Also compare the creation time, which v2 archives and clusters lose. Default: off. */
  readonly created?: boolean;
  /** Stop after this many message differences. Default: 1000. */
  readonly most?: number;
}

/**
 * The fields of a stream's state that must be equal. Stores count `bytes` in different ways, and `consumer_count` is
 * covered by the comparison of the consumers.
 */
export const comparedState = [
  "messages",
  "first_seq",
  "last_seq",
  "first_ts",
  "last_ts",
  "num_deleted",
  "num_subjects",
] as const;

const isUnused = ({ info: { state } }: StreamContents): boolean => state.last_seq === 0 && state.first_seq <= 1;

/**
 * Returns all differences between a stream and its earlier state: configuration, state, every message (sequence, time,
 * subject, headers, payload) and every consumer (configuration, delivered, acknowledgement floor, pending). Empty if
 * they are equal.
 *
 * The stream's name is part of its configuration. Tolerate "name" after a restore under another name.
 */
export function compareStreams(before: StreamContents, after: StreamContents, tolerate: Tolerances = {}): Difference[] {
  const differences: Difference[] = [];
  for (const difference of configDifferences(before.info.config, after.info.config)) {
    if (tolerate.streamConfig?.includes(difference.field)) continue;
    differences.push({ kind: "stream-config", ...difference });
  }
  if (tolerate.created && before.info.created !== after.info.created) {
    const values = { before: before.info.created, after: after.info.created };
    differences.push({ kind: "stream-state", field: "created", ...values });
  }
  for (const field of comparedState) {
    // Servers omit zero values.
    const was = before.info.state[field] ?? 0;
    const is = after.info.state[field] ?? 0;
    if (was === is || tolerate.streamState?.includes(field)) continue;
    // For a stream without messages, servers report the year 1 or 1970. Both mean nothing.
    if (field === "first_ts" && before.info.state.messages === 0 && after.info.state.messages === 0) continue;
    // A stream that never had a message begins at 0, or after a purge at 1. Its next message gets 1 either way.
    if (field === "first_seq" && [before, after].every(isUnused)) continue;
    differences.push({ kind: "stream-state", field, before: was, after: is });
  }
  differences.push(...compareMessages(before.messages, after.messages, tolerate));
  if (!tolerate.noConsumers) differences.push(...compareConsumers(before.consumers, after.consumers, tolerate));
  return differences;
}

/** Throws an error with the first differences, if there are any. */
export function assertSameStream(before: StreamContents, after: StreamContents, tolerate: Tolerances = {}): void {
  const differences = compareStreams(before, after, tolerate);
  if (differences.length === 0) return;
  throw new Error(`${before.name} is not what it was (${differences.length}):\n${describeDifferences(differences)}`);
}

/** Compares both tables in the order of the sequences. */
function compareMessages(before: MessageTable, after: MessageTable, tolerate: Tolerances): Difference[] {
  const differences: Difference[] = [];
  const most = tolerate.most ?? 1_000;
  let i = 0;
  let j = 0;
  while ((i < before.length || j < after.length) && differences.length < most) {
    const was = i < before.length ? before.sequenceAt(i) : Number.POSITIVE_INFINITY;
    const is = j < after.length ? after.sequenceAt(j) : Number.POSITIVE_INFINITY;
    if (was < is) {
      if (!tolerate.missingMessages?.(was)) differences.push({ kind: "message-missing", before: before.at(i) });
      i++;
    } else if (is < was) {
      differences.push({ kind: "message-extra", after: after.at(j) });
      j++;
    } else {
      if (!before.sameAt(i, after, j)) differences.push(...compareMessage(before, i, after, j, tolerate));
      i++;
      j++;
    }
  }
  return differences;
}

function compareMessage(
  before: MessageTable,
  i: number,
  after: MessageTable,
  j: number,
  tolerate: Tolerances,
): Difference[] {
  const pair = { before: before.at(i), after: after.at(j) };
  const { before: was, after: is } = pair;
  const differences: Difference[] = [];
  if (was.time !== is.time && !tolerate.messageTimes) differences.push({ kind: "message-time", ...pair });
  if (was.subject !== is.subject) differences.push({ kind: "message-subject", ...pair });
  if (was.headerSize !== is.headerSize || was.headerHash !== is.headerHash) {
    differences.push({ kind: "message-headers", ...pair });
  }
  if (was.payloadSize !== is.payloadSize || was.payloadHash !== is.payloadHash) {
    differences.push({ kind: "message-payload", ...pair });
  }
  return differences;
}
