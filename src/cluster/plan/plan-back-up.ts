import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { coverageOf } from "./coverage.ts";
import { makeStep, verifications } from "./make-step.ts";
import { isLeftToRepository } from "./saved-account.ts";
import type { View } from "./view.ts";

/** Backs up a stream before a step that it may not survive. Null: it has a fresh backup, or none can be made. */
export function backUpStep(view: View, stream: StreamHealth, why: string): PlanStep | null {
  if (isLeftToRepository(view, stream.account)) return null;
  const { thresholds, now } = view.request;
  const { backup } = coverageOf(view, stream.account, stream.name);
  const lastSeq = stream.state?.lastSeq ?? stream.replicas[0]?.state.lastSeq ?? null;
  const young = backup !== null && Date.parse(now) - Date.parse(backup.takenAt) <= thresholds.freshBackupMs;
  if (young && lastSeq !== null && backup.lastSeq >= lastSeq) return null;
  // Before 2.15 a stream in memory gives no snapshot, but its messages can be read one by one.
  return makeStep({
    kind: "back-up-first",
    id: stream.key,
    target: { account: stream.account, stream: stream.name },
    why: `${stream.key}: ${why}`,
    risk:
      stream.settings?.storage === "memory" && !view.rules.memorySnapshots ? "it is read message by message" : "none",
    verify: verifications.backupProven,
    safe: true,
    arguments: { lastSeq },
  });
}
