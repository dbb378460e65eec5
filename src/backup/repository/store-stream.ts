import { isHeld as isHeldConsumer } from "../../jetstream/held-consumer.ts";
import { markDifference } from "../../repository/reports/differences.ts";
import { ifWritable } from "../../repository/reports/reports.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { storedBytesOf, storeRecord } from "../../repository/snapshots/record-index.ts";
import type { StreamEntry, Unexpected } from "../../repository/snapshots/snapshot.ts";
import type { StoredConsumer } from "../../repository/snapshots/stream-record.ts";
import { type CheckedBackup, checkBackup, type LastBackup } from "./check-backup.ts";
import { checkPurges, pendingPurges } from "./check-purges.ts";
import { classifyHistory } from "./classify-history.ts";
import { classifyKeys } from "./classify-keys.ts";
import { compactSegments } from "./compact-segments.ts";
import { compareWithBackup } from "./compare-with-backup.ts";
import { decideBackup, notesOf, type Reading } from "./decide-backup.ts";
import {
  type FirstLook,
  hasDoubt,
  isStale,
  lastBackupOf,
  recordToContinue,
  sameStreamBackup,
  unchangedEntry,
  waitsForRestore,
} from "./decide-reading.ts";
import { sizeDisagrees } from "./disagreement.ts";
import { expiredHistories } from "./expired-history.ts";
import type { Loss } from "./find-loss.ts";
import type { JudgedBy } from "./followed-losses.ts";
import { readIntact } from "./intact-record.ts";
import { type SeenStream, seeStream } from "./live-messages.ts";
import { mergeSegments } from "./merge-segments.ts";
import { fitsStream, type Positions, readPositions, validatePositions } from "./read-positions.ts";
import { resumeAfter, resumeAnew } from "./resume-stream.ts";
import { hasSpentPins } from "./spent-pins.ts";
import type { StoreContext } from "./store-context.ts";
import { type StoredMessages, storeAllMessages, storeNewMessages } from "./store-messages.ts";

export interface StoredInRun {
  readonly entry: StreamEntry;
  /** "unchanged": no messages were stored. "continued": only new ones. "whole": all of them. */
  readonly how: "unchanged" | "continued" | "whole";
  readonly unexpected: readonly Unexpected[];
  /** A swap holds some of its consumers. */
  readonly isHeld: boolean;
}

/**
 * Stores the current state of one stream. `listed`: its state from after `context.positions` were read. `judgedBy`: its last backup.
 * Returns undefined if a restore is changing the stream.
 *
 * Throws what reading the stream and writing to the repository throw.
 */
export async function storeStream(
  context: StoreContext,
  listed: SeenStream,
  judgedBy: JudgedBy | undefined,
): Promise<StoredInRun | undefined> {
  const { session, account } = context;
  const stream = listed.info.config.name;
  const look = await lookAt(context, listed, judgedBy);
  if (!look) return undefined;
  const isHeld = look.consumers.some(({ config }) => isHeldConsumer(config));
  const named = (note: Loss): Unexpected => ({ account, stream, ...note });

  const unchanged = unchangedEntry(look, context);
  // The last backup may have seen a purge before its event was stored.
  if (unchanged && pendingPurges(context, stream).length === 0) {
    return { entry: unchanged, how: "unchanged", unexpected: notesOf(look, look.intact?.record).map(named), isHeld };
  }

  const reading = await readChanges(context, look);
  if (!reading) return undefined;
  const server = { serverVersion: session.api.serverVersion.text, serverId: session.api.connection.info?.server_id };
  const backup = decideBackup({ ...context, stream, ...server }, look, reading);
  const addedBytes = storedBytesOf(reading.stored.segments.filter(({ pack }) => !context.run.isUsable(pack)));
  const { record, packs } = await storeRecord(context.run, backup.record, addedBytes);
  const entry = { ...backup.entry, record, packs };
  const unexpected = notesOf(look, backup.record, reading).map(named);
  context.progress.finish(entry, unexpected.length > 0);
  return { entry, how: reading.how, unexpected, isHeld };
}

/** Compares a stream with its last backup. Returns undefined if a restore is changing the stream. */
async function lookAt(
  context: StoreContext,
  listed: SeenStream,
  judgedBy: JudgedBy | undefined,
): Promise<FirstLook | undefined> {
  const { repository, account, restores } = context;
  const { entry: before, loss } = judgedBy ?? {};
  const intact = before && (await readIntact(repository, before.record, context.damaged));
  const { positions, state } = await positionsOf(context, listed, intact?.record.consumers ?? []);
  const compared = await compareWithBackup(context, { listed: state, consumers: positions.consumers }, intact?.record);
  const { info } = compared.seen;
  if (waitsForRestore({ before, ...compared }) && restores.postpones({ account, stream: info.config.name }))
    return undefined;
  const checkedPositions = compared.isUnchanged ? positions : await validatePositions(context, info, positions);
  const current = { before, intact, loss, ...compared, ...checkedPositions };
  const last = lastBackupOf(current);
  const isInDoubt = hasDoubt(current, context.isSuspect);
  const checked: CheckedBackup | undefined =
    last && loss?.diverged !== undefined
      ? { kind: "diverged", reason: loss.diverged }
      : last && (await checkBackup(context, last, { info, isInDoubt }));
  const expired = expiredHistories(context, info);
  const arePinsSpent = last && context.run.hasPerStreamRetention && hasSpentPins(last, context.started);
  return {
    ...current,
    isInDoubt,
    checked,
    expired,
    hasSpentPins: arePinsSpent,
    restores: before ? restores.since(before) : [],
  };
}

