// Backs up one stream in three steps. `inspectStream` compares it with its last backup. If it has changed,
// `readChanges` stores its messages and looks for data loss. The pure `decideBackup` then builds the new record, which
// describes the stream, and the snapshot entry that points to it.

import { isHeld as isHeldConsumer } from "../../jetstream/held-consumer.ts";
import { findStreamServer } from "../../jetstream/stream-server.ts";
import { markDifference } from "../../repository/reports/differences.ts";
import { ifWritable } from "../../repository/reports/reports.ts";
import { onlyPublishes } from "../../repository/restores/restore-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { storedBytesOf, storeRecord } from "../../repository/snapshots/record-index.ts";
import { isLoss, needsUndo, packsOf, type StreamEntry, type Unexpected } from "../../repository/snapshots/snapshot.ts";
import type { StoredConsumer } from "../../repository/snapshots/stream-record.ts";
import { readExpired } from "../loss/expired-messages.ts";
import { readLostPositions } from "../loss/skipped-messages.ts";
import { type SeenStream, seeStream } from "../reader/live-messages.ts";
import { type CheckedBackup, checkBackup, type LastBackup } from "./check-backup.ts";
import { checkPurges, pendingPurges } from "./check-purges.ts";
import { classifyHistory } from "./classify-history.ts";
import { classifyKeys } from "./classify-keys.ts";
import { compactSegments } from "./compact-segments.ts";
import { compareWithBackup } from "./compare-with-backup.ts";
import { collectStreamFindings, consumerStates, decideBackup, type Reading } from "./decide-backup.ts";
import { decideWithoutRecord } from "./decide-history.ts";
import {
  hasDoubt,
  isStale,
  lastBackupOf,
  recordToContinue,
  type StreamInspection,
  sameStreamBackup,
  unchangedEntry,
  waitsForRestore,
} from "./decide-reading.ts";
import { sizeDisagrees } from "./disagreement.ts";
import { expiredHistories } from "./expired-history.ts";
import type { Loss } from "./find-loss.ts";
import type { Baseline } from "./followed-losses.ts";
import { findUncompared, withLossAfterUnreadable } from "./loss-after-unreadable.ts";
import { mergeSegments } from "./merge-segments.ts";
import { missedRanges } from "./missed-messages.ts";
import { fitsStream, type Positions, readPositions, validatePositions } from "./read-positions.ts";
import { readBaseline } from "./readable-baseline.ts";
import { decideFindings, findRemovals } from "./record-findings.ts";
import { resumeFull, resumeIncremental } from "./resume-stream.ts";
import { findReusable, type Reusable } from "./reuse-restored.ts";
import { hasSpentPins } from "./spent-pins.ts";
import type { StoreContext } from "./store-context.ts";
import { type StoredMessages, storeAllMessages, storeNewMessages, storeUnconfirmed } from "./store-messages.ts";

export interface StoredInRun {
  readonly entry: StreamEntry;
  /** "unchanged": no messages were stored. "continued": only new ones. "whole": all of them. */
  readonly how: "unchanged" | "continued" | "whole";
  readonly unexpected: readonly Unexpected[];
  /** A restore has put some of its consumers on hold. */
  readonly isHeld: boolean;
}

/**
 * `listed` is the stream's state from after `context.positions` were read, and `baseline` is its last backup. Returns
 * undefined if the stream is postponed because a restore is changing it, or is backing it up and has found a new loss.
 *
 * Throws what reading the stream and writing to the repository throw.
 */
