import { Flag } from "../../hints/flag.ts";
import { inTarget, type SuggestedCommand, suggested } from "../../hints/shell-command.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { MqttStream } from "../../jetstream/mqtt-streams.ts";
import type { TailOfBackup } from "../../repository/restores/restore-records.ts";
import type { AuditEvidence } from "../../repository/snapshots/loss-record.ts";
import type { StreamState } from "../../source/stream-state.ts";
import { newestTime } from "../../time/newest-time.ts";
import type { EndedStream } from "../job/loss-review.ts";
import { allKeysPattern, uncertainReason } from "../merge/keys/deleted-by-accident.ts";
import { entryWord, type KeysPlan } from "../plan/keys-plan.ts";
import type { DataGap, DataInBackup, LossReport } from "../plan/loss-report.ts";
import type { LossVerdict } from "./classify-loss.ts";
import type { Missing } from "./count-missing.ts";
import type { LeftInBackup } from "./left-in-backup.ts";

export interface JudgedLoss {
  /** The time of the last backup before it; RFC 3339. */
  readonly backup: string;
  /** When a backup last saw the stream without it, and when one first saw it. */
  readonly notBefore: string;
  readonly seenAt: string | undefined;
  /** An earlier restore has brought back a part, and so has covered the traces of the loss. */
  readonly isPartlyRestored?: boolean | undefined;
  /** The request that caused it. */
  readonly audit?: AuditEvidence | undefined;
  /** Set if the accident was repeated: a time at or after its last event. */
  readonly repeatedAt?: string | undefined;
  /** The restore has read that backup. */
  readonly isRead: boolean;
  /** That backup was not restored, and cannot be read in full. */
  readonly isDamaged?: boolean | undefined;
  readonly verdict: LossVerdict;
  /** What the comparison with the server has found. */
  readonly missing?: Missing | undefined;
  /** An earlier restore has brought back this tail of that backup. */
  readonly earlierTail?: TailOfBackup | undefined;
  /** The restore has left out the oldest messages of that backup. */
  readonly isOfTail?: boolean | undefined;
}

/** All that the report of one stream is made from. */
export interface StreamFacts extends Pick<EndedStream, "plan" | "returned" | "done" | "isLossConcealed"> {
  /** The stream as the job found it. */
  readonly before: StreamInfo | undefined;
  /** Newest first. */
  readonly losses: readonly JudgedLoss[];
  /** What a cut has left in a backup that precedes no loss. */
  readonly leftInSource: Missing | undefined;
  /** What the stream lacks of the backups that were read. Undefined: none was read, or the comparison has failed. */
  readonly left: LeftInBackup | undefined;
  /** The restore undoes a removal, which may have taken messages that no backup has. */
  readonly undoesRemoval?: boolean | undefined;
  /** The request is for all that the stream has lost. */
  readonly wantsAll: boolean;
  /** The request is for a whole stream, so a loss that stays open makes the result incomplete. */
  readonly wantsWholeStream?: boolean | undefined;
  /** Set if the restore has left out nothing but history. */
  readonly tail?: TailOfBackup | undefined;
  /** The record of the restore makes `leftInSource` an open loss. */
  readonly isHistoryOpen?: boolean | undefined;
  /** The repository gets the result. Otherwise a loss that no backup has seen is open only from the next backup on. */
  readonly isRecorded: boolean;
  /** False: the repository could not be read. */
  readonly isChecked: boolean;
  /** How many damaged messages were left out. */
  readonly unreadable: number;
  readonly startedAt: string;
  readonly endedAt: string;
  /** The newest backup that was read. */
  readonly source: {
    readonly location: string;
    /** Undefined for a directory. */
    readonly state: StreamState | undefined;
    /** The time of the oldest backup that was read. */
    readonly oldest: string | undefined;
    /** Of a directory: the time of its last message. */
    readonly lastTime: string | null;
    /** It is a backup of these very servers and this account. */
    readonly canUndo: boolean;
    /** It is from the servers that `site move` has displaced. */
    readonly isSetAside?: boolean | undefined;
    /** It is of another account, such as this one before a rename, and precedes an open loss there. */
    readonly isLostInOtherAccount?: boolean | undefined;
    /** Set if it is of another site than the servers: the names of both. */
    readonly sites?: { readonly from: string; readonly to: string } | undefined;
    /** It is a directory, and no repository was looked at. */
    readonly isAlone: boolean;
  };
  /** What a command has to call the stream. */
  readonly typedName: string;
}

