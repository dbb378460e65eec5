import { Flag } from "../../hints/flag.ts";
import { nameList } from "../../text/text.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { Blocker, PlanStep } from "./cluster-plan.ts";
import { coverageOf } from "./coverage.ts";
import { condition, makeStep, oneMetaLeader, verifications, waitStep } from "./make-step.ts";
import { askOperatorStep, salvageStep } from "./simple-steps.ts";
import { survivorBlocker } from "./survivors.ts";
import type { View } from "./view.ts";

/**
 * Enough peers answer, but none leads: wait for two elections, then step the leader down, and only then form a new
 * group.
 */
export function planLeaderless(view: View, stream: StreamHealth): readonly PlanStep[] {
  const { thresholds, now } = view.request;
  const { key, remembered } = stream;
  const target = { account: stream.account, stream: stream.name };
  const since = remembered?.leaderlessSince ?? now;
  const stepDownAt = remembered?.stepDownAt ?? null;
  const deadline = Date.parse(stepDownAt ?? since) + thresholds.electionMs;
  const isPeerStarting = stream.alive.some((name) => view.servers.get(name)?.kind === "starting");
  if (isPeerStarting || Date.parse(now) < deadline) {
    return [
      waitStep({
        id: `leader:${key}`,
        target,
        why: `${key} has had no leader since ${since}, although a quorum of peers is online`,
        verify: verifications.leaderStable,
        waiting: true,
        until: isPeerStarting ? null : new Date(deadline).toISOString(),
      }),
    ];
  }
  if (stepDownAt === null) {
    return [
      makeStep({
        kind: "step-down",
        id: key,
        target,
        why: `${key} has had no leader since ${since} (more than two election timeouts)`,
        risk: "no additional downtime (the stream already rejects publishes)",
        precondition: [oneMetaLeader],
        verify: verifications.leaderStable,
        undo: "not required",
      }),
    ];
  }
  // Relight scales down a leaderless stream only up to 2.14 (`scaleDownNeedsOfflineFlag`). It also does not do so here
  // if a peer is dead, because the server might keep that peer as the only replica.
  if (!view.rules.scaleDownNeedsOfflineFlag || stream.dead.length > 0) {
    return [
      askOperatorStep(
        `leaderless:${key}`,
        `${key} has had no leader since ${since}, even after a step-down`,
        `Check the network between ${nameList(stream.alive)}, and inspect their logs. ` +
          "A rolling restart usually fixes the election.",
        { target },
      ),
    ];
  }
  return planNewRaftGroup(view, stream, since);
}

/** The last resort. Scaling down to 1 replica discards the others, so the messages must be saved first. */
function planNewRaftGroup(view: View, stream: StreamHealth, since: string): readonly PlanStep[] {
  const { key } = stream;
  const target = { account: stream.account, stream: stream.name };
  const steps: PlanStep[] = [];
  const highestSeq = stream.replicas[0]?.state.lastSeq ?? 0;
  const coverage = coverageOf(view, stream.account, stream.name);
  const isBackedUp = coverage.backup !== null && stream.replicas.length > 0 && coverage.backup.lastSeq >= highestSeq;
  if (!isBackedUp && stream.settings?.allowDirect) steps.push(salvageStep(view, stream));
  const blockers: Blocker[] = [];
  if (!isBackedUp && !stream.settings?.allowDirect && !coverage.released) {
    blockers.push({
      code: "no-copy",
      text: `${key} cannot be read without a leader, and no backup reaches sequence ${highestSeq}`,
      hint: `Specify a more recent backup, or pass ${Flag.allowLoss} ACCOUNT/STREAM to accept the data loss.`,
    });
  }
  const survivorProblem = survivorBlocker(view, stream);
  if (survivorProblem !== null) blockers.push(survivorProblem);
  const scaleDown = makeStep({
    kind: "scale-down",
    id: key,
    target,
    why:
      `${key} has had no leader since ${since}, even after a step-down. ` +
      "Scaling down to 1 replica will create a new Raft group",
    risk: "nats-server chooses which replica to keep, and messages that exist only on the other replicas will be lost",
    precondition: [oneMetaLeader, condition("survivor-has-data", `all replicas are at sequence ${highestSeq}`)],
    after: steps.map(({ id }) => id),
    verify: verifications.survivorLeads,
    undo: `scale the stream back up to ${stream.wanted} replicas`,
    arguments: { replicas: 1, lastSeq: highestSeq },
    blockers,
  });
  return [...steps, scaleDown];
}
