import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamComparison } from "../../maintenance/overview/restore-drill-report.ts";
import { toComparedConsumer } from "../../restore/send/compare/compare-consumers.ts";
import { compareStream } from "../../restore/send/compare/compare-stream.ts";
import { judgeDeviations } from "../../restore/send/compare/deviation.ts";
import type { StreamContent } from "../read-stream.ts";

/** What has happened to a stream between its two readings. */
export interface Meanwhile {
  /** Sequences that were acknowledged after the first reading. They must exist too. */
  readonly added: readonly number[];
  /** The stream was restored from a backup. */
  readonly restored: boolean;
}

/** Compares a stream after the recovery with what it was before the loss. Pure. */
export function compareRecovered(before: StreamContent, after: StreamContent, meanwhile: Meanwhile): StreamComparison {
  const added = SequenceRanges.from([...new Set(meanwhile.added)].sort((a, b) => a - b).map((one) => [one, one]));
  const deviations = compareStream(
    {
      outline: { ...before.outline, sequences: before.outline.sequences.union(added) },
      config: { values: before.info.config, only: ["num_replicas", "retention", "storage"] },
      consumers: before.consumers.map(toComparedConsumer),
    },
    { ...after, consumers: after.consumers.map(toComparedConsumer) },
  );
  // A cluster's snapshot has no list of unacknowledged messages.
  const judged = judgeDeviations(deviations, meanwhile.restored ? { "consumer-at-floor": "note" } : {});
  return { stream: before.name, messages: after.outline.sequences.count, consumers: after.consumers.length, ...judged };
}
