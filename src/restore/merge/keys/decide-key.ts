import { isoTime } from "../../../formats/directory/archive-facts.ts";
import type { HeaderField } from "../../../formats/header-block.ts";
import { isText } from "../../../formats/subjects/subject-text.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { limitOf } from "../../../jetstream/limit-of.ts";
import { groupDigits } from "../../../text/text.ts";
import { isWrite, type PlannedKey } from "../../plan/keys-plan.ts";
import { type BucketEntry, endOfLife } from "./bucket-entry.ts";
import { uncertainReason } from "./deleted-by-accident.ts";
import { conditionalHeaders } from "./entry-headers.ts";
import type { KeyHistory } from "./key-history.ts";
import type { KeysSituation, KeyWrite, OldEntry } from "./keys-situation.ts";

/**
 * Why a key is left alone.
 * - `absent`: it neither had a value nor has one.
 * - `unchanged`: it has the wanted value.
 * - `newer`: it was written after the backup.
 * - `rewritten`: the same, and it had another value before the loss, which the report points out.
 */
type Skipped = "absent" | "unchanged" | "newer" | "rewritten";

type Action = PlannedKey["action"] | Exclude<Skipped, "rewritten">;

/** Decides what happens to one key. A change expects the key's current revision, so it cannot overwrite a later one. */
export function decideKey(key: string, history: KeyHistory, situation: KeysSituation): KeyWrite | Skipped {
  const liveEntry = situation.live.newest.get(key);
  const wantedValue = valueToRestore(history.wanted.get(key), situation);
  const action = wantedValue
    ? actionForValue(key, wantedValue, history, situation)
    : actionForAbsence(key, history, situation);
  if (action === "absent" || action === "unchanged" || action === "newer") {
    return classifySkipped(key, action, history, situation);
  }
  const value = wantedValue && { writtenAt: isoTime(wantedValue.entry.time), bytes: wantedValue.entry.bytes };
  const changedAt = liveEntry && isoTime(liveEntry.time);
  const write = {
    planned: { key, action, revision: liveEntry?.sequence ?? 0, changedAt, value },
    live: liveEntry,
    old: wantedValue,
  };
  const reason = findReasonAgainst(write, history, situation);
  return reason ? { ...write, planned: { ...write.planned, action: "impossible", reason } } : write;
}

/** Undefined if the key was deleted, or had expired by the point in time. */
function valueToRestore(
  wanted: OldEntry | undefined,
  { to: pointInTime, live: liveBucket }: KeysSituation,
): OldEntry | undefined {
  if (!wanted || !isValue(wanted.entry)) return undefined;
  const expiresAt = endOfLife(wanted.entry, wanted.from.origin.config.max_age);
  if (!pointInTime || expiresAt === undefined) return wanted;
  const hadExpired = expiresAt <= BigInt(pointInTime.getTime()) * 1_000_000n;
  // The lifetime may have been raised since the backup.
  const isStillStored = liveBucket.atMoment.get(wanted.entry.name)?.time === wanted.entry.time;
  return hadExpired && !isStillStored ? undefined : wanted;
}

/** An entry without a fingerprint is a delete marker. */
const isValue = (entry: BucketEntry | undefined): boolean => entry?.fingerprint !== undefined;

/** For a key that should have no value. */
function actionForAbsence(key: string, history: KeyHistory, situation: KeysSituation): Action {
  // The key was purged from the bucket, but a mirror serves it until it receives a delete marker.
  if (history.onlyInMirrors.has(key)) return "delete";
  if (!isValue(situation.live.newest.get(key))) return "absent";
  return mayOverwrite(key, history, situation) ? "delete" : "newer";
}

/** `bring-back` restores a key that has no value, and `change-back` overwrites a live value. */
function actionForValue(key: string, wantedValue: OldEntry, history: KeyHistory, situation: KeysSituation): Action {
  const liveEntry = situation.live.newest.get(key);
  if (!liveEntry) return restoreUnlessExpired(wantedValue, situation);
  if (liveEntry.fingerprint === wantedValue.entry.fingerprint) {
    // A purge can remove the chunks of an object and leave its metadata.
    return situation.live.isWhole(liveEntry) ? "unchanged" : restoreUnlessExpired(wantedValue, situation);
  }
  const isDeletedByAccident = history.deleted.has(liveEntry);
  if (!isDeletedByAccident && !mayOverwrite(key, history, situation)) return "newer";
  return isValue(liveEntry) ? "change-back" : restoreUnlessExpired(wantedValue, situation);
}

