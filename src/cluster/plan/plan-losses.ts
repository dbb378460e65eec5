import { isBucketName } from "../../archive/read/bucket-content.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { originsFirst } from "../../jetstream/origins-first.ts";
import { countText } from "../../text/text.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { type PendingRestore, streamKey } from "../state/ledger.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { blockersOf, type Coverage, coverageOfLoss, givenUp, placedStream } from "./coverage.ts";
import { isDamagedMirror } from "./damaged-mirrors.ts";
import { discardStep } from "./discard-stream.ts";
import { findLostStreams, isDeletedByRelight, type LostStream, mayRestoreUnattended } from "./find-lost-streams.ts";
import { condition, makeStep, oneMetaLeader, verifications } from "./make-step.ts";
import { isMergedInPlace, mergeText } from "./merged-in-place.ts";
import type { MissingServers } from "./missing-servers.ts";
import type { UsableBackup } from "./plan-request.ts";
import { scaleUpStep } from "./plan-scale-ups.ts";
import { RestoreOrder, restoresUnattended } from "./restore-order.ts";
import { canCoordinate } from "./saved-account.ts";
import { askOperatorStep, backUpStep } from "./simple-steps.ts";
import { originKey, originStreamKeys, type View } from "./view.ts";

/** Measured on 2.10: every server does so for at least two minutes after the removal, and until its restart. */
const stillCharged =
  ". The restore may exceed the account's storage limit. On this nats-server version, a removed server's data " +
  "counts toward the limit until all servers are restarted";

const bucketRisk =
  "old values will be restored as new revisions. Writes between the backup and the data loss are unrecoverable";
const mergeRisk =
  "publishes will fail during the merge, and newer messages may be renumbered. Messages published between the " +
  "backup and the data loss are unrecoverable";

/**
 * Plans for lost streams: delete what is left under the name, unless it is in use, then restore the backup.
 * This comes after all removals,
 * because a removal may leave an empty stream there. The deletion cannot be undone: a server that comes back with the
 * old disk then deletes its copy.
 */