/** The stream's own losses, after a restore of another stream's backups into it. */
export interface TargetFacts extends Pick<StreamFacts, "plan" | "before" | "losses" | "startedAt" | "typedName"> {
  /** The name of the target site, if the backups are from another one. */
  readonly site: string | undefined;
}

/** Pure. */
export function reportLosses(facts: StreamFacts): LossReport {
  const { plan, returned: count } = facts;
  const { stream, keys } = plan;
  const unit = keys ? entryWord(keys.kind) : "message";
  const finders = [lacking, leftOut, lowered, rewritten, lostConsumers, replaced, unclear, unchecked];
  const parts = finders.flatMap((find) => find(facts));
  return {
    back: [{ stream, count, unit }],
    onlyInBackup: parts.map((one) => ({ stream, count: null, unit, backup: null, isOpen: false, ...one })),
    inNoBackup: gaps(facts).map((one) => ({ stream, ...one, ...(facts.source.isAlone && { isOfDirectory: true }) })),
  };
}

/** Adds the target's own losses to the report about the restored backups. Pure. */
export function withTargetLosses(report: LossReport, facts: TargetFacts): LossReport {
  const { plan, losses, typedName, site } = facts;
  const { stream, config } = plan;
  // Without the name, the command would get the flags of this restore, and read the other site's backups.
  const undo = suggested`relight undo ${typedName} ${{ typed: site ? [Flag.site, site] : [] }}`;
  const lacked = losses.flatMap(({ backup, missing, isDamaged }): DataInBackup | [] => {
    if (!missing || missing.count === 0) return [];
    const part = { stream, count: missing.count, unit: missing.unit, backup, isOpen: true };
    return isDamaged ? { ...part, reason: "damaged", command: null } : { ...part, reason: "missing", command: undo };
  });
  const ownGaps = (config.mirror || config.sealed ? [] : losses).map(
    ({ notBefore: from, seenAt }): DataGap => ({ stream, from, until: lostBy(facts, from, seenAt), messages: null }),
  );
  const newGaps = ownGaps.filter((gap) => !report.inNoBackup.some((reported) => includesGap(reported, gap)));
  const otherGaps = report.inNoBackup.filter((reported) => !newGaps.some((gap) => includesGap(gap, reported)));
  return { ...report, onlyInBackup: [...lacked, ...report.onlyInBackup], inNoBackup: [...otherGaps, ...newGaps] };
}

const includesGap = (outer: DataGap, inner: DataGap): boolean =>
  outer.messages === null &&
  inner.messages === null &&
  (outer.from ?? "") <= (inner.from ?? "") &&
  outer.until >= inner.until;

type Part = Pick<DataInBackup, "reason" | "command"> & Partial<DataInBackup>;

/** Whether the stream had lost something. Otherwise what it lacks is the work of its limits and its applications. */
export const hadLoss = (
  { plan, returned, before }: Pick<StreamFacts, "plan" | "returned" | "before">,
  lossCount: number,
): boolean =>
  lossCount > 0 ||
  !before ||
  plan.merge?.found === "created-anew" ||
  (plan.action === "merge" && returned > 0 && !plan.keys?.to);

/** Like `hadLoss`, but also if the loss is recorded for other servers or another account. */
const isAfterLoss = (facts: StreamFacts): boolean =>
  hadLoss(facts, facts.losses.length) || Boolean(facts.source.isSetAside || facts.source.isLostInOtherAccount);

/** The time of the last backup before the loss that the restore is about. Null for a directory. */
const backupTime = ({ losses, source }: StreamFacts): string | null =>
  losses.find(({ isRead }) => isRead)?.backup ?? source.state?.entry.takenAt ?? null;

