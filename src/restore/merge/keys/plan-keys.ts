import type { BucketKind } from "../../../archive/read/bucket-content.ts";
import { isoTime } from "../../../formats/directory/archive-facts.ts";
import type { HeaderField } from "../../../formats/header-block.ts";
import { isText } from "../../../formats/subjects/subject-text.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { limitOf } from "../../../jetstream/limit-of.ts";
import { countText, groupDigits } from "../../../text/text.ts";
import { byKey, entryWord, isWrite, type KeysPlan, type PlannedKey } from "../../plan/keys-plan.ts";
import type { Refusal } from "../../plan/restore-plan.ts";
import type { BucketContents } from "./bucket-contents.ts";
import { type BucketEntry, endOfLife } from "./bucket-entry.ts";
import { DeletedByAccident, lastMarkers, uncertainReason } from "./deleted-by-accident.ts";
import { deletionDoubts } from "./deletion-doubts.ts";
import type { DeleteMarker, DetectedDeletion } from "./deletion-extent.ts";
import { conditionalHeaders } from "./entry-headers.ts";
import type { KeySelection } from "./key-selection.ts";
import { keysRefusals, keysWarnings } from "./keys-checks.ts";
import { type MomentGap, momentGap } from "./moment-gap.ts";
import { RewrittenKeys } from "./rewritten-keys.ts";

/** All that a plan is made from. */
export interface KeysSituation {
  readonly kind: BucketKind;
  readonly info: StreamInfo;
  readonly live: BucketContents;
  /** Oldest first. */
  readonly backups: readonly BucketContents[];
  readonly to: Date | undefined;
  /** The mass deletions to undo. */
  readonly deletions?: readonly DetectedDeletion[] | undefined;
  /** More backups from around those deletions. They supply values only for the deleted keys. */
  readonly evidence?: readonly BucketContents[] | undefined;
  /** The delete markers of all keys. Default: those in the contents. */
  readonly markers?: readonly DeleteMarker[] | undefined;
  /** What the bucket's mirrors have got after the backups, or after the moment. */
  readonly mirrors?: readonly BucketContents[] | undefined;
  /** The backups may be of another installation, whose later values are no successors of the live ones. */
  readonly isForeign?: boolean | undefined;
  /** A restore has built the bucket anew after the moment, so its sequences show nothing of that time. */
  readonly isRestoredSince?: boolean | undefined;
  readonly selection: KeySelection;
  /** The keys that the contents leave out, because they need no write. */
  readonly settled?: Pick<KeysPlan, "unchanged" | "newer" | "rewritten"> | undefined;
  /** The server's clock, in nanoseconds since 1970. */
  readonly now: bigint;
  readonly maxPayload: number;
}

/** An old entry, and where its value is. */
export interface OldEntry {
  readonly entry: BucketEntry;
  readonly from: BucketContents;
}

/** One write of a plan. It is apart from the plan, because no output may have the fingerprints of values. */
export interface KeyWrite {
  readonly planned: PlannedKey;
  readonly live: BucketEntry | undefined;
  /** Undefined: the key is deleted. */
  readonly old: OldEntry | undefined;
}

export interface PlannedKeys {
  readonly plan: KeysPlan;
  readonly warnings: readonly string[];
  /** With any of these, nothing is written. */
  readonly refusals: readonly Refusal[];
  readonly writes: readonly KeyWrite[];
}

export const nanosecondsOf = (time: Date): bigint => BigInt(time.getTime()) * 1_000_000n;