export function planLosses(view: View, missingServers: MissingServers, before: readonly string[]): readonly PlanStep[] {
  // Delete all leftovers before the first restore, and copies before their origins. Otherwise an empty copy would fill
  // up from an origin that is back already.
  const steps: PlanStep[] = [];
  const stubs = new Map<string, PlanStep>();
  const restores: PlanStep[] = [];
  const census = censusStep(view);
  if (census !== null) steps.push(census);
  const losses = findLostStreams(view);
  const keyOf = ({ key }: LostStream): string => key;
  const accountsByKey = new Map(losses.map(({ key, account }) => [key, account]));
  const origins = (loss: LostStream): readonly string[] =>
    originsOfLost(view, loss).filter((key) =>
      canCoordinate(view, loss.account, accountsByKey.get(key) ?? loss.account),
    );
  const copiesFirst = originsFirst([...losses].reverse(), keyOf, origins).toReversed();
  const lost = new Set(losses.map(keyOf));
  const order = new RestoreOrder(
    losses
      .filter((loss) => restoresUnattended(view, missingServers, loss))
      .map((loss) => ({ ...loss, stub: isDeletedFirst(view, loss) })),
    origins,
  );
  for (const loss of originsFirst(losses, keyOf, origins)) {
    const { account, name, key } = loss;
    const coverage = coverageOfLoss(view, loss);
    const target = { account, stream: name };
    const copies = view.copies.get(key) ?? [];
    const after = [...before, ...(census === null ? [] : [census.id])];
    if (coverage.backup === null) {
      const pending = view.memory.get(key)?.owed ?? null;
      // A release gives up only what no backup has, never the backup itself.
      if (!coverage.released || pending !== null) {
        const hint = hintWithoutBackup(loss, pending);
        steps.push(askOperatorStep(`lost:${key}`, loss.why, hint, { target, evidence: [coverage.text] }));
        continue;
      }
      const discard = discardStep(view, loss, coverage, after);
      if (discard !== null) stubs.set(key, discard);
      continue;
    }
    for (const copy of copies) {
      // If the copy is lost, too, a backup of its leftovers would later be taken for the whole stream.
      if (lost.has(copy.key) || !canCoordinate(view, account, copy.account)) continue;
      const step = backUpStep(view, copy, `replicates from ${key} and may mix old and new messages after the restore`);
      if (step !== null && !steps.some(({ id }) => id === step.id)) steps.push(step);
      if (step !== null) after.push(step.id);
    }
    const blockers = blockersOf(view, loss, coverage);
    if (loss.cutOff?.wait) {
      steps.push(loss.cutOff.wait);
      after.push(loss.cutOff.wait.id);
    }
    const { fresh } = coverage;
    const isMerged = isMergedInPlace(loss, coverage.backup);
    const health = placedStream(view, loss, coverage);
    // If no server can take the restored stream, its leftovers are not deleted either.
    if (health !== null) after.push(...missingServers.before(health, [], 1, false));
    if (loss.stub && !isMerged) {
      const stub = makeStep({
        kind: "delete-stub",
        id: key,
        target,
        why: `${loss.why}. The leftover stream must be deleted before the restore`,
        risk: isDamagedMirror(loss.health)
          ? "irreversible: no safety backup can be taken, so messages that exist only in the corrupt mirror will " +
            "be lost"
          : "irreversible: a server that rejoins with the old disk will delete its copy of the stream",
        precondition: [
          oneMetaLeader,
          loss.cutOff
            ? condition("stub-empty", `all messages in ${key} are also in the backup`)
            : condition("stub-empty", `${key} is offline or empty`),
          condition("r1-covered", coverage.text),
        ],
        after,
        verify: verifications.streamGone,
        blockers,
        safe: fresh && !isDamagedMirror(loss.health),
        evidence: [coverage.text],
        arguments: {
          newer: loss.another && health?.settings?.mirror ? "keep" : "follow",
          lastSeq: loss.cutOff ? coverage.backup.lastSeq : null,
        },
        givesUp: [givenUp(account, name, coverage)],
      });
      stubs.set(key, stub);
      after.push(stub.id);
    }
    after.push(...order.before(loss));
    const known = view.memory.get(key);
    // What an unfinished restore has left has only one replica. A live bucket keeps its replicas.
    const isBucket = isMerged && isBucketName(name);
    const wanted = isBucket ? 1 : (known?.scaledFrom ?? health?.wanted ?? known?.replicas ?? 1);
    const restore = makeStep({
      kind: "restore",
      id: key,
      target,
      why: restoreReason(view, loss, wanted),
      risk: `${isBucket ? bucketRisk : isMerged ? mergeRisk : "messages published after the backup will not be restored"}${comesBack(coverage)}${view.rules.chargesForDeadPeers ? stillCharged : ""}`,
      precondition: [oneMetaLeader, condition("candidates", "a running server can host the stream")],
      after,
      verify: verifications.contentEqual,
      undo: isBucket
        ? "delete the restored keys"
        : isMerged
          ? "restore the safety backup"
          : "delete the restored stream",
      blockers,
      safe: fresh,
      evidence: [
        // Without a baseline, that text calls everything after the backup lost.
        ...(isMerged && coverage.baseline === null ? [] : [coverage.text]),
        ...(isMerged ? [mergeText(loss, coverage.backup)] : []),
        // A restore takes no messages from another account.
        ...fromMirrors(
          copies.filter((copy) => copy.account === account),
          coverage.backup,
        ),
        ...setBack(loss, coverage),
      ],
      arguments: {
        backup: coverage.backup.path,
        created: coverage.backup.created,
        takenAt: coverage.backup.takenAt,
        lastSeq: coverage.backup.lastSeq,
        replicas: wanted > 1 ? 1 : null,
        newer: isMerged ? "follow" : null,
      },
      givesUp: isMerged ? [givenUp(account, name, coverage)] : [],
    });
    restores.push(restore);
    if (wanted > 1) {
      const room = health === null ? [] : missingServers.before(health, [], wanted, false);
      restores.push(scaleUpStep({ key, target, wanted, after: [restore.id, ...room], safe: fresh }));
    }
    restores.push(...consumerSteps(loss, coverage));
    // A damaged mirror has steps of its own.
    for (const copy of copies) if (!isDamagedMirror(copy)) restores.push(flowStep(view, copy, key));
  }
  return [...steps, ...copiesFirst.flatMap(({ key }) => stubs.get(key) ?? []), ...restores];
}

function restoreReason({ request }: View, { why }: LostStream, replicas: number): string {
  const { cluster, dropPlacement } = request.words;
  const clauses = [why];
  if (dropPlacement) clauses.push("The stream's placement will be dropped");
  if (cluster !== undefined) clauses.push(`The stream will be restored in cluster ${cluster}`);
  if (replicas > 1)
    clauses.push("The restore will start with 1 replica, because large multi-replica restores are known to fail");
  return clauses.join(". ");
}

function hintWithoutBackup({ key, health, wentBack }: LostStream, pending: PendingRestore | null): string {
  if (pending !== null)
    return (
      `The unfinished restore used the backup in ${pending.backup}. Pass its current location to ${Flag.backups}. ` +
      `To skip the restore and keep the current state, pass ${Flag.accept}.`
    );
  if (isDamagedMirror(health))
    return (
      `Specify a backup of the mirror (${Flag.backups}, -r). ` +
      "If no backup exists, delete and recreate the mirror. " +
      "Messages that exist only in the mirror will be lost."
    );
  if (wentBack)
    return (
      `Specify a backup that contains the lost messages (${Flag.backups}, -r). ` +
      `If no backup exists, accept the data loss with ${shellCommand`--accept ${key}`}.`
    );
  return (
    `Reattach a disk with the stream's data, specify a backup (${Flag.backups}, -r), or accept the data loss ` +
    `(${Flag.allowLoss}). If the stream was deleted intentionally, pass ${Flag.accept}.`
  );
}

function isDeletedFirst(view: View, loss: LostStream): boolean {
  const { backup } = coverageOfLoss(view, loss);
  return loss.stub && !(backup && isMergedInPlace(loss, backup));
}

