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
  const live = situation.live.newest.get(key);
  const old = valueToRestore(history.wanted.get(key), situation);
  const action = chooseAction(key, old, history, situation);
  if (action === "absent" || action === "unchanged" || action === "newer") {
    return classifySkipped(key, action, history, situation);
  }
  const value = old && { writtenAt: isoTime(old.entry.time), bytes: old.entry.bytes };
  const write = { planned: { key, action, revision: live?.sequence ?? 0, value }, live, old };
  const reason = findReasonAgainst(write, history, situation);
  return reason ? { ...write, planned: { ...write.planned, action: "impossible", reason } } : write;
}

/** Undefined if the key was deleted, or had expired by the point in time. */
function valueToRestore(wanted: OldEntry | undefined, { to, live }: KeysSituation): OldEntry | undefined {
  if (wanted?.entry.fingerprint === undefined) return undefined;
  const expiresAt = endOfLife(wanted.entry, wanted.from.origin.config.max_age);
  if (!to || expiresAt === undefined) return wanted;
  const hadExpired = expiresAt <= BigInt(to.getTime()) * 1_000_000n;
  // The lifetime may have been raised since the backup.
  const isStillStored = live.atMoment.get(wanted.entry.name)?.time === wanted.entry.time;
  return hadExpired && !isStillStored ? undefined : wanted;
}

/**
 * `old` is the value that the key should have, if any. An entry without a fingerprint is a delete marker. `bring-back`
 * restores a key that has no value, and `change-back` overwrites a live value.
 */
function chooseAction(key: string, old: OldEntry | undefined, history: KeyHistory, situation: KeysSituation): Action {
  const current = situation.live.newest.get(key);
  const hasValue = current?.fingerprint !== undefined;
  const mayOverwrite = situation.to !== undefined || wasRolledBack(current, history.wanted.get(key)?.entry, situation);
  if (!old) {
    // The key was purged from the bucket, but a mirror serves it until it receives a delete marker.
    if (history.onlyInMirrors.has(key)) return "delete";
    if (!hasValue) return "absent";
    return mayOverwrite ? "delete" : "newer";
  }
  if (!current) return restoreUnlessExpired(old, situation);
  if (current.fingerprint === old.entry.fingerprint) {
    // A purge can remove the chunks of an object and leave its metadata.
    return situation.live.isWhole(current) ? "unchanged" : restoreUnlessExpired(old, situation);
  }
  const isDeletedByAccident = history.deleted.has(current);
  if (!mayOverwrite && !isDeletedByAccident) return "newer";
  return hasValue ? "change-back" : restoreUnlessExpired(old, situation);
}

/** Whether a backup has a later revision than the live one, as after a server has returned with an old disk. */
function wasRolledBack(
  current: BucketEntry | undefined,
  backedUp: BucketEntry | undefined,
  { isForeign }: KeysSituation,
): boolean {
  if (isForeign || !current || !backedUp) return false;
  return current.sequence < backedUp.sequence && current.time < backedUp.time;
}

function restoreUnlessExpired({ entry }: OldEntry, { info, now }: KeysSituation): Action {
  const expiresAt = endOfLife(entry, info.config.max_age);
  return expiresAt !== undefined && expiresAt <= now ? "expired" : "bring-back";
}

/** A key may match a backup from after the loss, so the report compares it with its value before the loss. */
function classifySkipped(key: string, action: Skipped, history: KeyHistory, { live, to }: KeysSituation): Skipped {
  const valueBeforeLoss = history.beforeLoss.get(key)?.entry.fingerprint;
  if (valueBeforeLoss === undefined) return action === "unchanged" && !to ? "newer" : action;
  const current = live.newest.get(key);
  // After a compaction, only a backup shows that the application deleted the key.
  const isStateKnown = current !== undefined || history.deleted.causeOf(key) === "unrelated";
  return isStateKnown && current?.fingerprint !== valueBeforeLoss ? "rewritten" : action;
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
  { planned, old }: KeyWrite,
  { kind, info, now, maxPayload }: KeysSituation,
): string | undefined {
  if (!isWrite(planned)) return undefined;
  if (kind === "key-value" && !isText(planned.key)) return "the key name is not valid UTF-8";
  if (!old) return undefined;
  if (!old.from.isWhole(old.entry)) return "chunks are missing from the backup; try an earlier point in time";
  const bytes = old.entry.messageBytes + conditionalHeaders(planned.revision, ttlField(old.entry, info, now)).length;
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
