import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { RetentionPlan, StreamDecision } from "../../repository/retention/plan-retention.ts";
import { type ForgetPolicy, StreamPolicies } from "../../repository/retention/policy.ts";

/** What `forget` does with the backups of one stream. */
export interface StreamSummary {
  readonly account: string;
  readonly stream: string;
  readonly kept: number;
  readonly removed: number;
  /** How many backups each reason keeps. A backup can have several reasons. */
  readonly reasons: Readonly<Record<string, number>>;
  /** For each reason that keeps backups which no rule selects: the id of the oldest such snapshot. */
  readonly beyondPolicy: ReadonlyMap<string, string>;
}

const ruleReasons = new Set(["last", "hourly", "daily", "weekly", "monthly", "yearly", "within", "not named"]);

/** Summarizes the streams with backups that the policy applies to. Pure. */
export function summarizeStreams(plan: RetentionPlan, policy: ForgetPolicy): readonly StreamSummary[] {
  const policies = new StreamPolicies(policy);
  return plan.streams
    .filter((decision) => decision.kept.count + decision.removed.count > 0 && policies.appliesTo(decision))
    .map((decision) => summarize(decision, plan));
}

function summarize({ account, stream, kept, removed, reasons }: StreamDecision, plan: RetentionPlan): StreamSummary {
  // Without the stream's name, streams with the same outcome can be grouped.
  const named = [...reasons].map(([reason, positions]) => ({
    reason: reason === `before a loss of ${stream}` ? "before a loss" : reason,
    positions,
  }));
  const selected = named
    .filter(({ reason }) => ruleReasons.has(reason))
    .reduce((all, { positions }) => all.union(positions), new SequenceRanges());
  const beyondPolicy = new Map<string, string>();
  for (const { reason, positions } of named) {
    const [oldestRange] = positions.difference(selected);
    const snapshot = oldestRange && plan.snapshots[oldestRange[0] - 1]?.snapshot;
    if (snapshot) beyondPolicy.set(reason, snapshot.id);
  }
  const counts = Object.fromEntries(named.map(({ reason, positions }) => [reason, positions.count]));
  return { account, stream, kept: kept.count, removed: removed.count, reasons: counts, beyondPolicy };
}
