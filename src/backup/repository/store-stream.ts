import type { StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import { withoutAside } from "../../jetstream/aside.ts";
import { isHeld as isHeldConsumer } from "../../jetstream/held-consumer.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import { markDifference } from "../../repository/reports/differences.ts";
import { ifWritable } from "../../repository/reports/reports.ts";
import { storedBytesOf, storeRecord } from "../../repository/snapshots/record-index.ts";
import { hasOpenLoss, type StreamEntry, type Unexpected } from "../../repository/snapshots/snapshot.ts";
import { packsOfRecord, type StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { formerConsumers } from "../loss/former-consumers.ts";
import { limitsLowered } from "../loss/limits-lowered.ts";
import { type CheckedBackup, checkBackup, type LastBackup } from "./check-backup.ts";
import { compactSegments } from "./compact-segments.ts";
import { type ComparedStream, compareWithBackup } from "./compare-with-backup.ts";
import { readConsumerStates } from "./consumer-states.ts";
import { findConsumersAhead, skippingText } from "./consumers-ahead.ts";
import { sizeDisagrees } from "./disagreement.ts";
import { comparedInFull, overdue } from "./due-slice.ts";
import { expiredHistories, withoutExpired } from "./expired-history.ts";
import type { JudgedBy } from "./followed-losses.ts";
import { readIntact } from "./intact-record.ts";
import { judgeHistory } from "./judge-history.ts";
import { judgeKeys } from "./judge-keys.ts";
import { type SeenStream, seeStream } from "./live-messages.ts";
import { mergeSegments } from "./merge-segments.ts";
import { resumeAfter, resumeAnew } from "./resume-stream.ts";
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
 * Stores the current state of one stream. `listed`: the stream from the account's list. `judgedBy`: its last backup.
 * Returns undefined if a restore is changing the stream.
 *
 * Throws what reading the stream and writing to the repository throw.
 */
export async function storeStream(
  context: StoreContext,
  listed: StreamInfo,
  judgedBy: JudgedBy | undefined,
): Promise<StoredInRun | undefined> {
  const { entry: before, loss } = judgedBy ?? {};
  const { session, repository, account, isSafety } = context;
  const { name } = listed.config;
  const intact = before && (await readIntact(repository, before.record, context.damaged));
  const known = intact?.record;
  const last = before && known && { entry: before, record: known };
  const current = await compareWithBackup(context, listed, known);
  const { seen, consumers, missing, isUnchanged, disagrees } = current;
  const isHeld = consumers.some(({ config }) => isHeldConsumer(config));
  const unexpected: Unexpected[] = [];
  const note = (code: Unexpected["code"], text: string): void =>
    void unexpected.push({ account, stream: name, code, text });
  if (missing.length > 0) {
    note(
      "consumers-missing",
      `these consumers do not answer and are stored as they were at the last backup, if at all: ${missing.join(", ")}`,
    );
  }
  if ((disagrees || (before && hasOpenLoss(before))) && context.restores.postpones({ account, stream: name }))
    return undefined;
  const ahead = await findConsumersAhead(context, session, seen.info, consumers);
  const noteSkipping = (former: StreamRecord["former"]): void => {
    const text = skippingText(ahead, former);
    if (text) note("consumer-ahead", text);
  };
  const isInDoubt = disagrees || (before !== undefined && context.isSuspect(before));
  const early: CheckedBackup | undefined =
    last && loss?.diverged !== undefined
      ? { kind: "diverged", reason: loss.diverged }
      : last && (await checkBackup(context, last, { info: seen.info, isInDoubt }));
  const isRight = early?.kind === "unread" || (early?.kind === "confirmed" && early.record === known);
  const isAheadKnown = ahead.every((one) =>
    known?.former?.some(({ name, cause }) => name === one && cause === "ahead"),
  );
  const expired = expiredHistories(context, seen.info);
  if (
    before &&
    !before.beforeLosses?.some((time) => expired.has(time)) &&
    intact?.isWhole &&
    isUnchanged &&
    isRight &&
    isAheadKnown &&
    context.restores.since(before).length === 0
  ) {
    noteSkipping(known?.former);
    const entry = { ...before, takenAt: context.started, vanishedAt: null, compared: early.compared, isSafety };
    return { entry, how: "unchanged", unexpected, isHeld };
  }
  const exactConsumers = await readConsumerStates(context, seen.info, consumers);
  // Consumers may have moved on since the stream was asked, and a comparison takes time. So it is asked again.
  const isStale = exactConsumers !== undefined || (early !== undefined && early.kind !== "unread");
  const first = isStale ? await seeStream(session, name, context.now, context) : seen;
  const { stored, how, checked } =
    last && early
      ? await storeChanges(context, first, { last, checked: early, isInDoubt })
      : await storeFirst(context, first);
  const { info, takenAt, live, through, exactThrough, marks } = stored;
  const continued = checked?.kind === "diverged" ? undefined : last;
  const keys = await judgeKeys(context, continued, stored);
  const judged = { ...stored, checked, keys, isContinued: how === "continued", lostOfLog: loss?.lost };
  const history = last && (await judgeHistory(context, last, judged));
  if (last && history === undefined) return undefined;
  const { notes = [], difference, pinned, start, beforeLosses: losses = before?.beforeLosses } = history ?? {};
  const beforeLosses = losses?.filter((time) => !expired.has(time));
  if (difference) await ifWritable(markDifference(repository, difference));
  for (const { code, text } of notes) note(code, text);
  if (stored.incomplete) note("incomplete", stored.incomplete);
  const earlier = (known?.before ?? []).filter(({ isRestart }) => !(isRestart && pinned?.isRestart));
  if (pinned && before && known) {
    // The older losses name their own packs.
    const packs = intact.isWhole ? packsOfRecord({ ...known, before: [] }) : before.packs;
    const kept = start ?? { record: before.record, packs, takenAt: known.takenAt, followed: loss?.followed };
    earlier.unshift({ ...kept, ...pinned });
  } else if (keys.deletion && earlier[0]?.deletion) {
    const { deletion, reason } = earlier[0];
    earlier[0] = { ...earlier[0], deletion: { ...deletion, ...keys.deletion }, reason: keys.reason ?? reason };
  }
  const former = formerConsumers(
    last && { record: last.record, takenAt: last.entry.takenAt, restores: context.restores.since(last.entry) },
    { config: info.config, consumers, ahead, sequences: live, isContinued: continued !== undefined, at: takenAt },
  );
  noteSkipping(former);
  const segments = await compactSegments(context, stored);
  const merged = await mergeSegments(context, { ...stored, segments }, known);
  const record: StreamRecord = {
    account,
    stream: name,
    created: info.created,
    serverVersion: session.api.serverVersion.text,
    config: withoutAside(info.config),
    state: withoutDeleted(info.state),
    consumers: exactConsumers ?? consumers,
    consumersAfter: sequenceOfConsumers(current, info),
    cluster: info.cluster?.name,
    takenAt,
    serverTime: info.ts,
    live,
    through,
    exactThrough,
    marks,
    segments: merged.segments,
    pages: known?.pages,
    before: withoutExpired(earlier, losses ?? [], expired),
    keyLevel: keys.level,
    lowered: continued && limitsLowered(continued, info.config, takenAt),
    former: former.length > 0 ? former : undefined,
    serverId: info.config.storage === "memory" ? session.api.connection.info?.server_id : undefined,
  };
  const addedBytes = storedBytesOf(stored.segments.filter(({ pack }) => !context.run.isUsable(pack)));
  const written = await storeRecord(context.run, record, addedBytes);
  const compared =
    !stored.isAllRead && checked && "compared" in checked ? checked.compared : comparedInFull(context.started);
  const entry: StreamEntry = {
    account,
    stream: name,
    takenAt,
    vanishedAt: null,
    record: written.record,
    packs: written.packs,
    beforeLosses: beforeLosses?.length ? beforeLosses : undefined,
    messages: exactThrough !== undefined && overwritesMessages(info.config) ? info.state.messages : live.count,
    lastSequence: through,
    compared: merged.differs ? overdue(compared) : compared,
    isSafety,
  };
  context.progress.finish(entry, unexpected.length > 0);
  return { entry, how, unexpected, isHeld };
}

/** A consumer that did not answer has an older state, and the sequences of a stream that was created again say nothing. */
function sequenceOfConsumers(
  { beforeConsumers, consumers, missing }: ComparedStream,
  info: StreamInfo,
): number | undefined {
  const isKnown = consumers.length > 0 && missing.length === 0 && beforeConsumers.created === info.created;
  return isKnown ? Math.min(beforeConsumers.state.last_seq, info.state.last_seq) : undefined;
}

/** The record's `live` field holds the same information more compactly. */
const withoutDeleted = ({ deleted: _deleted, ...state }: StreamState): StreamState => state as StreamState;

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
  if (checked.kind !== "unread" && checked.kind !== "confirmed") return await storeAll(first, checked);
  const base = checked.kind === "confirmed" ? checked.record : last.record;
  // A part still names the segments that the check has replaced.
  const resumed = base === last.record ? await resumeAfter(context, first, base) : undefined;
  const result = resumed ?? (await storeNewMessages(context, first, base));
  if (result.kind !== "stored") return await storeAll(await see(), result);
  const { stored } = result;
  if (isInDoubt || !sizeDisagrees(last.record, stored)) return { stored, how: "continued", checked };
  const inFull = await checkBackup(context, last, { info: stored.info, isInDoubt: true });
  return await storeChanges(context, await see(), { last, checked: inFull, isInDoubt: true });
}