/**
 * The positions that the run has read before any stream, and a state of the stream that is later than they are.
 *
 * A stream that had no consumers then is stored without any. A new consumer may have acknowledged work whose result is
 * in a stream that the run has already stored.
 */
async function positionsOf(
  context: StoreContext,
  listed: SeenStream,
  stored: readonly StoredConsumer[],
): Promise<{ readonly positions: Positions; readonly state: SeenStream }> {
  const { info } = listed;
  const early = context.positions.get(keyOf({ account: context.account, stream: info.config.name }));
  if (early && fitsStream(early, info)) return { positions: early, state: listed };
  // A safety backup must have every consumer, and a count of 0 does not prove that stored consumers were deleted.
  if (early === undefined && stored.length === 0 && !(context.isSafety && info.state.consumer_count > 0))
    return { positions: { consumers: [], missing: [], ahead: [], beforeConsumers: info, readAt: 0 }, state: listed };
  const positions = await readPositions(context, info, async () => stored);
  return { positions, state: await seeStream(context.session, info.config.name, context.now, context) };
}

/** Stores the messages of a stream that has changed, and judges its history. Returns undefined as `lookAt` does. */
async function readChanges(
  context: StoreContext,
  look: FirstLook,
): Promise<(Reading & Pick<StoredChanges, "how">) | undefined> {
  const { seen, isInDoubt } = look;
  const last = lastBackupOf(look);
  const first = isStale(look) ? await seeStream(context.session, seen.info.config.name, context.now, context) : seen;
  const { stored, how, checked } =
    last && look.checked
      ? await storeChanges(context, first, { last, checked: look.checked, isInDoubt })
      : await storeFirst(context, first);
  const keys = await classifyKeys(context, sameStreamBackup(last, checked), stored);
  const judged = { ...stored, checked, keys, isContinued: how === "continued", lostOfLog: look.loss?.lost };
  const history = last && (await classifyHistory(context, last, judged));
  if (last && !history) return undefined;
  if (history?.difference) await ifWritable(markDifference(context.repository, history.difference));
  const hasDiverged = checked?.kind === "diverged";
  const purges = last && history && (await checkPurges(context, { last, history, stored, hasDiverged }));
  const segments = await compactSegments(context, stored);
  const merged = await mergeSegments(context, { ...stored, segments }, last?.record);
  return { stored, how, checked, keys, history, purges, merged };
}

interface StoredChanges {
  readonly stored: StoredMessages;
  readonly how: "continued" | "whole";
  /** What the server says about the last backup, now that the stream was read. */
  readonly checked?: CheckedBackup;
}

interface CheckedBase {
  readonly last: LastBackup;
  readonly checked: CheckedBackup;
  /** All stored messages were compared. */
  readonly isInDoubt: boolean;
}

/** Stores a stream that has no backup. An earlier run may have stored a part of it. */
async function storeFirst(context: StoreContext, first: SeenStream): Promise<StoredChanges> {
  const resumed = await resumeAnew(context, first, undefined);
  if (resumed) return { stored: resumed, how: "continued" };
  return { stored: await storeAllMessages(context, first, undefined), how: "whole" };
}

/** Continues the last backup if the server confirms it, and stores the whole stream otherwise. */
async function storeChanges(
  context: StoreContext,
  first: SeenStream,
  { last, checked, isInDoubt }: CheckedBase,
): Promise<StoredChanges> {
  const see = (): Promise<SeenStream> => seeStream(context.session, first.info.config.name, context.now, context);
  const storeAll = async (seen: SeenStream, verdict: CheckedBackup): Promise<StoredChanges> => {
    // After any other verdict, a part may share the faults of the last backup.
    const resumed = verdict.kind === "diverged" ? await resumeAnew(context, seen, last.record) : undefined;
    return { stored: resumed ?? (await storeAllMessages(context, seen, last.record)), how: "whole", checked: verdict };
  };
  const base = recordToContinue(last, checked);
  if (!base) return await storeAll(first, checked);
  // A part still names the segments that the check has replaced.
  const resumed = base === last.record ? await resumeAfter(context, first, base) : undefined;
  const result = resumed ?? (await storeNewMessages(context, first, base));
  if (result.kind !== "stored") return await storeAll(await see(), result);
  const { stored } = result;
  if (isInDoubt || !sizeDisagrees(last.record, stored)) return { stored, how: "continued", checked };
  const inFull = await checkBackup(context, last, { info: stored.info, isInDoubt: true });
  return await storeChanges(context, await see(), { last, checked: inFull, isInDoubt: true });
}