export async function storeStream(
  context: StoreContext,
  listed: SeenStream,
  baseline: Baseline | undefined,
): Promise<StoredInRun | undefined> {
  const { session, account } = context;
  const stream = listed.info.config.name;
  const inspection = await inspectStream(context, listed, baseline);
  if (!inspection) return undefined;
  const isHeld = inspection.consumers.some(({ config }) => isHeldConsumer(config));
  const withStreamName = (note: Loss): Unexpected => ({ account, stream, ...note });

  const unchanged = unchangedEntry(inspection, context);
  // An unchanged stream can still have an unchecked purge, if the event was stored after the last backup.
  if (unchanged && pendingPurges(context, stream).length === 0) {
    const missed = unchanged.missed && (await missedRanges(context, inspection));
    const findings = inspection.intact && (await decideFindings(context, inspection, inspection.intact.record));
    return {
      entry: {
        ...unchanged,
        ...(unchanged.missed && { missed }),
        ...((findings || unchanged.findings) && { findings }),
      },
      how: "unchanged",
      unexpected: collectStreamFindings(inspection, inspection.intact?.record).map(withStreamName),
      isHeld,
    };
  }

  const reading = await readChanges(context, inspection, baseline?.followed);
  if (!reading) return undefined;
  const host = findStreamServer(session.api);
  const server = {
    serverVersion: session.api.hostVersion.text,
    serverId: host?.id,
    standaloneServerId: host?.isClustered ? undefined : host?.id,
  };
  const backup = decideBackup({ ...context, stream, ...server }, inspection, reading);
  const findings = collectStreamFindings(inspection, backup.record, reading);
  // Only one run reports a loss, and a restore would not. So the stream is left to the next regular backup.
  if (context.restoredFrom && (baseline?.keyLoss || findings.some(needsUndo))) return undefined;
  const isFromThisRun = ({ pack }: { readonly pack: string }): boolean => !context.run.isUsable(pack);
  const addedBytes = storedBytesOf(reading.stored.segments.filter(isFromThisRun));
  const { record, packs } = await storeRecord(context.run, backup.record, addedBytes);
  const missed = await missedRanges(context, inspection, { ...backup, reading, followed: baseline?.followed });
  const recorded = await decideFindings(context, inspection, backup.record, reading);
  const entry = { ...backup.entry, record, packs, ...(missed && { missed }), ...(recorded && { findings: recorded }) };
  // A restore or an expected deletion may have closed that loss already.
  const keyLosses =
    baseline?.keyLoss && entry.beforeLosses?.includes(baseline.keyLoss.backupAt) ? [baseline.keyLoss] : [];
  const unexpected = [...keyLosses, ...findings].map(withStreamName);
  context.progress.finish(entry, unexpected.length > 0);
  return { entry, how: reading.how, unexpected, isHeld };
}

/** Compares a stream with its last backup. Returns undefined if a restore is changing the stream. */
async function inspectStream(
  context: StoreContext,
  listed: SeenStream,
  baseline: Baseline | undefined,
): Promise<StreamInspection | undefined> {
  const { account, restores } = context;
  const loss = baseline?.loss;
  const { entry: lastEntry, intact } = baseline ? await readBaseline(context, baseline.entry) : {};
  const { positions, state } = await resolvePositions(context, listed, intact?.record.consumers ?? []);
  const compared = await compareWithBackup(context, { listed: state, consumers: positions.consumers }, intact?.record);
  const { info } = compared.observed;
  const isPostponed =
    waitsForRestore({ lastEntry, ...compared }) && restores.postpones({ account, stream: info.config.name });
  if (isPostponed) return undefined;

  const checkedPositions = compared.isUnchanged ? positions : await validatePositions(context, info, positions);
  const current = { lastEntry, intact, loss, ...compared, ...checkedPositions };
  const last = lastBackupOf(current);
  const reusable = last && (await findReusable(context, last, compared.observed));
  // A rebuilt stream can have other messages, although its counts and its last message are the same.
  const isInDoubt = reusable ? !reusable.checked : hasDoubt(current, context.isSuspect);
  let checked: CheckedBackup | undefined;
  if (last && loss?.diverged !== undefined) checked = { kind: "diverged", reason: loss.diverged };
  else if (last) checked = reusable?.checked ?? (await checkBackup(context, last, { info, isInDoubt }));

  const expired = expiredHistories(context, info);
  const arePinsSpent = last && context.run.hasPerStreamRetention && hasSpentPins(last, context.started);
  return {
    ...current,
    unreadable: lastEntry === baseline?.entry ? undefined : baseline?.entry,
    isInDoubt,
    checked,
    reusable,
    expired,
    hasSpentPins: arePinsSpent,
    missingPacks: lastEntry && [...packsOf({ streams: [lastEntry] })].filter((pack) => context.run.missing.has(pack)),
    restores: lastEntry ? restores.since(lastEntry) : [],
  };
}