function lacking(facts: StreamFacts): Part[] {
  const { losses, leftInSource, source, typedName } = facts;
  const asRead = (part: Part, isRead = true): Part =>
    isRead && facts.unreadable > 0
      ? { ...part, reason: "damaged", count: facts.unreadable, unit: "message", command: null }
      : part;
  const parts = losses.flatMap((loss): Part | [] => {
    const { backup, verdict, missing, isRead, seenAt, isPartlyRestored, isOfTail, earlierTail } = loss;
    const isGivenUp = verdict === "given-up";
    const isOpen = !isGivenUp && (facts.isRecorded || seenAt !== undefined || isPartlyRestored === true);
    const wanted = facts.wantsAll && { isWanted: true as const };
    // An undo would fail.
    if (loss.isDamaged && missing?.count !== 0) return { reason: "damaged", backup, isOpen, command: null, ...wanted };
    if (isGivenUp) return { reason: "later", backup, command: suggested`relight undo ${typedName} --at ${backup}` };
    if (!missing || missing.count === 0 || verdict === "incomplete") return [];
    const { count, unit, hasExpired, isRevisions } = missing;
    const counted = {
      count,
      unit,
      backup,
      isOpen,
      ...wanted,
      ...(facts.wantsWholeStream && { isWanted: true as const }),
    };
    if (isRevisions) return { ...counted, reason: "revisions", command: restoreCommand(facts, backup, "side-by-side") };
    const undo = suggested`relight undo ${typedName} ${{ typed: hasExpired ? [Flag.liftMaxAge] : [] }}`;
    const part: Part = { ...counted, reason: "missing", command: uncertainKeysCommand(facts) ?? undo };
    const unreadTail = isRead ? undefined : earlierTail;
    return asHistory(facts, asRead(part, isRead), isOfTail ? facts.tail : unreadTail);
  });
  if (!leftInSource || leftInSource.count === 0) return parts;
  const backup = source.state?.entry.takenAt ?? null;
  return [
    ...parts,
    asHistory(
      facts,
      asRead({
        reason: "missing",
        count: leftInSource.count,
        unit: leftInSource.unit,
        backup,
        isOpen: facts.isHistoryOpen ?? false,
        command: restoreCommand(facts, backup, "merge"),
      }),
      facts.tail,
    ),
  ];
}

/** A plain undo would skip the keys that may have been deleted on purpose again. */
function uncertainKeysCommand({ plan: { keys }, typedName }: StreamFacts): SuggestedCommand | undefined {
  if (!keys?.keys.some(({ reason }) => reason === uncertainReason)) return undefined;
  return suggested`relight undo ${typedName} --key ${allKeysPattern(keys.kind)}`;
}

function asHistory(facts: StreamFacts, part: Part, tail: TailOfBackup | undefined): Part {
  if (!tail) return part;
  const { source, typedName } = facts;
  const withoutState = { ...facts, source: { ...source, state: undefined } };
  const time = tail.chosenAt ?? part.backup ?? null;
  const copyCommand = restoreCommand(withoutState, time, "side-by-side");
  const merge = suggested`relight restore ${tail.chosenAt ?? "latest"} ${typedName} --if-exists merge`;
  const command = part.isOpen ? merge : restoreCommand(withoutState, time, "merge");
  return { ...part, reason: "history", command, copyCommand, expiresAt: tail.expiresAt, site: source.sites?.from };
}

/** `how`: the value of `--if-exists`. */
function restoreCommand({ source, typedName }: StreamFacts, time: string | null, how: string): SuggestedCommand {
  // Once the servers have backups of their own, a command without these names would read those.
  const typed = source.sites ? [Flag.site, source.sites.from, Flag.toSite, source.sites.to] : [];
  // A time selects among the site's own backups, so only its id reaches a set-aside snapshot.
  const moment = (source.isSetAside ? source.state?.chosenSnapshot : undefined) ?? source.state?.chosenAt ?? time;
  return time === null
    ? suggested`relight stream restore ${source.location} --if-exists ${how}`
    : suggested`relight restore ${moment} ${typedName} --if-exists ${how} ${{ typed }}`;
}

const withFlag = (command: SuggestedCommand, flag: string): SuggestedCommand => ({
  ...command,
  words: [...command.words, flag],
});

