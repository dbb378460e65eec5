import { sequenceDifference } from "../formats/sequence-difference.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import type { StreamComparison } from "../maintenance/overview/restore-drill-report.ts";
import { compareConsumers } from "./compare-consumers.ts";
import type { StreamContent } from "./stream-content.ts";

export interface Expectation {
  /** Sequences that were acknowledged after the first reading. They must exist too. */
  readonly added: readonly number[];
  /** The stream was restored from a backup. Its consumers may then resume at their acknowledgement floor. */
  readonly restored: boolean;
}

/** Compares a stream's messages and consumers with what they were. Pure. */
export function compareContent(before: StreamContent, after: StreamContent, expected: Expectation): StreamComparison {
  const notes: string[] = [];
  const differences = [
    ...messageDifferences(before, after, new Set(expected.added)),
    ...compareConsumers(before.consumers, after, { restored: expected.restored, notes }),
  ];
  for (const field of ["num_replicas", "retention", "storage"] as const) {
    const [was, is] = [before.info.config[field], after.info.config[field]];
    if (was !== is) differences.push(`its configuration has ${field} ${String(is)} instead of ${String(was)}`);
  }
  return { stream: before.name, messages: after.messages.size, consumers: after.consumers.length, differences, notes };
}

function messageDifferences(
  before: StreamContent,
  after: StreamContent,
  added: ReadonlySet<number>,
): readonly string[] {
  const missing = [...before.messages.keys(), ...added].filter((sequence) => !after.messages.has(sequence));
  const extra = [...after.messages.keys()].filter((sequence) => !before.messages.has(sequence) && !added.has(sequence));
  const changed = [...before.messages].filter(([sequence, { time, hash }]) => {
    const is = after.messages.get(sequence);
    return is !== undefined && (is.time !== time || is.hash !== hash);
  });
  return [
    ...sequenceDifference(rangesOf(missing), "missing"),
    ...sequenceDifference(rangesOf(extra), "unexpected"),
    ...sequenceDifference(rangesOf(changed.map(([sequence]) => sequence)), "changed"),
  ];
}

function rangesOf(sequences: readonly number[]): SequenceRanges {
  return SequenceRanges.from([...sequences].sort((a, b) => a - b).map((one) => [one, one]));
}
