import { shortNameList } from "../../text/text.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { Blocker, PlanStep } from "./cluster-plan.ts";
import { coverageOf } from "./coverage.ts";
import { isDamagedMirror } from "./damaged-mirrors.ts";
import { makeStep, type StepDraft, verifications, waitStep } from "./make-step.ts";
import { reliesOnExistingBackups } from "./saved-account.ts";
import type { View } from "./view.ts";

/** Reads what can still be read of a stream without a leader, before a step that may lose it. */
export function salvageStep(view: View, stream: StreamHealth): PlanStep {
  return makeStep({
    kind: "salvage",
    id: stream.key,
    target: { account: stream.account, stream: stream.name },
    why: `${stream.key} has no leader, but a surviving replica can still be read with direct get`,
    risk: view.rules.batchDirectGet ? "none" : "slow for large streams (one request per message)",
    verify: verifications.backupProven,
    safe: true,
    arguments: { lastSeq: stream.replicas[0]?.state.lastSeq ?? null },
  });
}

/** Relight must not act now: it looks again, or a person has to change something first. */
export function holdStep(
  id: string,
  blockers: readonly Blocker[],
  why = blockers.map(({ text }) => text).join("; "),
): PlanStep {
  return waitStep({ id, why, verify: verifications.oneMetaLeader, waiting: true, blockers });
}

/** A person has to decide or repair something, because Relight has no safe way to do it. */
export function askOperatorStep(
  id: StepDraft["id"],
  why: string,
  hint: string,
  more: Pick<StepDraft, "target" | "evidence"> = {},
): PlanStep {
  const blockers = [{ code: "person", text: why, hint }];
  return makeStep({ ...more, kind: "ask", id, by: "operator", why, verify: verifications.person, blockers });
}

/** "APP/FIVE has fewer replicas than configured": streams that work but lack a replica; null: there is none. */
export function fewerReplicas({ streams }: View): string | null {
  const keys = streams.filter(({ kind }) => kind === "short").map(({ key }) => key);
  if (keys.length === 0) return null;
  if (keys.length === 1) return `${keys[0]} has fewer replicas than configured`;
  return `${shortNameList(keys)} have fewer replicas than configured`;
}

/** The risk that a move has for a stream, to be added to other risks; empty: none. `wanted`: its number of replicas. */
export const replicaRisk = (wanted: number | null): string =>
  (wanted ?? 1) > 1 ? ". The stream will be degraded until the new replica catches up" : "";

/** Backs up a stream before a step that it may not survive. Null: it has a fresh backup, or none can be made. */
export function backUpStep(view: View, stream: StreamHealth, why: string): PlanStep | null {
  if (reliesOnExistingBackups(view, stream.account) || isDamagedMirror(stream)) return null;
  // No backup catches up with publishers that never pause, so one in each run has to do.
  if (view.backups.get(stream.name)?.some((candidate) => candidate.isOfThisRun && candidate.account === stream.account))
    return null;
  const { thresholds, now } = view.request;
  const { backup } = coverageOf(view, stream.account, stream.name);
  const lastSeq = stream.state?.lastSeq ?? stream.replicas[0]?.state.lastSeq ?? null;
  const isFresh = backup !== null && Date.parse(now) - Date.parse(backup.takenAt) <= thresholds.freshBackupMs;
  if (isFresh && lastSeq !== null && backup.lastSeq >= lastSeq) return null;
  // Before 2.15 a stream in memory gives no snapshot, but its messages can be read one by one.
  return makeStep({
    kind: "back-up-first",
    id: stream.key,
    target: { account: stream.account, stream: stream.name },
    why: `${stream.key} ${why}`,
    risk:
      stream.settings?.storage === "memory" && !view.rules.memorySnapshots
        ? "slow for large in-memory streams (messages are read individually)"
        : "none",
    verify: verifications.backupProven,
    safe: true,
    arguments: { lastSeq },
  });
}