/** Pure. */
export function planKeys(situation: KeysSituation): PlannedKeys {
  const { kind, info, live, backups, mirrors = [], evidence = [], to, selection } = situation;
  const gap = to && momentGap(backups, live, to, situation.isRestoredSince);
  const deleted = findDeletedByAccident(situation);
  const olds = oldEntries(to ? [...backups, live] : [...backups, ...mirrors], deleted);
  addLastValues(olds, situation, deleted);
  const all: KeyWrite[] = [];
  const kept = { unchanged: situation.settled?.unchanged ?? 0, newer: situation.settled?.newer ?? 0 };
  const beforeLoss = to ? [] : backups.filter(({ origin }) => !origin.isAfterLoss);
  const lostValues = oldEntries(beforeLoss, deleted);
  const rewritten = new RewrittenKeys(situation.settled?.rewritten);
  const mirrorOnly = to ? valuesOnlyIn(mirrors, live) : new Set<string>();
  const others = [...live.newest.keys(), ...mirrorOnly].filter((key) => !olds.has(key));
  for (const key of [...olds.keys(), ...others]) {
    if (!selection.has(key)) continue;
    const now = live.newest.get(key);
    const old = ifPresent(olds.get(key), situation);
    const liveState = { isOutdated: isOutdated(now, olds.get(key)?.entry, situation), isAccident: deleted.has(now) };
    const action = !old && mirrorOnly.has(key) ? "delete" : actionFor(old, now, situation, liveState);
    if (action === undefined || action === "unchanged" || action === "newer") {
      const lostValue = lostValues.get(key)?.entry.fingerprint;
      // After a compaction, only a backup shows that the application deleted the key.
      const isKnown = now !== undefined || deleted.causeOf(key) === "unrelated";
      if (isKnown && lostValue !== undefined && now?.fingerprint !== lostValue) {
        rewritten.add(key);
        kept.newer++;
      } else if (action) kept[!to && lostValue === undefined ? "newer" : action]++;
      continue;
    }
    const value = old && { writtenAt: isoTime(old.entry.time), bytes: old.entry.bytes };
    const write = { planned: { key, action, revision: now?.sequence ?? 0, value }, live: now, old };
    // Selecting a key is the operator's decision to restore it.
    const needsDecision = action === "bring-back" && selection.isAll && deleted.causeOf(key) === "uncertain";
    const obstacle = gap && !old ? doubtOf(gap) : obstacleTo(write, situation);
    const reason = obstacle ?? (needsDecision ? uncertainReason : undefined);
    all.push(reason ? { ...write, planned: { ...write.planned, action: "impossible", reason } } : write);
  }
  const writes = all.filter(({ planned }) => isWrite(planned));
  const checked = { ...situation, writes: writes.map(({ old }) => old?.entry) };
  const plan: KeysPlan = {
    stream: info.config.name,
    kind,
    to: to?.toISOString() ?? null,
    keys: all.map(({ planned }) => planned).sort(byKey),
    ...kept,
    ...rewritten.field,
    ...(situation.isForeign && { isForeign: true }),
    ...((to ? gap : hasUnknownWrites(beforeLoss.at(-1), live)) && { unknownWrites: { since: gap?.since ?? null } }),
  };
  const refusals = keysRefusals(checked);
  const revivals = writes.flatMap(({ live: marker, old }) => {
    const after = deleted.startOf(marker);
    return marker && old && after !== undefined ? { marker, value: old.entry, after } : [];
  });
  const doubts = to
    ? purgeDoubts(writes, situation, to)
    : [
        ...deleted.warnings(plan.keys, kind),
        ...deletionDoubts(revivals, [...backups, ...evidence, live], entryWord(kind)),
      ];
  const warnings = refusals.length > 0 ? [] : [...(gap ? [gap.warning] : []), ...doubts, ...keysWarnings(checked)];
  return { plan, warnings, refusals, writes };
}

/** Whether the bucket may have got writes after its backup that it no longer has. */
function hasUnknownWrites(backup: BucketContents | undefined, live: BucketContents): boolean {
  if (!backup) return false;
  const { created, lastSequence } = backup.origin;
  const isSameBucket = live.origin.created === created && live.origin.lastSequence >= lastSequence;
  return !isSameBucket || live.sequences.above(lastSequence).count < live.origin.lastSequence - lastSequence;
}

/** The keys that a purge has taken from the bucket, and whose values its mirrors still have. */
function valuesOnlyIn(mirrors: readonly BucketContents[], live: BucketContents): ReadonlySet<string> {
  const entries = mirrors.flatMap(({ newest }) => [...newest.values()]);
  return new Set(
    entries.flatMap(({ name, fingerprint }) => (fingerprint === undefined || live.newest.has(name) ? [] : name)),
  );
}

/** A purge leaves no trace of its time, so the keys that it took may have been gone at the moment already. Pure. */
function purgeDoubts(writes: readonly KeyWrite[], { backups, live }: KeysSituation, to: Date): string[] {
  const isInDoubt = ({ old }: KeyWrite): boolean => {
    if (!old || old.from === live || old.from.origin.isOfMoment) return false;
    const { entry, from } = old;
    const [next = live] = backups.slice(backups.indexOf(from) + 1);
    const isOlder = Date.parse(from.origin.takenAt ?? "") < to.getTime();
    return isOlder && !next.newest.has(entry.name);
  };
  const { length } = writes.filter(isInDoubt);
  return length > 0
    ? [
        `${countText(length, "value")} may not have existed at the specified time (purged or deleted at an unknown time after the backup)`,
      ]
    : [];
}

/** Any write that nobody knows may have given a key its value, so none is deleted. */
const doubtOf = ({ isBeforeBackups }: MomentGap): string =>
  isBeforeBackups
    ? "no backup is old enough to contain the value"
    : "its value at the specified time may not have been backed up";

/** The newest entry of each key. Of the same entry in several places, the first that is whole is taken. */
function oldEntries(places: readonly BucketContents[], deleted: DeletedByAccident): Map<string, OldEntry> {
  const olds = new Map<string, OldEntry>();
  for (const from of places) {
    for (const [key, entry] of from.atMoment) {
      if (deleted.has(entry)) continue;
      const other = olds.get(key);
      const isBetter =
        !other ||
        entry.time > other.entry.time ||
        (entry.time === other.entry.time &&
          (entry.sequence > other.entry.sequence || !other.from.isWhole(other.entry)));
      if (isBetter) olds.set(key, { entry, from });
    }
  }
  return olds;
}

