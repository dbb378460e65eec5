import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { Blocker, PlanStep } from "./cluster-plan.ts";
import { makeStep, verifications } from "./make-step.ts";
import type { View } from "./view.ts";

/** Reads what can still be read of a stream without a leader, before a step that may lose it. */
export function salvageStep(view: View, stream: StreamHealth): PlanStep {
  return makeStep({
    kind: "salvage",
    id: stream.key,
    target: { account: stream.account, stream: stream.name },
    why: `${stream.key} has no leader, but a living replica can still be read by direct get`,
    risk: view.rules.batchDirectGet
      ? "none"
      : "none, but it reads one message per request, which takes long for large streams",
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
  return makeStep({ kind: "wait", id, why, verify: verifications.oneMetaLeader, safe: true, waiting: true, blockers });
}

/** A person has to decide or repair something, because Relight has no safe way to do it. */
export function ask(
  id: string,
  why: string,
  hint: string,
  {
    target = {},
    evidence = [],
  }: {
    readonly target?: Partial<PlanStep["target"]> | undefined;
    readonly evidence?: readonly string[] | undefined;
  } = {},
): PlanStep {
  return makeStep({
    kind: "ask",
    id,
    target,
    by: "operator",
    why,
    verify: verifications.person,
    blockers: [{ code: "person", text: why, cure: hint }],
    evidence,
  });
}