/** What the stream lacks of the backups that were read. Without a loss, limits and consumers have removed it as usual. */
function leftOut(facts: StreamFacts): Part[] {
  const { left, losses, plan, source, typedName } = facts;
  // A stream that has diverged from the backup has lost messages, also if no loss is recorded in this account.
  const isLost = isAfterLoss(facts) || plan.merge?.found === "went-back";
  const limited = isLost ? withoutRoom(facts) : [];
  const backup = backupTime(facts);
  const isUncounted = !left && (plan.merge ?? facts.done) && !losses.some(({ isRead }) => isRead);
  if (isUncounted && facts.wantsAll) {
    const command = withFlag(restoreCommand(facts, backup, "merge"), Flag.dryRun);
    return [...limited, { reason: "unchecked", command, isWanted: true }];
  }
  // The comparison after a partial restore has counted these messages already.
  if (!left || losses.some(({ isRead, verdict }) => isRead && verdict === "compare")) return limited;

  const incomplete = losses.filter(({ verdict }) => verdict === "incomplete");
  const isOpen = incomplete.some(({ seenAt }) => facts.isRecorded || seenAt !== undefined);
  const partOf = (reason: Part["reason"], count: number, command: SuggestedCommand): Part[] =>
    count > 0 ? [{ reason, count, unit: "message", backup, isOpen, command, isWanted: true }] : [];
  // Only an open loss tells a queue's lost jobs from finished ones. An undo would take back only the newest loss.
  const mergeAll = suggested`relight restore latest ${typedName} --if-exists merge`;
  const again = isOpen ? mergeAll : restoreCommand(facts, backup, "merge");
  const missing = partOf("missing", left.missing, again);
  if (!isLost) return missing;
  const copy = restoreCommand(facts, backup, "side-by-side");
  const withExpired = withFlag(isOpen || !removesAcknowledged(plan.config) ? again : copy, Flag.liftMaxAge);
  // A server drops a message whose TTL is over from any stream.
  const read =
    backup === null
      ? suggested`relight archive export ${source.location}`
      : suggested`relight export ${source.state?.chosenAt ?? backup} ${typedName} ${{ typed: source.sites ? [Flag.site, source.sites.from] : [] }}`;
  const isExpiryListed = limited.length > 0 && listsMaxAge(facts);
  const isLimitWanted = left.limit > 0 || (isExpiryListed && left.expired > 0);
  return [
    ...missing,
    ...limited.map((part) => (isLimitWanted ? { ...part, isWanted: true as const } : part)),
    ...partOf("expired", isExpiryListed ? 0 : left.expired, withExpired),
    ...partOf("ttl", left.ttl, read),
    ...partOf("revisions", left.revisions, copy),
  ];
}

/** What an unchanged `max_age` removes would be gone without the loss too, unless it has made an undo fail. */
function listsMaxAge({ plan, isRecorded, losses }: StreamFacts): boolean {
  const isRefused = plan.action === "skip" && !isRecorded && losses.some(({ isRead }) => isRead);
  return isRefused || (plan.merge?.otherSettings?.includes("max_age") ?? false);
}

function withoutRoom(facts: StreamFacts): Part[] {
  const { removedAgain = [], otherSettings = [] } = facts.plan.merge ?? {};
  const count = removedAgain
    .filter(({ limit }) =>
      limit === "max_age"
        ? listsMaxAge(facts)
        : limit === "max_msgs" || limit === "max_bytes" || otherSettings.includes(limit),
    )
    .reduce((sum, { messages }) => sum + messages, 0);
  if (count === 0) return [];
  const backup = backupTime(facts);
  const copyCommand = restoreCommand(facts, backup, "side-by-side");
  const { losses, isRecorded, source, typedName } = facts;
  // A merge that has room for nothing is not recorded, so it resolves no loss.
  const unresolved = losses.filter(({ isRead, verdict }) => verdict === "incomplete" || (isRead && !isRecorded));
  const isListedAsRestored = isRecorded && !facts.left?.limit;
  if ((source.isLostInOtherAccount || source.isSetAside) && !isListedAsRestored)
    return [
      {
        reason: "limits",
        count,
        backup,
        isOpen: true,
        isWanted: true,
        command: restoreCommand(facts, "latest", "merge"),
        copyCommand,
      },
    ];
  if (unresolved.length === 0 || !source.canUndo) return [{ reason: "limits", count, backup, command: copyCommand }];
  const isOpen = isRecorded || unresolved.some(({ seenAt }) => seenAt !== undefined);
  const isExpired = removedAgain.every(({ limit }) => limit === "max_age");
  const command = suggested`relight undo ${typedName} ${{ typed: isExpired ? [Flag.liftMaxAge] : [] }}`;
  const backlog = isExpired && facts.left?.expired ? ({ reason: "expired", count: facts.left.expired } as const) : {};
  return [{ reason: "limits", count, ...backlog, backup, isOpen, isWanted: true, command, copyCommand }];
}