function mayOverwrite(key: string, { wanted }: KeyHistory, situation: KeysSituation): boolean {
  const { to: pointInTime, live: liveBucket } = situation;
  return pointInTime !== undefined || wasRolledBack(liveBucket.newest.get(key), wanted.get(key)?.entry, situation);
}

/** Whether a backup has a later revision than the live one, as after a server has returned with an old disk. */
function wasRolledBack(
  liveEntry: BucketEntry | undefined,
  backedUp: BucketEntry | undefined,
  { isForeign, predatesBackup = false }: KeysSituation,
): boolean {
  if (isForeign || !liveEntry || !backedUp) return false;
  return (predatesBackup || liveEntry.sequence < backedUp.sequence) && liveEntry.time < backedUp.time;
}

function restoreUnlessExpired({ entry }: OldEntry, { info, now }: KeysSituation): Action {
  const expiresAt = endOfLife(entry, info.config.max_age);
  return expiresAt !== undefined && expiresAt <= now ? "expired" : "bring-back";
}

/** A key may match a backup from after the loss, so the report compares it with its value before the loss. */
function classifySkipped(
  key: string,
  action: Skipped,
  history: KeyHistory,
  { to: pointInTime, live: liveBucket }: KeysSituation,
): Skipped {
  const valueBeforeLoss = history.beforeLoss.get(key)?.entry.fingerprint;
  if (valueBeforeLoss === undefined) return action === "unchanged" && !pointInTime ? "newer" : action;
  const liveEntry = liveBucket.newest.get(key);
  // After a compaction, only a backup shows that the application deleted the key.
  const isStateKnown = liveEntry !== undefined || history.deleted.causeOf(key) === "unrelated";
  return isStateKnown && liveEntry?.fingerprint !== valueBeforeLoss ? "rewritten" : action;
}

/** Why a planned change must not or cannot be made. Undefined if it can go ahead. */
function findReasonAgainst(
  write: KeyWrite,
  { gap, deleted }: KeyHistory,
  situation: KeysSituation,
): string | undefined {
  // A gap means that some writes before the point in time are unknown. They may have set any key, so none is deleted.
  if (gap && !write.old) {
    return gap.isBeforeBackups
      ? "no backup is old enough to contain the value"
      : "its value at the specified time may not have been backed up";
  }
  const { key, action } = write.planned;
  // Selecting a key is the operator's decision to restore it.
  const needsDecision = action === "bring-back" && situation.selection.isAll && deleted.causeOf(key) === "uncertain";
  return findWriteObstacle(write, situation) ?? (needsDecision ? uncertainReason : undefined);
}

/** Why a write cannot be made. */
function findWriteObstacle(
  { planned, old: wantedValue }: KeyWrite,
  { kind, info, now, maxPayload }: KeysSituation,
): string | undefined {
  if (!isWrite(planned)) return undefined;
  if (kind === "key-value" && !isText(planned.key)) return "the key name is not valid UTF-8";
  if (!wantedValue) return undefined;
  if (!wantedValue.from.isWhole(wantedValue.entry))
    return "chunks are missing from the backup; try an earlier point in time";
  const bytes =
    wantedValue.entry.messageBytes +
    conditionalHeaders(planned.revision, ttlField(wantedValue.entry, info, now)).length;
  const maxBytes = Math.min(maxPayload, limitOf(info.config.max_msg_size));
  if (bytes <= maxBytes) return undefined;
  const limit = maxBytes === maxPayload ? "max_payload" : "max_msg_size";
  return `size with headers (${groupDigits(bytes)} bytes) exceeds ${limit} (${groupDigits(maxBytes)})`;
}

/** The header that makes a restored entry expire at its original time. If that has passed, it gets its full TTL. */
export function ttlField({ ttl, time }: BucketEntry, { config }: StreamInfo, now: bigint): readonly HeaderField[] {
  if (ttl === undefined || !config.allow_msg_ttl) return [];
  if (ttl === "never") return [{ name: "Nats-TTL", value: ttl }];
  const remaining = time + ttl > now ? time + ttl - now : ttl;
  return [{ name: "Nats-TTL", value: `${Math.ceil(Number(remaining) / 1e9)}s` }];
}