/**
 * Returns the consumer positions from the start of the run, and a state of the stream that is newer than they are.
 *
 * A stream that had no consumers then is stored without any. A new consumer may have acknowledged work whose result is
 * in a stream that the run has already stored.
 */
async function resolvePositions(
  context: StoreContext,
  listed: SeenStream,
  storedConsumers: readonly StoredConsumer[],
): Promise<{ readonly positions: Positions; readonly state: SeenStream }> {
  const { info } = listed;
  const initialPositions = context.positions.get(keyOf({ account: context.account, stream: info.config.name }));
  if (initialPositions && fitsStream(initialPositions, info)) return { positions: initialPositions, state: listed };

  // A safety backup must have every consumer, including new ones.
  const needsNewConsumers = context.isSafety && info.state.consumer_count > 0;
  // If the last backup has consumers, only a list proves that they were deleted. A count of 0 does not.
  const hadNoConsumers = initialPositions === undefined && storedConsumers.length === 0;
  if (hadNoConsumers && !needsNewConsumers)
    return { positions: { consumers: [], missing: [], ahead: [], beforeConsumers: info, readAt: 0 }, state: listed };
  const positions = await readPositions(context, info, async () => storedConsumers);
  return { positions, state: await seeStream(context.session, info.config.name, context.now, context) };
}

/** Stores the messages of a changed stream, and checks it for losses. Returns undefined if it is postponed. */
async function readChanges(
  context: StoreContext,
  inspection: StreamInspection,
  followed: StreamEntry | undefined,
): Promise<(Reading & Pick<StoredChanges, "how">) | undefined> {
  const { observed, isInDoubt, reusable } = inspection;
  const storing = { ...context, restoredSegments: reusable?.segments };
  const last = lastBackupOf(inspection);
  const startState = isStale(inspection)
    ? await seeStream(context.session, observed.info.config.name, context.now, context)
    : observed;
  const { stored, how, checked, compared } =
    last && inspection.checked
      ? await storeChanges(storing, startState, {
          last,
          checked: inspection.checked,
          isInDoubt,
          restored: reusable?.base,
        })
      : await storeFirst(context, startState);
  const keys = await classifyKeys(context, sameStreamBackup(last, checked), stored);

  let history: Reading["history"];
  let purges: Reading["purges"];
  let removals: Reading["removals"];
  if (last) {
    const hasDiverged = checked?.kind === "diverged";
    const untruncated = inspection.intact?.untruncated;
    // An audit event dates a purge, and so leads to a later state than the last backup.
    const readsExpired = !hasDiverged && pendingPurges(context, last.entry.stream).length === 0;
    const expired = readsExpired
      ? await readExpired(context.repository, untruncated ?? last.record, stored, context)
      : undefined;
    const isContinued = how === "continued";
    const current = { ...stored, expired, checked, keys, isContinued, followedLoss: inspection.loss?.lost };
    history = await classifyHistory(context, last, current, untruncated);
    if (!history) return undefined;
    const { unreadable, restores } = inspection;
    // A restore may have given the sequences to other messages.
    if (unreadable && restores.length === 0)
      history = await withLossAfterUnreadable(context, history, { unreadable, earlier: last.record }, stored);
    if (history.difference) await ifWritable(markDifference(context.repository, history.difference));
    const found = await findRemovals(context, inspection, { stream: current, checked, followed });
    purges = await checkPurges(context, { last, history, stored, hasDiverged, counted: found.purges });
    const hasLoss = purges.loss !== undefined || history.notes.some(isLoss);
    removals = found.removals.filter(({ lowered }) => lowered || !hasLoss);
  } else if (inspection.lastEntry && inspection.restores.length === 0) {
    history = decideWithoutRecord(inspection.lastEntry, stored.info);
  }

  const unreadable = last ? inspection.unreadable : inspection.lastEntry;
  const isExplained = history?.pinned || history?.isExpectedDeletion || !inspection.restores.every(onlyPublishes);
  const uncompared =
    unreadable && !isExplained
      ? await findUncompared(context, { unreadable, earlier: last?.record }, stored)
      : undefined;

  const segments = await compactSegments(context, stored);
  const merged = await mergeSegments(context, { ...stored, segments }, last?.record);
  const positions = await readLostPositions(
    context,
    stored.info,
    ...consumerStates(inspection, { stored, checked, history }),
  );
  return { stored, how, checked, keys, history, purges, removals, uncompared, positions, merged, compared };
}