function lowered({ source: { state }, typedName }: StreamFacts): Part[] {
  const backup = state?.beforeLowerLimit;
  return backup ? [{ reason: "lowered", backup, command: suggested`relight undo ${typedName}` }] : [];
}

/** A command with more keys than this is not worth reading. */
const typedKeys = 10;

function rewritten(facts: StreamFacts): Part[] {
  const { plan, source, typedName } = facts;
  const { entry, baselineAt } = source.state ?? {};
  // A bucket that is created from a backup in the middle of its incident gets that one's values, and no key is compared.
  if (!facts.before && source.canUndo && entry?.messages && baselineAt && entry.takenAt > baselineAt) {
    const command = suggested`relight undo ${typedName} --at ${baselineAt}`;
    const unit = plan.stream.startsWith("OBJ_") ? "object" : "key";
    return facts.losses.some(({ backup }) => backup > baselineAt)
      ? [{ reason: "rewritten", count: null, unit, names: [], backup: baselineAt, command, isOfWholeBucket: true }]
      : [];
  }
  if (!isAfterLoss(facts)) return [];
  const { rewritten: kept, fromIncident } = plan.keys ?? {};
  return [
    ...(fromIncident ? [{ ...previousValues(facts, fromIncident), isFromIncident: true }] : []),
    ...(kept ? [previousValues(facts, kept)] : []),
  ];
}

function previousValues(facts: StreamFacts, { count, names }: NonNullable<KeysPlan["rewritten"]>): Part {
  const { source, typedName } = facts;
  const backup = source.state?.baselineAt ?? backupTime(facts);
  // A star in the name of an object would select others too.
  const isNamed = count <= typedKeys && !names.some((name) => name.includes("*"));
  const keys = { typed: isNamed ? names.flatMap((name) => [Flag.key, name]) : [] };
  const command = source.canUndo
    ? suggested`relight undo ${typedName} --at ${backup} ${keys}`
    : restoreCommand(facts, backup, "replace");
  const isOfWholeBucket = !isNamed || !source.canUndo;
  return { reason: "rewritten", count, names, backup, command, isOfWholeBucket, isOpen: source.isSetAside === true };
}

function lostConsumers(facts: StreamFacts): Part[] {
  const names = facts.plan.keys?.lostConsumers;
  return names ? [{ reason: "consumers", names, backup: backupTime(facts), isWanted: true, command: null }] : [];
}

function replaced({ plan: { leaving }, done, typedName }: StreamFacts): Part[] {
  const { safety, safetySnapshot } = done ?? {};
  if (leaving?.messages === 0 || (safety ?? safetySnapshot) === undefined) return [];
  const command = safety
    ? suggested`relight stream restore ${safety} --if-exists side-by-side`
    : inTarget(suggested`relight restore ${safetySnapshot} ${typedName} --if-exists side-by-side`);
  return [{ reason: "replaced", count: leaving?.messages ?? null, command }];
}

/** Jobs that left a queue without a recorded loss. An earlier backup may have more of them than the one that was read. */
function unclear(facts: StreamFacts): Part[] {
  const { state } = facts.source;
  const skipped = facts.plan.merge?.consumed ?? 0;
  const isCountedByLoss = facts.losses.some(({ isRead, missing }) => isRead && missing?.count);
  if ((skipped === 0 || isCountedByLoss) && !state?.unclear) return [];
  if (!state) return [{ reason: "unclear", count: skipped, command: restoreCommand(facts, null, "side-by-side") }];
  const readBackup = state.chosenAt ?? state.entry.takenAt;
  const backup = state.unclear?.backup ?? readBackup;
  const count = backup === readBackup && skipped > 0 ? skipped : null;
  const command = suggested`relight undo ${facts.typedName} --at ${backup}`;
  if (state.unclear?.isProven && facts.losses.some((loss) => loss.backup === backup)) return [];
  if (state.unclear?.isProven)
    return [{ reason: "missing", backup, command, ...(facts.wantsAll && { isWanted: true }) }];
  return [{ reason: "unclear", backup, count, command }];
}

