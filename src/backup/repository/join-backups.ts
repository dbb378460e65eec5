// Derives one stream's losses from the ordered list of its backups, after runs have overlapped. The result is what the
// runs would have found one after the other.
//
// For example, a fast and a slow run both build on backup A. The fast one stores B, the stream is purged, and the slow
// one stores C and reports a loss after A. In the list A, B, C, the loss follows B. So C pins B, which has more messages.

import { pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import { onlyPublishes, type RestoreRecord } from "../../repository/restores/restore-records.ts";
import type { RunEntry } from "../../repository/snapshots/latest-entries.ts";
import type { LossKind, LossRecord } from "../../repository/snapshots/loss-record.ts";
import type { Release } from "../../repository/snapshots/releases.ts";
import { asPresent, type StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { type EarlierStream, packsToPin, type StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { newestTime } from "../../time/newest-time.ts";
import { lastLevelOf, nextLevel } from "../loss/key-level.ts";
import { laterIn, lossBetween } from "../loss/loss-between.ts";
import { lostAtRestart } from "../loss/lost-at-restart.ts";
import { deletionsAfter } from "../loss/stream-change.ts";
import type { Loss } from "./find-loss.ts";

/** A backup that no later run has built on. */
export interface ConcurrentBackup extends RunEntry {
  readonly record: StreamRecord;
  /** The records of `record.before`. Undefined: unreadable. */
  readonly pinned: readonly (StreamRecord | undefined)[];
}

export interface JoinFacts {
  /** The entry that readers take without a join. */
  readonly known: StreamEntry;
  /** Those of this stream. */
  readonly restores: readonly RestoreRecord[];
  readonly releases: readonly Release[];
  readonly expectsPurges: boolean;
  readonly hasDiverged: (earlier: StreamRecord, later: StreamRecord) => Promise<boolean>;
  /** RFC 3339. */
  readonly now: string;
}

export interface JoinedBackup {
  readonly entry: StreamEntry;
  /** Set if the entry needs a new record. */
  readonly record: StreamRecord | undefined;
  readonly addedPins: readonly EarlierStream[];
  /** The losses that no run had reported. */
  readonly losses: readonly Loss[];
}

/** One backup in the ordered list. */
interface Listed {
  readonly record: StreamRecord | undefined;
  /** The last time that a run saw this state. It names the loss that follows. */
  takenAt: string;
  /** Set if it is a run's own result. */
  backup?: ConcurrentBackup | undefined;
  pin?: EarlierStream | undefined;
  /** The runs that report an open loss after it. */
  readonly reporters: Set<ConcurrentBackup>;
  isOpen: boolean;
  lossRecords: readonly LossRecord[];
}

const lossTexts: Readonly<Record<LossKind, string>> = {
  vanished: "the stream was deleted",
  "created-anew": "the stream was recreated between two overlapping backups",
  "went-back": "the stream was rolled back between two overlapping backups",
  "messages-lost": "the stream lost messages between two overlapping backups. Its limits do not explain the loss",
};

/** Returns undefined if `known` already accounts for all these backups. It changes nothing, and is idempotent. */
export async function joinBackups(
  backups: readonly ConcurrentBackup[],
  facts: JoinFacts,
): Promise<JoinedBackup | undefined> {
  const { known, restores } = facts;
  // Without its record, the latest backup cannot be ordered.
  if (!backups.some(({ entry }) => isSameRecord(entry, known))) return undefined;
  const list = listBackups(backups).sort((a, b) => compareAge(a, b, restores));
  const newest = list.findLast(({ backup, pin }) => backup && !pin);
  if (!newest?.backup) return undefined;
  const earlier = list.filter((listed) => listed !== newest);

  const unreported = new Map<Listed, LossKind>();
  for (const [index, listed] of earlier.entries()) {
    const [previous, next = newest] = [earlier[index - 1], earlier[index + 1]];
    const kind = listed.pin ? undefined : await pinIfLost(listed, { previous, next }, facts);
    if (kind) unreported.set(listed, kind);
    if (previous && isSuperseded(previous, listed)) {
      if (listed.lossRecords.length === 0) listed.lossRecords = previous.lossRecords;
      if (previous.isOpen) unreported.delete(listed);
      previous.isOpen = false;
      previous.pin = undefined;
    }
  }

  const { backup } = newest;
  const lastSeenAt = newestTime(backups.map(({ entry }) => entry.takenAt));
  // A run that began before a restore still lists the losses that the restore has closed.
  const isClosed = ({ takenAt, reporters }: Listed): boolean =>
    facts.releases.some(({ until }) => takenAt <= until) ||
    (reporters.size < backups.length &&
      restores.some(({ at, undoes }) => at <= lastSeenAt && undoes.includes(takenAt)));
  const open = earlier.filter((listed) => listed.isOpen && !isClosed(listed));
  const pins = decidePins(earlier, open, backup.record);
  const addedPins = pins.filter((pin) => !backup.record.before.some((own) => isSameRecord(own, pin)));
  const needsRecord = addedPins.length > 0;
  const takenAt = newestTime([lastSeenAt, ...(needsRecord ? open.map((listed) => justAfter(listed.takenAt)) : [])]);

  const deletion = findDeletion(backups, backup, restores);
  const missing = deletion?.entry;
  // The run that found the stream missing has explained that for its own base, which may be empty or older than a restart.
  const serverId = deletion?.run?.streamServers?.[known.account];
  const isNoRestart =
    missing?.isRestart === true &&
    !isSameRecord(missing, backup.entry) &&
    lostAtRestart(backup.record, { kind: "vanished", serverId, now: facts.now }) === undefined;
  const lossRecords = [
    ...open.flatMap((listed) => listed.lossRecords.map((record) => ({ ...record, backupAt: listed.takenAt }))),
    ...(missing?.losses ?? []).flatMap((record) =>
      record.backupAt === missing?.takenAt ? { ...record, backupAt: takenAt } : [],
    ),
  ];
  const beforeLosses = open
    .map((listed) => listed.takenAt)
    .sort()
    .reverse();
  const entry: StreamEntry = {
    ...asPresent(backup.entry),
    ...(missing && { isRestart: isNoRestart ? undefined : missing.isRestart, unreachable: missing.unreachable }),
    takenAt,
    vanishedAt: missing?.vanishedAt ? newestTime([missing.vanishedAt, takenAt]) : null,
    beforeLosses: beforeLosses.length > 0 ? beforeLosses : undefined,
    losses: lossRecords.length > 0 ? lossRecords.sort((a, b) => a.detectedAt.localeCompare(b.detectedAt)) : undefined,
  };
  const knownRecord = backups.find((candidate) => isSameRecord(candidate.entry, known))?.record;
  const hasSameMessages =
    knownRecord?.through === backup.record.through && knownRecord.created === backup.record.created;
  const isAccountedFor =
    !needsRecord &&
    !(isNoRestart && known.isRestart) &&
    hasSameMessages &&
    (entry.vanishedAt === null) === (known.vanishedAt === null) &&
    beforeLosses.join() === (known.beforeLosses ?? []).join();
  if (isAccountedFor) return undefined;

  const losses = open.flatMap((listed): Loss | [] => {
    const code = unreported.get(listed);
    return code ? { code, text: lossTexts[code], backupAt: listed.takenAt } : [];
  });
  if (isNoRestart) losses.push({ code: "vanished", text: lossTexts.vanished, backupAt: takenAt });
  const recordTime = pins.some((pin) => pin.takenAt >= backup.record.takenAt) ? takenAt : backup.record.takenAt;
  const record = needsRecord ? { ...backup.record, takenAt: recordTime, before: pins } : undefined;
  return { entry, record, addedPins, losses };
}

/** The runs' results and the backups that they pin, each once. */
function listBackups(backups: readonly ConcurrentBackup[]): Listed[] {
  const byRecord = new Map<string, Listed>();
  const add = ({ record: place, takenAt }: Pick<StreamEntry, "record" | "takenAt">, record?: StreamRecord): Listed =>
    byRecord.getOrInsert(pieceLocationKey(place), {
      record,
      takenAt,
      reporters: new Set(),
      isOpen: false,
      lossRecords: [],
    });
  for (const backup of backups) {
    const { entry, record, pinned } = backup;
    for (const [index, pin] of record.before.entries()) add(pin, pinned[index]).pin ??= pin;
    for (const lossTime of entry.beforeLosses ?? []) {
      const pin = record.before.find(({ takenAt }) => takenAt <= lossTime);
      if (!pin) continue;
      const listed = add(pin);
      listed.reporters.add(backup);
      if (listed.isOpen && listed.takenAt >= lossTime) continue;
      const lossRecords = entry.losses?.filter(({ backupAt }) => backupAt === lossTime) ?? [];
      Object.assign(listed, { pin, takenAt: lossTime, isOpen: true, lossRecords });
    }
  }
  for (const backup of backups) {
    const listed = add(backup.entry, backup.record);
    if (listed.pin || (listed.backup && listed.takenAt > backup.entry.takenAt)) continue;
    Object.assign(listed, { backup, takenAt: backup.entry.takenAt });
  }
  return [...byRecord.values()];
}

/**
 * A backup is dated before its request, which a server can answer much later. So the server's own time decides, and
 * before that the messages: a state that merely ends earlier is the older one. If it was a rollback instead, the next
 * backup finds that on the server.
 */
function compareAge(a: Listed, b: Listed, restores: JoinFacts["restores"]): number {
  const byStore = a.takenAt.localeCompare(b.takenAt);
  if (!a.record || !b.record || (a.pin && b.pin)) return byStore;
  const pins = ({ record }: Listed, other: Listed): boolean =>
    record?.before.some((pin) => other.pin && isSameRecord(pin, other.pin)) ?? false;
  if (pins(a, b) || pins(b, a)) return pins(a, b) ? 1 : -1;
  if (restores.some(({ at }) => at > a.takenAt !== at > b.takenAt)) return byStore;
  if (endsBefore(a.record, b.record)) return -1;
  if (endsBefore(b.record, a.record)) return 1;
  const byServer = Date.parse(a.record.serverTime ?? "") - Date.parse(b.record.serverTime ?? "");
  return byServer || byStore;
}

const endsBefore = (a: StreamRecord, b: StreamRecord): boolean =>
  a.created === b.created && a.through < b.through && Date.parse(a.state.last_ts) <= Date.parse(b.state.last_ts);

/** Compares a run's result with the backup that follows it. Returns the kind of a loss that it opens. */
async function pinIfLost(
  listed: Listed,
  { previous, next }: { readonly previous: Listed | undefined; readonly next: Listed },
  facts: JoinFacts,
): Promise<LossKind | undefined> {
  const { backup } = listed;
  if (!backup || !next.record) return undefined;
  const { entry, record } = backup;
  const takenAt = newestTime([entry.takenAt, ...(previous ? [justAfter(previous.takenAt)] : [])]);
  const place = { record: entry.record, packs: packsToPin(record), takenAt, pinnedAt: facts.now };

  if (previous?.pin && previous.isOpen && !previous.reporters.has(backup) && precedesEvent(record, previous.pin)) {
    const { isContinued, reason, purge, deletion } = previous.pin;
    const survivors = next.record.live.upTo(record.through);
    const encoded = survivors.count > 0 ? Buffer.from(survivors.toBytes()).toString("base64") : undefined;
    const pin = { ...place, isContinued, reason, purge: purge && { ...purge, survivors: encoded }, deletion };
    Object.assign(listed, { pin, takenAt, isOpen: true });
    // It is an ordinary loss from here on, which the new one supersedes.
    previous.pin = { ...previous.pin, purge: undefined, deletion: undefined };
    return "messages-lost";
  }

  const kind = await findLossAfter(backup, next, facts);
  if (!kind) {
    const deletion = findMassDeletion(backup, next, facts);
    if (!deletion) return undefined;
    const pin = { ...place, isContinued: true, reason: lossTexts["messages-lost"], deletion };
    Object.assign(listed, { pin, takenAt, isOpen: true });
    return "messages-lost";
  }
  const isRestart = lostAtRestart(record, { kind, serverId: next.record.serverId, now: facts.now }) !== undefined;
  const pin: EarlierStream = isRestart
    ? { ...place, isContinued: false, reason: "a server restart emptied the stream", isRestart }
    : { ...place, isContinued: kind === "messages-lost", reason: lossTexts[kind] };
  Object.assign(listed, { pin, takenAt, isOpen: !isRestart });
  return isRestart ? undefined : kind;
}

/** Whether a backup is from before an audited purge or a mass deletion, which no comparison of two records shows. */
function precedesEvent(
  { serverTime, takenAt, keyLevel }: StreamRecord,
  { purge, deletion, followed }: EarlierStream,
): boolean {
  if (followed || purge?.followedAt || deletion?.during || deletion?.moments) return false;
  if (purge) return Date.parse(serverTime ?? takenAt) < Date.parse(purge.at[0] ?? "");
  return (
    deletion !== undefined && keyLevel !== undefined && keyLevel.fall === undefined && keyLevel.through < deletion.upTo
  );
}

async function findLossAfter(
  { entry, record, run }: ConcurrentBackup,
  next: Listed,
  { restores, releases, expectsPurges, hasDiverged }: JoinFacts,
): Promise<LossKind | undefined> {
  const later = next.record as StreamRecord;
  // A checkpoint continues the committed backup, and its run has found no loss.
  const isCheckpoint = next.backup !== undefined && next.backup.run === undefined;
  const continuesRecord = later.previous?.created === record.created && later.previous.through === record.through;
  if (isCheckpoint && continuesRecord) return undefined;
  const rewrites = restores.filter(
    (restore) => !onlyPublishes(restore) && entry.takenAt < restore.at && restore.at <= next.takenAt,
  );
  // A merge cannot have restored a backup that was committed after it.
  if (rewrites.some(({ action, at }) => action === "replace" || (run && run.finished < at))) return undefined;

  const isRestored = rewrites.length > 0;
  const byCounters = lossBetween(record, { ...laterIn(later), isRestored });
  const isOtherBranch = (!byCounters || byCounters === "messages-lost") && (await hasDiverged(record, later));
  const kind = isOtherBranch ? "went-back" : byCounters;
  const wasDeletedAsExpected = releases.some(
    ({ isExpectedDeletion, writtenAt = "" }) => isExpectedDeletion && writtenAt >= entry.takenAt,
  );
  const isExpected = kind === "messages-lost" ? expectsPurges : kind === "created-anew" && wasDeletedAsExpected;
  return isExpected ? undefined : kind;
}

/** A mass deletion of keys that the later run has not seen, because its base lacked them. */
function findMassDeletion(
  earlier: ConcurrentBackup,
  { record: later, takenAt: at }: Listed,
  { restores, expectsPurges }: JoinFacts,
): EarlierStream["deletion"] {
  const level = later?.keyLevel;
  if (!later || !level || level.fall?.isReported || expectsPurges) return undefined;
  // An undo deletes keys too.
  if (restores.some((restore) => restore.at > earlier.entry.takenAt)) return undefined;
  const deletions = deletionsAfter(later.segments, later.live, earlier.record.through);
  const count = { ...level, markers: { all: level.markers, fresh: deletions }, deletions, at };
  const { deletion } = nextLevel(lastLevelOf(earlier), count);
  return deletion && !deletion.isReported ? { keys: deletion.deleted, upTo: level.through } : undefined;
}

/** Whether two runs have blamed one loss on different backups, because one of them did not know the later backup. */
function isSuperseded(earlier: Listed, later: Listed): boolean {
  const { pin, record } = earlier;
  if (!pin || !record || !later.pin || !later.record || !earlier.isOpen || later.pin.isRestart) return false;
  const hasOwnEvidence = pin.purge || pin.deletion || pin.followed || pin.restoredAt;
  const isKnownToReporter = [...earlier.reporters].some(
    (backup) =>
      backup === later.backup || backup.record.before.some((own) => isSameRecord(own, later.pin as EarlierStream)),
  );
  return !hasOwnEvidence && !isKnownToReporter && lossBetween(record, laterIn(later.record), true) === undefined;
}

/** The newest record's own pins that still apply, and those of the other runs' losses. Newest first. */
function decidePins(earlier: readonly Listed[], open: readonly Listed[], { before }: StreamRecord): EarlierStream[] {
  const lastRestart = earlier.findLast(({ pin }) => pin?.isRestart);
  const isKept = (listed: Listed, pin: EarlierStream): boolean =>
    pin.isRestart ? listed === lastRestart : open.includes(listed) || before.some((own) => isSameRecord(own, pin));
  return earlier
    .flatMap((listed) => (listed.pin && isKept(listed, listed.pin) ? listed.pin : []))
    .sort((a, b) => b.takenAt.localeCompare(a.takenAt));
}

/** The entry of a run that found the stream missing after the newest backup. */
function findDeletion(
  backups: readonly ConcurrentBackup[],
  newest: ConcurrentBackup,
  restores: JoinFacts["restores"],
): ConcurrentBackup | undefined {
  const followsNewest = ({ entry: { vanishedAt, takenAt }, record, run }: ConcurrentBackup): boolean => {
    if (vanishedAt === null) return false;
    if (restores.some(({ at }) => takenAt < at && at <= newest.entry.takenAt)) return false;
    // `vanishedAt` is the start of its run, which may have waited. But a deleted stream does not return by itself.
    const mayBeLater = run !== undefined && vanishedAt >= run.started && run.finished > newest.entry.takenAt;
    return vanishedAt >= newest.entry.takenAt || (mayBeLater && record.created === newest.record.created);
  };
  return [newest, ...backups].find(followsNewest);
}

const isSameRecord = (a: Pick<StreamEntry, "record">, b: Pick<StreamEntry, "record">): boolean =>
  pieceLocationKey(a.record) === pieceLocationKey(b.record);

const justAfter = (time: string): string => new Date(Date.parse(time) + 1).toISOString();
