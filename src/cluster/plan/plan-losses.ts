/**
 * Turns lost streams into steps, in three phases: safety backups and questions, deletion of stubs, then restores. A
 * stub is whatever still holds a lost stream's name. A copy is a mirror or a stream with sources, and its origins are
 * the streams that it copies from.
 */
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { originsFirst } from "../../jetstream/origins-first.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { type PendingRestore, streamKey } from "../state/ledger.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { blockersOf, type Coverage, coverageOfLoss, placedStream } from "./coverage.ts";
import { isDamagedMirror } from "./damaged-mirrors.ts";
import { discardStep } from "./discard-stream.ts";
import { findLostStreams, isDeletedByRelight, type LostStream, mayRestoreUnattended } from "./find-lost-streams.ts";
import { distinctSteps } from "./make-step.ts";
import { isMergedInPlace } from "./merged-in-place.ts";
import type { MissingServers } from "./missing-servers.ts";
import { scaleUpStep } from "./plan-scale-ups.ts";
import { RestoreOrder, restoresUnattended } from "./restore-order.ts";
import { deleteStubStep, planReplicas, type RestorableLoss, restoreStreamStep } from "./restore-steps.ts";
import { canCoordinate } from "./saved-account.ts";
import { askOperatorStep, backUpStep } from "./simple-steps.ts";
import { originKey, originStreamKeys, type View } from "./view.ts";

/** The steps for all lost streams. `prerequisites`: ids of the steps that they must wait for. */
export function planLosses(
  view: View,
  missingServers: MissingServers,
  prerequisites: readonly string[],
): readonly PlanStep[] {
  const haltStep = massLossStep(view);
  const losses = findLostStreams(view);
  const originKeysOf = originLookup(view, losses);
  const context: LossContext = {
    view,
    missingServers,
    order: new RestoreOrder(unattendedLosses(view, missingServers, losses), originKeysOf),
    lostKeys: new Set(losses.map(keyOf)),
    prerequisites: haltStep === null ? prerequisites : [...prerequisites, haltStep.id],
  };
  const inRestoreOrder = originsFirst(losses, keyOf, originKeysOf);
  // Delete all stubs before the first restore, and copies before their origins. Otherwise an empty copy would fill up
  // from an origin that is already restored. Reversing twice keeps unrelated streams in their original order.
  const inDeletionOrder = originsFirst(losses.toReversed(), keyOf, originKeysOf).toReversed();
  const plans = new Map(inRestoreOrder.map((loss) => [loss.key, planLoss(context, loss)]));
  return [
    ...(haltStep === null ? [] : [haltStep]),
    ...distinctSteps(inRestoreOrder.flatMap(({ key }) => plans.get(key)?.preparations ?? [])),
    ...inDeletionOrder.flatMap(({ key }) => plans.get(key)?.deletion ?? []),
    ...inRestoreOrder.flatMap(({ key }) => plans.get(key)?.restores ?? []),
  ];
}

const keyOf = ({ key }: LostStream): string => key;

/** Looks up the keys of a stream's origins. A lost one in another account counts only with credentials for both. */
function originLookup(view: View, losses: readonly LostStream[]): (loss: LostStream) => readonly string[] {
  const accountsByKey = new Map(losses.map(({ key, account }) => [key, account]));
  return (loss) =>
    originsOfLost(view, loss).filter((key) =>
      canCoordinate(view, loss.account, accountsByKey.get(key) ?? loss.account),
    );
}

/**
 * The losses that other restores may wait for, because they do not need the operator. `stub` is cleared if the backup
 * is merged into the stub, because there is then no deletion to wait for.
 */
function unattendedLosses(
  view: View,
  missingServers: MissingServers,
  losses: readonly LostStream[],
): readonly LostStream[] {
  return losses
    .filter((loss) => restoresUnattended(view, missingServers, loss))
    .map((loss) => ({ ...loss, stub: isDeletedFirst(view, loss) }));
}

interface LossContext {
  readonly view: View;
  readonly missingServers: MissingServers;
  readonly order: RestoreOrder;
  readonly lostKeys: ReadonlySet<string>;
  /** Ids of the steps that every deletion and restore waits for. */
  readonly prerequisites: readonly string[];
}

/** The steps for one lost stream, by phase. */
interface LossPlan {
  readonly preparations?: readonly PlanStep[];
  readonly deletion?: PlanStep | null;
  readonly restores?: readonly PlanStep[];
}

function planLoss(context: LossContext, loss: LostStream): LossPlan {
  const { view, missingServers, order, prerequisites } = context;
  const coverage = coverageOfLoss(view, loss);
  const { backup } = coverage;
  if (backup === null) return planWithoutBackup(context, loss, coverage);
  const isMerged = isMergedInPlace(loss, backup);
  // The stream with the placement that its restore will use; null if it no longer exists.
  const placed = placedStream(view, loss, coverage);
  const restorable = { loss, coverage, backup, isMerged, placed, blockers: blockersOf(view, loss, coverage) };

  const preparations = backUpCopies(context, loss);
  const waitForInterruptedRestore = loss.cutOff?.wait;
  if (waitForInterruptedRestore) preparations.push(waitForInterruptedRestore);
  // If no server can host the restored stream, its stub is not deleted either.
  const addServerIds = placed === null ? [] : missingServers.requireHosts(placed, { count: 1 });
  const deletionWaitsFor = [...prerequisites, ...preparations.map(({ id }) => id), ...addServerIds];
  const deletion = loss.stub && !isMerged ? deleteStubStep(restorable, deletionWaitsFor) : null;
  const restoreWaitsFor = [...deletionWaitsFor, ...(deletion === null ? [] : [deletion.id]), ...order.before(loss)];
  return { preparations, deletion, restores: restoreAndFollowUps(context, restorable, restoreWaitsFor) };
}

