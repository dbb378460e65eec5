// Lists the backups in a repository that a cluster plan can use.
//
// The last backup of a stream is not enough. Backups continue after a loss, so the last one may be of the empty stream
// that replaced the lost one. Its record links to those predecessors in `before`, and they are listed too. So are the
// safety snapshots that restores have taken since, which are only ever merged in.
//
// An entry is a snapshot's line for one stream. `entry.record` is the location of the record with the details.

import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import { followedBeforeLosses, latestStates } from "../../repository/log/latest-followed.ts";
import { isAlarming, type LossStatus, lossStatusFinder } from "../../repository/losses/loss-status.ts";
import type { Repository } from "../../repository/repository.ts";
import { type RestoreRecord, readRestores, restoresSince } from "../../repository/restores/restore-records.ts";
import { type LastBackups, readLastBackups } from "../../repository/snapshots/last-backups.ts";
import { isDamage, keyOf } from "../../repository/snapshots/latest-entries.ts";
import { type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import {
  backupsBeforeLosses,
  type EarlierStream,
  type StreamRecord,
} from "../../repository/snapshots/stream-record.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { toStreamSettings } from "../observe/describe-stream.ts";
import type { BackedUpConsumer, ConsumerReference, UsableBackup } from "../plan/plan-request.ts";
import { readConsumerReferences } from "./consumer-references.ts";
import { isLocalReplace, lastBackedUpReplace, replacementSinceBackup } from "./replaced-backups.ts";

/** A backup that is in a repository. Its record says all that a plan needs, so no message was read. */
export interface RepositoryBackup {
  readonly backup: UsableBackup;
  readonly repository: Repository;
  readonly entry: StreamEntry;
}

/** Damaged records and expired backups are listed in `refused`. Throws the repository's other errors. */
export async function findInRepository(
  repository: Repository,
): Promise<{ readonly backups: readonly RepositoryBackup[]; readonly refused: readonly string[] }> {
  const collector = new BackupCollector(repository);
  const lastBackups = await readLastBackups(repository);
  refuseExpiredBackups(collector, lastBackups);
  await collectRegularBackups(collector, repository, lastBackups);
  await collectSafetyBackups(collector, repository, lastBackups);
  return { backups: collector.backups, refused: collector.refused };
}

/** Without a backup it returns "", which sorts before every time. */
const lastBackupTime = ({ entries }: LastBackups, key: string): string => entries.get(key)?.takenAt ?? "";

function refuseExpiredBackups(collector: BackupCollector, lastBackups: LastBackups): void {
  const { expired, saved: safetyEntries } = lastBackups;
  for (const [key, backup] of expired) {
    const { takenAt } = backup;
    const wasNewest = !safetyEntries.has(key) && lastBackupTime(lastBackups, key) < takenAt;
    if (wasNewest && wasPresent(backup)) collector.refuse(key, `the backup from ${takenAt} has expired`);
  }
}

/** Collects each stream's last backup and its predecessors, extended by what continuous backup has stored since. */
async function collectRegularBackups(
  collector: BackupCollector,
  repository: Repository,
  lastBackups: LastBackups,
): Promise<void> {
  const { entries: snapshotEntries, saved: safetyEntries, holders: olderSnapshotIds } = lastBackups;
  const areFromNewestSnapshots = safetyEntries.size === 0 && olderSnapshotIds.size === 0;
  const states = await latestStates(repository, snapshotEntries, { areLast: areFromNewestSnapshots });
  const extendedEntries = [...states.values()].map(({ entry }) => entry);
  const extendedPredecessors = await followedBeforeLosses(repository, extendedEntries);
  const restores = await readRestores(repository, { after: extendedEntries });
  const restoresByStream = Map.groupBy(restores, keyOf);
  const statusOf = lossStatusFinder(restores);
  await collector.readEach(extendedEntries, async (entry, record) => {
    await collector.addLastBackup(entry, record);
    await collector.addPredecessors(entry, record, statusOf(entry), extendedPredecessors.get(keyOf(entry)));
  });

  const replacements = extendedEntries.map((entry) => {
    const key = keyOf(entry);
    return [key, replacementSinceBackup(entry, safetyEntries.get(key), restoresByStream.get(key) ?? [])] as const;
  });
  collector.markReplaced(new Map(replacements));
}

/** Skips the safety backups of streams that the operator replaced on purpose. */
async function collectSafetyBackups(
  collector: BackupCollector,
  repository: Repository,
  lastBackups: LastBackups,
): Promise<void> {
  const safetyEntries = [...lastBackups.saved.values()];
  if (safetyEntries.length === 0) return;
  const restoresAfter = restoresSince(await readRestores(repository, { after: safetyEntries }));
  const mergeable = safetyEntries.filter((entry) => !restoresAfter(entry).some(isLocalReplace));
  await collector.readEach(mergeable, (entry, record) =>
    collector.addSafetyBackups(entry, record, lastBackupTime(lastBackups, keyOf(entry))),
  );
}

/**
 * How the planner may use a backup.
 * - `role`: a `single` backup stands for its own stream. A `superseded` one is not chosen unless the operator asks.
 * - `isListed`: the stream still existed at the last backup of its account.
 * - `isOfOpenLoss`: it precedes a loss that has been neither undone nor released.
 */
type BackupTraits = Pick<UsableBackup, "role" | "isListed" | "isOfOpenLoss"> & Partial<Pick<UsableBackup, "consumers">>;

class BackupCollector {
  readonly backups: RepositoryBackup[] = [];
  readonly refused: string[] = [];
  readonly #repository: Repository;
  #restores: Promise<readonly RestoreRecord[]> | undefined;

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  refuse(key: string, reason: string): void {
    this.refused.push(`${this.#repository.store.address} (${key}): ${reason}`);
  }

  /** Reads each entry's record separately, so that a damaged one does not hide the others. */
  async readEach(
    entries: readonly StreamEntry[],
    visit: (entry: StreamEntry, record: StreamRecord) => Promise<void>,
  ): Promise<void> {
    await inParallel(entries, concurrency, async (entry) => {
      try {
        await visit(entry, await this.#repository.readRecord(entry.record));
      } catch (error) {
        if (!isDamage(error)) throw error;
        this.refuse(keyOf(entry), error.message);
      }
    });
  }

  async addLastBackup(entry: StreamEntry, record: StreamRecord): Promise<void> {
    const references = await readConsumerReferences(this.#repository, entry, record, () => this.#loadRestores());
    const consumers = describeConsumers(record, references);
    this.#add(entry, record, { role: "single", isListed: wasPresent(entry), consumers });
  }

  /** `extended`: a predecessor's backup with the messages that continuous backup added to it before the loss. */
  async addPredecessors(
    entry: StreamEntry,
    lastRecord: StreamRecord,
    { losses }: LossStatus,
    extended: StreamEntry | undefined,
  ): Promise<void> {
    const beforeLosses = losses.filter(isAlarming).map(({ backupAt }) => backupAt);
    const beforeOpenLosses = backupsBeforeLosses({ beforeLosses }, lastRecord);
    const replacedAt = await this.#findBackedUpReplace(entry, lastRecord);
    for (const predecessor of lostPredecessors(lastRecord)) {
      const { record: location, packs, takenAt } = predecessor;
      const precedesOpenLoss = beforeOpenLosses.some((backup) => backup.record === location);
      const wouldRevertReplace = replacedAt !== undefined && takenAt < replacedAt;
      if (wouldRevertReplace && !precedesOpenLoss) continue;

      const record = await this.#repository.readRecord(location);
      const traits: BackupTraits = wasResetByServer(predecessor, record, lastRecord)
        ? { role: "single", ...(precedesOpenLoss && { isOfOpenLoss: true }) }
        : { role: "superseded" };
      const isExtended = extended?.record.pack === location.pack && extended.record.offset === location.offset;
      if (isExtended) {
        this.#add(extended, await this.#repository.readRecord(extended.record), traits);
      } else {
        // A quiet stream's record is older than the last run that backed it up.
        const lastRun = backupsBeforeLosses(entry, lastRecord).find((backup) => backup.record === location) ?? record;
        const earlierEntry = { ...entry, record: location, packs, takenAt: lastRun.takenAt, beforeLosses: undefined };
        this.#add(earlierEntry, record, traits);
      }
    }
  }

  /** Marks the backups collected so far. They stay usable, because their streams have no newer backup yet. */
  markReplaced(replacements: ReadonlyMap<string, UsableBackup["replacedWith"]>): void {
    for (const [index, stored] of this.backups.entries()) {
      const replacedWith = replacements.get(keyOf(stored.entry));
      if (replacedWith) this.backups[index] = { ...stored, backup: { ...stored.backup, replacedWith } };
    }
  }

  async addSafetyBackups(entry: StreamEntry, lastRecord: StreamRecord, lastBackupAt: string): Promise<void> {
    this.#add(entry, lastRecord, { role: "superseded" });
    // A controller may have recreated the stream several times during a merge, and each one was saved.
    for (const { record: location, packs, takenAt } of lostPredecessors(lastRecord)) {
      if (takenAt <= lastBackupAt) continue;
      const earlierEntry = { ...entry, record: location, packs, takenAt, beforeLosses: undefined };
      this.#add(earlierEntry, await this.#repository.readRecord(location), { role: "superseded" });
    }
  }

  #add(entry: StreamEntry, record: StreamRecord, traits: BackupTraits): void {
    const repository = this.#repository;
    const backup = describeBackup(record, `${repository.store.address} (${keyOf(entry)} of ${entry.takenAt})`);
    // Use the entry's time: a run that finds a stream unchanged writes no new record.
    this.backups.push({ repository, entry, backup: { ...backup, takenAt: entry.takenAt, isListed: false, ...traits } });
  }

  async #findBackedUpReplace(entry: StreamEntry, { before }: StreamRecord): Promise<string | undefined> {
    if (before.every(({ restoredAt }) => restoredAt === undefined)) return undefined;
    const restores = (await this.#loadRestores()).filter((restore) => keyOf(restore) === keyOf(entry));
    return lastBackedUpReplace(before, restores);
  }

  #loadRestores(): Promise<readonly RestoreRecord[]> {
    this.#restores ??= readRestores(this.#repository);
    return this.#restores;
  }
}

/** Omits the backups of a stream that was only purged and then continued, because a recovery does not undo a purge. */
const lostPredecessors = ({ before }: StreamRecord): readonly EarlierStream[] =>
  before.filter(({ isContinued }) => !isContinued);

/** Only a server or a restore resets a stream without changing its creation time. */
const wasResetByServer = (
  { restoredAt }: EarlierStream,
  earlierRecord: StreamRecord,
  lastRecord: StreamRecord,
): boolean => restoredAt === undefined && isAmong(earlierRecord.created, [lastRecord.created]);

/** The number of records that are read at the same time. */
const concurrency = 16;

function describeConsumers(
  record: StreamRecord,
  references?: ReadonlyMap<string, ConsumerReference>,
): readonly BackedUpConsumer[] {
  // After continuous backup, omit the latest acknowledgements: the workers' results may not be backed up yet.
  const { consumers } = record.followed?.covered ?? record;
  return consumers.map(({ name, ack_floor }) => {
    const reference = references?.get(name);
    return { name, ackFloor: ack_floor.stream_seq, ...(reference && { reference }) };
  });
}

function describeBackup(record: StreamRecord, path: string): UsableBackup {
  const { account } = splitIdentity(record.account);
  const { stream, created, takenAt, config, state, live: storedSequences, through: lastCoveredSequence } = record;
  const { messages, first_seq: firstSeq, last_seq: lastSeq, first_ts: firstTime, last_ts: lastTime } = state;
  return {
    // Servers before 2.10 do not name the account.
    account: account === "" ? null : account,
    stream,
    path,
    created,
    takenAt,
    messages: storedSequences.count,
    lastSeq: lastCoveredSequence,
    proven: true,
    consumers: describeConsumers(record),
    settings: toStreamSettings(config),
    trace: { messages, firstSeq, lastSeq, firstTime, lastTime },
  };
}
