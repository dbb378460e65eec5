/** Builds the two steps that replace a lost stream with its backup. `plan-losses.ts` decides when they run. */
import { isBucketName } from "../../archive/read/bucket-content.ts";
import { countText } from "../../text/text.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { Blocker, PlanStep } from "./cluster-plan.ts";
import { type Coverage, givenUp } from "./coverage.ts";
import { isDamagedMirror } from "./damaged-mirrors.ts";
import type { LostStream } from "./find-lost-streams.ts";
import { condition, makeStep, oneMetaLeader, verifications } from "./make-step.ts";
import { mergeText } from "./merged-in-place.ts";
import type { UsableBackup } from "./plan-request.ts";
import type { View } from "./view.ts";

/** A lost stream that has a backup. */
export interface RestorableLoss {
  readonly loss: LostStream;
  readonly coverage: Coverage;
  readonly backup: UsableBackup;
  /** The backup will be merged into the live stream, which is not deleted first. */
  readonly isMerged: boolean;
  /** The stream with the placement that the restore will use; null: it no longer exists. */
  readonly placed: StreamHealth | null;
  readonly blockers: readonly Blocker[];
}

export function deleteStubStep(
  { loss, coverage, backup, placed, blockers }: RestorableLoss,
  after: readonly string[],
): PlanStep {
  const { account, name, key, cutOff: interruptedRestore, isNameReused } = loss;
  const isDamaged = isDamagedMirror(loss.health);
  const isRecreatedMirror = isNameReused && placed?.settings?.mirror;
  const expectedContent = interruptedRestore
    ? `all messages in ${key} are also in the backup`
    : `${key} is offline or empty`;
  return makeStep({
    kind: "delete-stub",
    id: key,
    target: { account, stream: name },
    why: `${loss.why}. The leftover stream must be deleted before the restore`,
    risk: isDamaged
      ? "irreversible: no safety backup can be taken, so messages that exist only in the corrupt mirror will be lost"
      : "irreversible: a server that rejoins with the old disk will delete its copy of the stream",
    precondition: [oneMetaLeader, condition("stub-empty", expectedContent), condition("r1-covered", coverage.text)],
    after,
    verify: verifications.streamGone,
    blockers,
    safe: coverage.fresh && !isDamaged,
    evidence: [coverage.text],
    // Messages that arrived after the loss are merged into the restore ("follow"), or stay in a safety backup ("keep").
    arguments: { newer: isRecreatedMirror ? "keep" : "follow", lastSeq: interruptedRestore ? backup.lastSeq : null },
    givesUp: [givenUp(account, name, coverage)],
  });
}

const methodTexts = {
  create: { risk: "messages published after the backup will not be restored", undo: "delete the restored stream" },
  mergeKeys: {
    risk: "old values will be restored as new revisions. Writes between the backup and the data loss are unrecoverable",
    undo: "delete the restored keys",
  },
  mergeMessages: {
    risk:
      "publishes will fail during the merge, and newer messages may be renumbered. Messages published between the " +
      "backup and the data loss are unrecoverable",
    undo: "restore the safety backup",
  },
};

/** Measured on 2.10: this lasts for at least two minutes after the removal, and until each server restarts. */
const storageLimitRisk =
  ". The restore may exceed the account's storage limit. On this nats-server version, a removed server's data " +
  "counts toward the limit until all servers are restarted";

function restoreMethod({ loss, isMerged }: RestorableLoss): keyof typeof methodTexts {
  if (!isMerged) return "create";
  return isBucketName(loss.name) ? "mergeKeys" : "mergeMessages";
}

/** The replica counts of a restore and of the scale-up after it. Null if the stream needs no scale-up. */
export function planReplicas(
  view: View,
  restorable: RestorableLoss,
): { readonly initial: number; readonly wanted: number } | null {
  // A live bucket keeps its replicas.
  if (restoreMethod(restorable) === "mergeKeys") return null;
  // An interrupted restore leaves one replica, so the recorded count takes precedence.
  const entry = view.memory.get(restorable.loss.key);
  const wanted = entry?.scaledFrom ?? restorable.placed?.wanted ?? entry?.replicas ?? 1;
  const initial = replicasKeptByMerge(restorable) ?? 1;
  return wanted > initial ? { initial, wanted } : null;
}