function unchecked(facts: StreamFacts): Part[] {
  const { isChecked, plan, done, source } = facts;
  if (!isChecked) return [{ reason: "unchecked", command: suggested`relight status` }];
  // Each backup of a queue has other jobs, and only the chosen one was compared.
  const isQueue = plan.merge && removesAcknowledged(plan.config);
  const isAtTimeWithoutLoss = source.state?.chosenAt !== undefined && facts.losses.length === 0;
  // The counters that would prove a purge after the last backup are gone.
  const mayHidePurge = facts.isLossConcealed && !source.state?.isLatest;
  if (isQueue && source.canUndo && (isAtTimeWithoutLoss || mayHidePurge))
    return [
      { reason: "unchecked", backup: backupTime(facts), command: suggested`relight snapshots ${facts.typedName}` },
    ];
  // Only the backups of its own site tell whether a stream that exists has lost something.
  const isSkipped = !(done ?? plan.merge ?? plan.keys) && !source.canUndo;
  if (!isSkipped) return [];
  return [{ reason: "unchecked", command: withFlag(restoreCommand(facts, backupTime(facts), "merge"), Flag.dryRun) }];
}

function gaps(facts: StreamFacts): Omit<DataGap, "stream">[] {
  const { plan, losses, source } = facts;
  const { merge, keys, config } = plan;
  // A mirror copies again what it lacks, and a sealed stream got nothing.
  if (config.mirror || config.sealed) return [];
  // A server acknowledges and drops the messages for sessions that it has lost, so the safety backup lacks them.
  if (plan.stream === MqttStream.messages && plan.action === "replace" && facts.done)
    return [{ from: source.oldest ?? source.lastTime, until: facts.endedAt, messages: null, endsAtRestore: true }];
  const unknownWrites = keys?.to &&
    keys.unknownWrites && { from: keys.unknownWrites.since, until: keys.to, messages: null };
  const mayHaveLoss = hadLoss(facts, losses.length) || facts.undoesRemoval || facts.isLossConcealed;
  if (!mayHaveLoss) return unknownWrites ? [unknownWrites] : [];
  const hasNone = keys ? !keys.to && !keys.unknownWrites : merge?.inNoBackup === 0;
  const counted = merge?.inNoBackup ?? null;
  if (losses.length === 0) {
    const from = source.oldest ?? source.lastTime;
    // No backup has reported this loss. If later ones were read too, it may have gone on until the end.
    const until = from === (source.state?.entry.takenAt ?? from) ? lostBy(facts, from, undefined) : facts.endedAt;
    return hasNone ? [] : [{ from, until, messages: counted }];
  }
  return losses.flatMap(({ notBefore: from, seenAt, isRead, isPartlyRestored, verdict, audit, repeatedAt = "" }) => {
    // A plan counts for all backups together, and from the sequences of the live stream.
    const isCounted = isRead && losses.length === 1 && !isPartlyRestored;
    if (isCounted && hasNone) return [];
    const isDated = audit !== undefined && !audit.isRepeated && audit.at > from;
    const lastEventAt = repeatedAt < facts.startedAt ? repeatedAt : facts.startedAt;
    const until = newestTime([lostBy(facts, from, isDated ? audit.at : seenAt), lastEventAt]);
    const gap = { from, until, messages: isCounted ? counted : null };
    if (!isCounted || verdict === "compare" || verdict === "given-up" || counted !== null) return gap;
    const atLeast = audit?.jobs?.minUnsaved ?? 0;
    const atMost = audit?.jobs?.maxUnsaved;
    if (atMost === atLeast) return atMost === 0 ? [] : { ...gap, messages: atMost };
    return { ...gap, ...(atLeast > 0 && { atLeast }), ...(atMost !== undefined && atMost > atLeast && { atMost }) };
  });
}

/** The earliest time at which the loss is known to have happened. */
function lostBy(
  { before, plan, startedAt }: Pick<StreamFacts, "before" | "plan" | "startedAt">,
  from: string | null,
  seenAt: string | undefined,
): string {
  const firstLive = before && before.state.messages > 0 ? before.state.first_ts : undefined;
  const wasPurged = firstLive !== undefined && Date.parse(firstLive) > Date.parse(from ?? "");
  // On older servers an update changes the time of creation too.
  const createdAnew = plan.merge?.found === "continued" ? undefined : before?.created;
  const signs = [seenAt, createdAnew, wasPurged ? firstLive : undefined].map((time) => Date.parse(time ?? ""));
  const later = signs.filter((ms) => ms > Date.parse(from ?? ""));
  return new Date(Math.max(Math.min(Date.parse(startedAt), ...later), Date.parse(from ?? "") || 0)).toISOString();
}