interface StoredChanges {
  readonly stored: StoredMessages;
  readonly how: "continued" | "whole";
  /** The verdict on the last backup, which reading the stream may have changed. */
  readonly checked?: CheckedBackup;
  readonly compared?: Reading["compared"];
}

interface CheckedBase {
  readonly last: LastBackup;
  readonly checked: CheckedBackup;
  /** All stored messages were compared. */
  readonly isInDoubt: boolean;
  readonly restored?: Reusable["base"];
}

/** Stores a stream that has no backup. An interrupted run may have left a checkpoint of it. */
async function storeFirst(context: StoreContext, startState: SeenStream): Promise<StoredChanges> {
  const resumed = await resumeFull(context, startState, undefined);
  if (resumed) return { stored: resumed, how: "continued" };
  return { stored: await storeAllMessages(context, startState, undefined), how: "whole" };
}

/** Continues the last backup if the server confirms it, and stores the whole stream otherwise. */
async function storeChanges(
  context: StoreContext,
  startState: SeenStream,
  { last, checked, isInDoubt, restored }: CheckedBase,
): Promise<StoredChanges> {
  const fetchState = (): Promise<SeenStream> =>
    seeStream(context.session, startState.info.config.name, context.now, context);
  const storeAll = async (state: SeenStream, verdict: CheckedBackup): Promise<StoredChanges> => {
    // After any other verdict, a checkpoint may have inherited the last backup's errors.
    const resumed = verdict.kind === "diverged" ? await resumeFull(context, state, last.record) : undefined;
    return { stored: resumed ?? (await storeAllMessages(context, state, last.record)), how: "whole", checked: verdict };
  };
  if (restored && (checked.kind === "unconfirmed" || checked.kind === "diverged")) {
    const result = await storeNewMessages(context, startState, restored.record, last.record.segments);
    if (result.kind === "stored") return { stored: result.stored, how: "whole", checked, compared: restored.compared };
    return await storeChanges(context, await fetchState(), { last, checked, isInDoubt });
  }
  if (checked.kind === "unconfirmed") {
    const all = await storeUnconfirmed(context, startState, last.record);
    if (all.kind === "diverged") return await storeAll(await fetchState(), all);
    return { stored: all.stored, how: "whole", checked };
  }
  const base = recordToContinue(last, checked);
  if (!base) return await storeAll(startState, checked);

  // If the check has replaced segments, a checkpoint would bring the old ones back.
  const resumed = base === last.record ? await resumeIncremental(context, startState, base) : undefined;
  const result = resumed ?? (await storeNewMessages(context, startState, base));
  if (result.kind !== "stored") return await storeAll(await fetchState(), result);
  const { stored } = result;
  if (isInDoubt || !sizeDisagrees(last.record, stored)) return { stored, how: "continued", checked };

  // The byte counts do not add up. Compare every stored message, and start over once.
  const fullCheck = await checkBackup(context, last, { info: stored.info, isInDoubt: true });
  return await storeChanges(context, await fetchState(), { last, checked: fullCheck, isInDoubt: true });
}