function findDeletedByAccident(situation: KeysSituation): DeletedByAccident {
  const { deletions = [], backups, evidence = [], mirrors = [], live, markers } = situation;
  if (deletions.length === 0) return new DeletedByAccident([], []);
  const beforeLoss = backups.filter(({ origin }) => !origin.isAfterLoss);
  const hadValue = (name: string): boolean => beforeLoss.some((backup) => lastValue(backup, name) !== undefined);
  const places = [...backups, ...evidence, ...mirrors, live];
  return new DeletedByAccident(deletions, markers ?? lastMarkers(places, hadValue));
}

function lastValue({ newest, beforeDeletion }: BucketContents, name: string): BucketEntry | undefined {
  const entry = newest.get(name);
  return entry?.fingerprint === undefined ? beforeDeletion.get(name) : entry;
}

/** Gives each key of a mass deletion its last value before that, which a history or another backup may have. */
function addLastValues(olds: Map<string, OldEntry>, situation: KeysSituation, deleted: DeletedByAccident): void {
  const { backups, evidence = [], live } = situation;
  const isDeleted = (key: string): boolean => deleted.has(live.newest.get(key) ?? backups.at(-1)?.newest.get(key));
  for (const from of [...backups, ...evidence, live]) {
    for (const key of from.newest.keys()) {
      const entry = isDeleted(key) ? lastValue(from, key) : undefined;
      const old = olds.get(key);
      if (!entry || !from.isWhole(entry)) continue;
      // A key that came and went between two backups, such as a lock, stays deleted.
      const isBetter = old ? entry.time > old.entry.time : from !== live && entry === from.newest.get(key);
      if (isBetter) olds.set(key, { entry, from });
    }
  }
}

/** Undefined if the key was deleted, or had expired at the moment. */
function ifPresent(old: OldEntry | undefined, { to, live }: KeysSituation): OldEntry | undefined {
  if (old?.entry.fingerprint === undefined) return undefined;
  const end = endOfLife(old.entry, old.from.origin.config.max_age);
  // The lifetime may have been raised since the backup.
  const isStillThere = live.atMoment.get(old.entry.name)?.time === old.entry.time;
  return to && end !== undefined && end <= nanosecondsOf(to) && !isStillThere ? undefined : old;
}

/** Whether a backup has a later revision than the live one, as after a server has returned with an old disk. */
const isOutdated = (now: BucketEntry | undefined, old: BucketEntry | undefined, situation: KeysSituation): boolean =>
  !situation.isForeign && now !== undefined && old !== undefined && now.sequence < old.sequence && now.time < old.time;

/** Undefined if the key neither had a value nor has one. */
function actionFor(
  old: OldEntry | undefined,
  now: BucketEntry | undefined,
  situation: KeysSituation,
  { isOutdated, isAccident }: { readonly isOutdated: boolean; readonly isAccident: boolean },
): PlannedKey["action"] | "unchanged" | "newer" | undefined {
  const { to, live, info } = situation;
  const hasValue = now?.fingerprint !== undefined;
  if (!old) return hasValue ? (to || isOutdated ? "delete" : "newer") : undefined;
  if (now && now.fingerprint === old.entry.fingerprint) {
    // A purge can take the chunks of an object and leave its description.
    if (live.isWhole(now)) return "unchanged";
  } else if (now && !to && !isOutdated && !isAccident) return "newer";
  else if (hasValue) return "change-back";
  const end = endOfLife(old.entry, info.config.max_age);
  return end !== undefined && end <= situation.now ? "expired" : "bring-back";
}

/** The TTL that an entry has left, so that it ends when it would have. If that is over, it gets its whole TTL again. */
export function ttlField({ ttl, time }: BucketEntry, { config }: StreamInfo, now: bigint): readonly HeaderField[] {
  if (ttl === undefined || !config.allow_msg_ttl) return [];
  if (ttl === "never") return [{ name: "Nats-TTL", value: ttl }];
  const left = time + ttl > now ? time + ttl - now : ttl;
  return [{ name: "Nats-TTL", value: `${Math.ceil(Number(left) / 1e9)}s` }];
}

/** Why a write cannot be made. */
function obstacleTo({ planned, old }: KeyWrite, { kind, info, now, maxPayload }: KeysSituation): string | undefined {
  if (!isWrite(planned)) return undefined;
  if (kind === "key-value" && !isText(planned.key)) return "the key name is not valid UTF-8";
  if (!old) return undefined;
  if (!old.from.isWhole(old.entry)) return "chunks are missing from the backup; try an earlier point in time";
  const bytes = old.entry.messageBytes + conditionalHeaders(planned.revision, ttlField(old.entry, info, now)).length;
  const most = Math.min(maxPayload, limitOf(info.config.max_msg_size));
  if (bytes <= most) return undefined;
  const limit = most === maxPayload ? "max_payload" : "max_msg_size";
  return `size with headers (${groupDigits(bytes)} bytes) exceeds ${limit} (${groupDigits(most)})`;
}