function fromMirrors(copies: readonly StreamHealth[], { lastSeq }: UsableBackup): readonly string[] {
  return copies
    .filter(({ settings, state }) => settings?.mirror && state && state.messages > 0 && state.lastSeq > lastSeq)
    .map(
      ({ key, state }) =>
        `messages missing from the backup will be copied from mirror ${key} (last sequence: ${state?.lastSeq})`,
    );
}

/** Keys of the streams that a lost one copied from, if known. */
export function originsOfLost(
  view: View,
  { account, key, health }: Pick<LostStream, "account" | "key" | "health">,
): readonly string[] {
  const told = health === null ? [] : originStreamKeys(health);
  if (told.length > 0) return told;
  return (view.memory.get(key)?.origins ?? []).map((name) => originKey(account, name));
}

/** Consumers that a restore does not bring back. */
function consumerSteps({ key, account, name }: LostStream, { consumersBehind }: Coverage): readonly PlanStep[] {
  return consumersBehind.flatMap(({ name: consumer, ackFloor, inBackup }) => {
    if (inBackup !== null) return [];
    const id = `${key} > ${consumer}`;
    const from = ackFloor === null || ackFloor === 0 ? "" : ` with opt_start_seq ${ackFloor + 1}`;
    const why = `consumer ${id} (ack floor: ${ackFloor ?? "unknown"}) is not in the backup`;
    return [
      askOperatorStep(`consumer:${id}`, why, `After the restore, recreate the consumer${from}.`, {
        target: { account, stream: name, consumer },
      }),
    ];
  });
}

/** Consumers that the restore sets back because they went on after the backup. That is no loss, but worth knowing. */
function setBack({ key, wentBack }: LostStream, { consumersBehind }: Coverage): readonly string[] {
  return consumersBehind.flatMap(({ name, ackFloor, inBackup }) => {
    // A merge leaves a consumer that was ahead where it is.
    if (inBackup === null || wentBack?.consumers?.includes(name)) return [];
    return [
      `consumer ${key} > ${name} will redeliver messages, because its ack floor will roll back from ${ackFloor} ` +
        `to ${inBackup}`,
    ];
  });
}

/**
 * After a restore a mirror goes on or stops. A stream with sources copies from the start: on 2.15, 400 messages became
 * 800.
 */
function flowStep(view: View, { key, account, name, settings }: StreamHealth, origin: string): PlanStep {
  const target = { account, stream: name };
  if (settings?.mirror == null) {
    return askOperatorStep(
      `flow:${key}`,
      `${key} sources from ${origin} and may copy all messages a second time after the restore`,
      view.rules.copiesAnewFromNewOrigins
        ? "Check the stream's message count 30 seconds after the restore. If the count has doubled, save the stream's " +
            "configuration to a file. In that file, set the source's opt_start_seq to the last sourced sequence plus 1. " +
            "Then restore the stream from its own backup: relight stream restore <backup> --if-exists replace --config " +
            "<file>."
        : "Check the stream's message count after the restore. " +
            "If the count has doubled, restore the stream from its own backup.",
      { target },
    );
  }
  return askOperatorStep(
    `flow:${key}`,
    `${key} mirrors ${origin}, and its reported lag is unreliable after the restore`,
    "Compare the last sequence of the mirror and its origin stream. " +
      "If the mirror is not catching up, restore it from its own backup or recreate it.",
    { target },
  );
}

/** Acknowledgements in a work queue, purges and limits remove messages but do not change the last sequence. */
function comesBack({ backup, baseline }: Coverage): string {
  if (backup === null || baseline === null || backup.messages <= baseline.messages) return "";
  // A followed state is mostly newer than the last look at the cluster.
  if (backup.lastSeq > baseline.lastSeq) return "";
  return (
    ". Messages acknowledged, purged or deleted after the backup will reappear (backup: " +
    `${countText(backup.messages, "message")}, stream: ${baseline.messages})`
  );
}

/**
 * If half of all streams are gone or new at once, no person did that: an empty server started first, a store is on the
 * wrong volume, or servers deleted streams that they no longer knew. They may delete what is on the other disks next.
 */
function censusStep(view: View): PlanStep | null {
  const lost = view.regressions.filter(({ kind, certain, account, stream }) => {
    const gone = certain && (kind === "vanished" || kind === "created-anew");
    return gone && !isDeletedByRelight(view, streamKey(account, stream));
  });
  // An operator who names every one of them knows about it.
  if (lost.every(({ account, stream }) => mayRestoreUnattended(view, streamKey(account, stream)))) return null;
  const known = view.request.ledger.streams.filter(({ goneOnRequestAt }) => goneOnRequestAt == null).length;
  if (lost.length < 2 || lost.length * 2 < known) return null;
  return askOperatorStep(
    "census",
    `${lost.length} of ${known} streams are missing or were recreated`,
    "Stop all servers to prevent more data loss, and save a copy of every store directory. " +
      "Check that each server has the correct volume, and start the servers with the original disks first. " +
      "Keep all backups, and restore only the streams that are still missing.",
    { evidence: lost.map(({ text }) => text) },
  );
}