function planWithoutBackup({ view, prerequisites }: LossContext, loss: LostStream, coverage: Coverage): LossPlan {
  const { account, name, key, why } = loss;
  const pendingRestore = view.memory.get(key)?.owed ?? null;
  // --allow-loss discards only what no backup has. A pending restore proves that a backup exists somewhere.
  if (coverage.released && pendingRestore === null)
    return { deletion: discardStep(view, loss, coverage, prerequisites) };
  const details = { target: { account, stream: name }, evidence: [coverage.text] };
  return { preparations: [askOperatorStep(["lost", key], why, hintWithoutBackup(loss, pendingRestore), details)] };
}

function backUpCopies({ view, lostKeys }: LossContext, { account, key }: LostStream): PlanStep[] {
  const reason = `replicates from ${key} and may mix old and new messages after the restore`;
  return (view.copies.get(key) ?? []).flatMap((copy) => {
    // If the copy is lost too, a backup of its stub would later be mistaken for the whole stream.
    if (lostKeys.has(copy.key) || !canCoordinate(view, account, copy.account)) return [];
    return backUpStep(view, copy, reason) ?? [];
  });
}

function restoreAndFollowUps(
  { view, missingServers }: LossContext,
  restorable: RestorableLoss,
  after: readonly string[],
): readonly PlanStep[] {
  const { loss, coverage, placed } = restorable;
  const { account, name, key } = loss;
  const restore = restoreStreamStep(view, restorable, after);
  const steps = [restore];
  const wanted = planReplicas(view, restorable)?.wanted;
  if (wanted !== undefined) {
    const newServers = placed === null ? [] : missingServers.requireHosts(placed, { count: wanted });
    const target = { account, stream: name };
    steps.push(scaleUpStep({ key, target, wanted, after: [restore.id, ...newServers], safe: coverage.fresh }));
  }
  // A damaged mirror has steps of its own.
  const intactCopies = (view.copies.get(key) ?? []).filter((copy) => !isDamagedMirror(copy));
  return [
    ...steps,
    ...missingConsumerSteps(loss, coverage),
    ...intactCopies.map((copy) => checkCopyStep(view, copy, key)),
  ];
}

function hintWithoutBackup({ key, health, wentBack: rollback }: LostStream, pending: PendingRestore | null): string {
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
  if (rollback)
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

/** Keys of the streams that a lost one copied from, if known. */
export function originsOfLost(
  view: View,
  { account, key, health }: Pick<LostStream, "account" | "key" | "health">,
): readonly string[] {
  const reportedOrigins = health === null ? [] : originStreamKeys(health);
  if (reportedOrigins.length > 0) return reportedOrigins;
  return (view.memory.get(key)?.origins ?? []).map((name) => originKey(account, name));
}

/** Consumers that a restore does not bring back. */
function missingConsumerSteps({ key, account, name }: LostStream, { consumersBehind }: Coverage): readonly PlanStep[] {
  return consumersBehind.flatMap(({ name: consumer, ackFloor, inBackup }) => {
    if (inBackup !== null) return [];
    const id = `${key} > ${consumer}`;
    const from = ackFloor === null || ackFloor === 0 ? "" : ` with opt_start_seq ${ackFloor + 1}`;
    const why = `consumer ${id} (ack floor: ${ackFloor ?? "unknown"}) is not in the backup`;
    return [
      askOperatorStep(["consumer", id], why, `After the restore, recreate the consumer${from}.`, {
        target: { account, stream: name, consumer },
      }),
    ];
  });
}

/**
 * Asks the operator to check a copy after its origin is restored. A mirror may stall, and a sourcing stream may copy
 * everything again: on 2.15, 400 messages became 800.
 */
function checkCopyStep(view: View, { key, account, name, settings }: StreamHealth, origin: string): PlanStep {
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

/**
 * Halts all restores if at least half of the streams, and at least two, vanished or were recreated. That is unlikely to
 * be intentional: an empty server started first, a store is on the wrong volume, or servers deleted streams that they
 * no longer knew. They may delete the data on the other disks next.
 */
function massLossStep(view: View): PlanStep | null {
  const lost = view.regressions.filter(({ kind, certain, account, stream }) => {
    const gone = certain && (kind === "vanished" || kind === "created-anew");
    return gone && !isDeletedByRelight(view, streamKey(account, stream));
  });
  // An operator who names every one of them knows about it.
  if (lost.every(({ account, stream }) => mayRestoreUnattended(view, streamKey(account, stream)))) return null;
  const streamCount = view.request.ledger.streams.filter(({ goneOnRequestAt }) => goneOnRequestAt == null).length;
  if (lost.length < 2 || lost.length * 2 < streamCount) return null;
  return askOperatorStep(
    "census",
    `${lost.length} of ${streamCount} streams are missing or were recreated`,
    "Stop all servers to prevent more data loss, and save a copy of every store directory. " +
      "Check that each server has the correct volume, and start the servers with the original disks first. " +
      "Keep all backups, and restore only the streams that are still missing.",
    { evidence: lost.map(({ text }) => text) },
  );
}
