import { isBucketName } from "../../archive/read/bucket-content.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { originsFirst } from "../../jetstream/origins-first.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { type PendingRestore, streamKey } from "../state/ledger.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { blockersOf, type Coverage, coverageOfLoss, givenUp, placed } from "./coverage.ts";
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
import { ask, backUpStep } from "./simple-steps.ts";
import { originKey, originsOf, type View } from "./view.ts";

/** Measured on 2.10: every server does so for at least two minutes after the removal, and until its restart. */
const stillCharged =
  "; this server version counts the data of a removed server against the account's limits until every server was restarted: if the " +
  "account has little room left, the servers refuse the restore";

const bucketRisk =
  "old values come back as new revisions, and what was written between the backup and the loss stays lost";
const mergeRisk =
  "publishers get errors during the merge, newer messages may get new sequences, and those between the backup and the loss stay lost";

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
        steps.push(ask(`lost:${key}`, loss.why, hint, { target, evidence: [coverage.text] }));
        continue;
      }
      const discard = discardStep(view, loss, coverage, after);
      if (discard !== null) stubs.set(key, discard);
      continue;
    }
    for (const copy of copies) {
      // If the copy is lost, too, a backup of its leftovers would later be taken for the whole stream.
      if (lost.has(copy.key) || !canCoordinate(view, account, copy.account)) continue;
      const step = backUpStep(view, copy, `it copies from ${key}, and may mix old and new messages after the restore`);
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
    const health = placed(view, loss, coverage);
    // If no server can take the restored stream, its leftovers are not deleted either.
    if (health !== null) after.push(...missingServers.before(health, [], 1, false));
    if (loss.stub && !isMerged) {
      const stub = makeStep({
        kind: "delete-stub",
        id: key,
        target,
        why: `${loss.why}; what is left under its name must be deleted before the restore`,
        risk: isDamagedMirror(loss.health)
          ? "this cannot be undone: the damaged mirror gets no safety backup, so messages that only it has will be lost"
          : "this cannot be undone: a server that comes back with the old disk deletes its copy",
        precondition: [
          oneMetaLeader,
          loss.cutOff
            ? condition("stub-empty", `${key} holds nothing that the backup lacks`)
            : condition("stub-empty", `${key} does not answer, or holds no message`),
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
      risk: `${isBucket ? bucketRisk : isMerged ? mergeRisk : "messages that were published after the backup are not in it"}${comesBack(coverage)}${view.rules.chargesForDeadPeers ? stillCharged : ""}`,
      precondition: [oneMetaLeader, condition("candidates", "a living server can take it")],
      after,
      verify: verifications.contentEqual,
      undo: isBucket ? "delete those keys" : isMerged ? "restore its safety backup" : "delete it",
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
  if (dropPlacement) clauses.push("its placement will be dropped");
  if (cluster !== undefined) clauses.push(`it will be restored in cluster ${cluster}`);
  if (replicas > 1)
    clauses.push("it gets one replica first, because large restores to several replicas are known to fail");
  return clauses.join("; ");
}

function hintWithoutBackup({ key, health, wentBack }: LostStream, pending: PendingRestore | null): string {
  if (pending !== null)
    return `Give the backup again that was in ${pending.backup} (${Flag.backups}). If you do not want it any more, accept what is there (${Flag.accept}).`;
  if (isDamagedMirror(health))
    return `Pass a backup of the mirror (${Flag.backups}, -r). If there is none, delete the mirror and create it again. Messages that only the mirror has will be lost.`;
  if (wentBack)
    return `Give a backup that has the lost messages (${Flag.backups}, -r). If there is none, accept the loss with ${shellCommand`--accept ${key}`}.`;
  return `Bring back a disk that has it, give a backup (${Flag.backups}, -r), or give the stream up (${Flag.allowLoss}). If it is gone on purpose, accept that (${Flag.accept}).`;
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
        `its mirror ${key} reaches sequence ${state?.lastSeq}: what the backup lacks is taken from there`,
    );
}

/** Keys of the streams that a lost one copied from, if known. */
export function originsOfLost(
  view: View,
  { account, key, health }: Pick<LostStream, "account" | "key" | "health">,
): readonly string[] {
  const told = health === null ? [] : originsOf(health);
  if (told.length > 0) return told;
  return (view.memory.get(key)?.origins ?? []).map((name) => originKey(account, name));
}

/** Consumers that a restore does not bring back. */
function consumerSteps({ key, account, name }: LostStream, { consumersBehind }: Coverage): readonly PlanStep[] {
  return consumersBehind.flatMap(({ name: consumer, ackFloor, inBackup }) => {
    if (inBackup !== null) return [];
    const id = `${key} > ${consumer}`;
    const from = ackFloor === null || ackFloor === 0 ? "" : ` with opt_start_seq ${ackFloor + 1}`;
    const why = `consumer ${id} had acknowledged up to ${ackFloor ?? "?"}, but it is not in the backup`;
    return [
      ask(`consumer:${id}`, why, `Create it again${from} after the restore.`, {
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
      `consumer ${key} > ${name} had acknowledged up to ${ackFloor}, but only up to ${inBackup} in the backup: the messages in between are delivered again`,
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
    return ask(
      `flow:${key}`,
      `${key} copies from ${origin}, and may copy all its messages again after the restore`,
      view.rules.copiesAnewFromNewOrigins
        ? "Compare its number of messages with the one before the restore, after half a minute. If it has doubled, restore the stream " +
            "from its own backup. Set opt_start_seq of that source to one above the last sequence that the stream has from it, or it " +
            "doubles again: relight stream restore <backup> --if-exists replace --config <file>."
        : "Compare its number of messages with the one before the restore. If it has doubled, restore the stream from its own backup.",
      { target },
    );
  }
  return ask(
    `flow:${key}`,
    `${key} mirrors ${origin}, and its lag proves nothing after the restore`,
    "Compare its last sequence with the origin's. If it does not follow, restore it from its own backup or create it again.",
    { target },
  );
}

/** Acknowledgements in a work queue, purges and limits remove messages but do not change the last sequence. */
function comesBack({ backup, baseline }: Coverage): string {
  if (backup === null || baseline === null || backup.messages <= baseline.messages) return "";
  // A followed state is mostly newer than the last look at the cluster.
  if (backup.lastSeq > baseline.lastSeq) return "";
  return `; the backup has ${backup.messages} messages and the stream had ${baseline.messages} left: messages that were acknowledged, purged or deleted since come back`;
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
  return ask(
    "census",
    `${lost.length} of ${known} streams are gone or were created again`,
    "Stop the servers before they delete more, and copy every store directory elsewhere. Check that each server has the right volume, " +
      "and start those with the old disks first. Keep every backup. Restore only what is still missing then.",
    { evidence: lost.map(({ text }) => text) },
  );
}
