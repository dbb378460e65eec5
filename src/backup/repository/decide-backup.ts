import type { StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { joinSubjects } from "../../repository/snapshots/audit-event.ts";
import type { Compared, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import {
  type EarlierStream,
  packsOfRecord,
  type StoredConsumer,
  type StreamRecord,
} from "../../repository/snapshots/stream-record.ts";
import { countText } from "../../text/text.ts";
import { formerConsumers } from "../loss/former-consumers.ts";
import { limitsLowered } from "../loss/limits-lowered.ts";
import type { CheckedBackup } from "./check-backup.ts";
import type { CheckedPurges } from "./check-purges.ts";
import type { JudgedKeys } from "./classify-keys.ts";
import { comparedInFull, markComparisonOverdue } from "./comparison-slice.ts";
import { skippingText } from "./consumers-ahead.ts";
import type { History } from "./decide-history.ts";
import { type FirstLook, lastBackupOf, sameStreamBackup } from "./decide-reading.ts";
import { withoutExpiredHistory } from "./expired-history.ts";
import type { Loss } from "./find-loss.ts";
import type { MergedSegments } from "./merge-segments.ts";
import type { StoreContext } from "./store-context.ts";
import type { StoredMessages } from "./store-messages.ts";

/** What a run knows of a stream once its messages are stored. */
export interface Reading {
  readonly stored: StoredMessages;
  /** What the server says about the last backup, now that the stream was read. */
  readonly checked: CheckedBackup | undefined;
  readonly keys: JudgedKeys;
  /** Undefined without a last backup. */
  readonly history: History | undefined;
  readonly purges?: CheckedPurges | undefined;
  readonly merged: MergedSegments;
}

type RunFacts = Pick<StoreContext, "account" | "started" | "isSafety"> &
  Pick<StreamRecord, "stream" | "serverVersion" | "serverId">;

export interface NewBackup {
  readonly record: StreamRecord;
  /** It lacks the place of the record, which is not stored yet. */
  readonly entry: Omit<StreamEntry, "record" | "packs">;
}

/** The new record and entry of a stream that has changed. Pure. */
export function decideBackup(run: RunFacts, look: FirstLook, reading: Reading): NewBackup {
  const { account, stream, isSafety } = run;
  const { consumers, ahead, expired, restores } = look;
  const { stored, history, keys, purges, merged } = reading;
  const { info, takenAt, live, through, exactThrough, marks } = stored;
  const last = history?.isExpectedDeletion ? undefined : lastBackupOf(look);
  const continued = sameStreamBackup(last, reading.checked);
  const comparedLosses = history?.beforeLosses ?? look.before?.beforeLosses ?? [];
  const purge = purges?.loss;
  const losses = purge ? [...new Set([purge.note.backupAt, ...comparedLosses])].sort().reverse() : comparedLosses;
  const openLosses = losses.filter((time) => !expired.has(time));
  const former = formerConsumers(last && { record: last.record, takenAt: last.entry.takenAt, restores }, {
    config: info.config,
    consumers,
    ahead,
    sequences: live,
    isContinued: continued !== undefined,
    at: takenAt,
  });
  // After a rollback or a restore, the sequences in a carried state may belong to other messages.
  const keepsHistory = continued !== undefined && restores.length === 0;
  const pinned = withoutExpiredHistory(withPinned(pinnedBackups(look, reading), purge?.pinned), losses, expired);
  const dropsPins = look.hasSpentPins && openLosses.length === 0 && !history?.pinned;
  const record: StreamRecord = {
    account,
    stream,
    created: info.created,
    serverVersion: run.serverVersion,
    config: withoutAside(info.config),
    state: withoutDeleted(info.state),
    consumers: keepsHistory ? consumers : consumers.map(withoutCarriedState),
    consumersAfter: sequenceOfConsumers(look, info),
    cluster: info.cluster?.name,
    takenAt,
    serverTime: info.ts,
    live,
    through,
    exactThrough,
    marks,
    segments: merged.segments,
    pages: last?.record.pages,
    before: dropsPins ? [] : pinned,
    keyLevel: keys.level,
    lowered: continued && limitsLowered(continued, info.config, takenAt),
    former: former.length > 0 ? former : undefined,
    serverId: info.config.storage === "memory" ? run.serverId : undefined,
  };
  const hasReplacedValues = exactThrough !== undefined && overwritesMessages(info.config);
  const auditedUntil = purges?.auditedUntil ?? look.before?.auditedUntil;
  const entry = {
    account,
    stream,
    takenAt,
    vanishedAt: null,
    beforeLosses: openLosses.length > 0 ? openLosses : undefined,
    messages: hasReplacedValues ? info.state.messages : live.count,
    lastSequence: through,
    compared: comparedAfter(reading, run.started),
    isSafety,
    ...(auditedUntil && { auditedUntil }),
  };
  return { record, entry };
}

/** The earlier backups that the new record keeps, newest first. */
function pinnedBackups({ before, intact, loss }: FirstLook, { history, keys }: Reading): readonly EarlierStream[] {
  if (!before || !intact || history?.isExpectedDeletion) return [];
  const { record, isWhole } = intact;
  if (history?.pinned) {
    const { pinned, start } = history;
    // The older losses name their own packs.
    const packs = isWhole ? packsOfRecord({ ...record, before: [] }) : before.packs;
    const kept = start ?? { record: before.record, packs, takenAt: record.takenAt, followed: loss?.followed };
    const isSuperseded = ({ isRestart }: EarlierStream): boolean | undefined => isRestart && pinned.isRestart;
    return [{ ...kept, ...pinned }, ...record.before.filter((one) => !isSuperseded(one))];
  }
  const [newest, ...older] = record.before;
  if (!keys.deletion || !newest?.deletion) return record.before;
  // A mass deletion that an earlier backup has reported goes on.
  const deletion = { ...newest.deletion, ...keys.deletion };
  return [{ ...newest, deletion, reason: keys.reason ?? newest.reason }, ...older];
}

/** Inserts the state before a purge, which may be pinned already for another reason. */
function withPinned(pinned: readonly EarlierStream[], added: EarlierStream | undefined): readonly EarlierStream[] {
  if (!added) return pinned;
  const { same: [existing] = [], others = [] } = Object.groupBy(pinned, ({ takenAt }) =>
    takenAt === added.takenAt ? "same" : "others",
  );
  const at = [...new Set([...(existing?.purge?.at ?? []), ...(added.purge?.at ?? [])])].sort();
  const subjects = joinSubjects([existing?.purge ?? added.purge ?? {}, added.purge ?? {}]);
  const merged = { ...added, ...existing, purge: { ...added.purge, at, subjects } };
  return [merged, ...others].sort((a, b) => b.takenAt.localeCompare(a.takenAt));
}

function comparedAfter({ stored, checked, merged }: Reading, started: string): Compared {
  const keepsOldMessages = !stored.isAllRead && checked && "compared" in checked;
  const compared = keepsOldMessages ? checked.compared : comparedInFull(started);
  return merged.differs ? markComparisonOverdue(compared) : compared;
}

/** The value of `consumersAfter`. It is unknown if a consumer did not answer, or the stream was created again meanwhile. */
function sequenceOfConsumers({ beforeConsumers, consumers, missing }: FirstLook, info: StreamInfo): number | undefined {
  const isKnown = consumers.length > 0 && missing.length === 0 && beforeConsumers.created === info.created;
  return isKnown ? Math.min(beforeConsumers.state.last_seq, info.state.last_seq) : undefined;
}

const withoutCarriedState = ({ carriedState: _dropped, ...consumer }: StoredConsumer): StoredConsumer => consumer;

/** The record's `live` field holds the same information more compactly. */
const withoutDeleted = ({ deleted: _deleted, ...state }: StreamState): StreamState => state as StreamState;

/** What the run reports of a stream. `record`: the one that its entry names. An unchanged stream has no `reading`. Pure. */
export function notesOf(
  { missing, unlistedConsumers, ahead }: FirstLook,
  record: StreamRecord | undefined,
  reading?: Reading,
): readonly Loss[] {
  const notes: Loss[] = [];
  if (missing.length > 0) {
    const text = `${missing.length === 1 ? "consumer" : "consumers"} ${missing.join(", ")} did not respond. Consumer state from the last backup, if any, was kept`;
    notes.push({ code: "consumers-missing", text });
  }
  if (unlistedConsumers) {
    const text = `skipped ${countText(unlistedConsumers, "new consumer")} (consumers could not be listed)`;
    notes.push({ code: "consumers-missing", text });
  }
  notes.push(...(reading?.history?.notes ?? []));
  if (reading?.purges?.loss) notes.push(reading.purges.loss.note);
  if (reading?.stored.incomplete) notes.push({ code: "incomplete", text: reading.stored.incomplete });
  const skipping = skippingText(ahead, record?.former);
  if (skipping) notes.push({ code: "consumer-ahead", text: skipping });
  return notes;
}