/**
 * A merge adds the replicas by itself while publishers are blocked, if all their servers are running. That is better
 * than a later scale-up, during which the open stream drops plain publishes.
 */
function replicasKeptByMerge({ isMerged, loss: { health } }: RestorableLoss): number | undefined {
  const hasAllReplicas = health?.kind === "whole" || health?.kind === "behind";
  return isMerged && hasAllReplicas ? health.settings?.replicas : undefined;
}

export function restoreStreamStep(view: View, restorable: RestorableLoss, after: readonly string[]): PlanStep {
  const { loss, coverage, backup, isMerged, blockers } = restorable;
  const { account, name, key } = loss;
  const replicas = planReplicas(view, restorable)?.initial ?? null;
  const { risk, undo } = methodTexts[restoreMethod(restorable)];
  return makeStep({
    kind: "restore",
    id: key,
    target: { account, stream: name },
    why: restoreReason(view, loss, replicas),
    risk: risk + reappearingMessagesRisk(coverage) + (view.rules.chargesForDeadPeers ? storageLimitRisk : ""),
    precondition: [oneMetaLeader, condition("candidates", "a running server can host the stream")],
    after,
    verify: verifications.contentEqual,
    undo,
    blockers,
    safe: coverage.fresh,
    evidence: [...backupEvidence(restorable), ...mirrorEvidence(view, restorable), ...redeliveryEvidence(restorable)],
    arguments: {
      backup: backup.path,
      created: backup.created,
      takenAt: backup.takenAt,
      lastSeq: backup.lastSeq,
      replicas,
      newer: isMerged ? "follow" : null,
    },
    givesUp: isMerged ? [givenUp(account, name, coverage)] : [],
  });
}

function restoreReason({ request }: View, { why }: LostStream, replicas: number | null): string {
  const { cluster, dropPlacement } = request.words;
  const clauses = [why];
  if (dropPlacement) clauses.push("The stream's placement will be dropped");
  if (cluster !== undefined) clauses.push(`The stream will be restored in cluster ${cluster}`);
  if (replicas === 1)
    clauses.push("The restore will start with 1 replica, because large multi-replica restores are known to fail");
  return clauses.join(". ");
}

/** Acknowledgements in a work queue, purges and limits remove messages but do not change the last sequence. */
function reappearingMessagesRisk({ backup, baseline }: Coverage): string {
  if (backup === null || baseline === null || backup.messages <= baseline.messages) return "";
  // A continuous backup is usually newer than the last probe, so it has more messages anyway.
  if (backup.lastSeq > baseline.lastSeq) return "";
  return (
    ". Messages acknowledged, purged or deleted after the backup will reappear (backup: " +
    `${countText(backup.messages, "message")}, stream: ${baseline.messages})`
  );
}

function backupEvidence({ loss, coverage, backup, isMerged }: RestorableLoss): readonly string[] {
  if (!isMerged) return [coverage.text];
  // Without a baseline, the coverage text calls everything after the backup lost, but a merge keeps it.
  if (coverage.baseline === null) return [mergeText(loss, backup)];
  return [coverage.text, mergeText(loss, backup)];
}

/** Mirrors that extend beyond the backup. A restore never takes messages from another account. */
function mirrorEvidence(view: View, { loss, backup }: RestorableLoss): readonly string[] {
  return (view.copies.get(loss.key) ?? []).flatMap(({ account, key, settings, state }) => {
    if (account !== loss.account || !settings?.mirror) return [];
    if (state === null || state.messages === 0 || state.lastSeq <= backup.lastSeq) return [];
    return `messages missing from the backup will be copied from mirror ${key} (last sequence: ${state.lastSeq})`;
  });
}

/** Consumers that advanced after the backup, and that the restore will rewind. */
function redeliveryEvidence({ loss, coverage }: RestorableLoss): readonly string[] {
  return coverage.consumersBehind.flatMap(({ name, ackFloor, inBackup }) => {
    // A merge does not move a consumer that was ahead of the stream.
    if (inBackup === null || loss.wentBack?.consumers?.includes(name)) return [];
    return (
      `consumer ${loss.key} > ${name} will redeliver messages, because its ack floor will roll back from ${ackFloor} ` +
      `to ${inBackup}`
    );
  });
}
