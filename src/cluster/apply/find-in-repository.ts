// Lists the backups in a repository that a cluster plan can use.
//
// The last backup of a stream is not enough. Backups continue after a loss, so the last one may be of the empty stream
// that replaced the lost one. Its record links to those predecessors in `before`, and they are listed too. So are the
// safety snapshots that restores have taken since, which are only ever merged in.

import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import { followedBeforeLosses, latestStates } from "../../repository/log/latest-followed.ts";
import type { Repository } from "../../repository/repository.ts";
import { openLosses } from "../../repository/restores/open-losses.ts";
import { type RestoreRecord, readRestores, restoresSince } from "../../repository/restores/restore-records.ts";
import { readLastBackups } from "../../repository/snapshots/last-backups.ts";
import { isDamage, keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { backupsBeforeLosses, type StreamRecord } from "../../repository/snapshots/stream-record.ts";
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
  const { entries: lastBackups, saved, holders, expired } = await readLastBackups(repository);
  const lastBackupAt = (key: string): string => lastBackups.get(key)?.takenAt ?? "";
  for (const [key, { takenAt, vanishedAt }] of expired) {
    const wasLastBackup = vanishedAt === null && !saved.has(key) && lastBackupAt(key) < takenAt;
    if (wasLastBackup) collector.refuse(key, `the backup from ${takenAt} has expired`);
  }

  const states = await latestStates(repository, lastBackups, { areLast: saved.size + holders.size === 0 });
  const entries = [...states.values()].map(({ entry }) => entry);
  const followedStates = await followedBeforeLosses(repository, entries);
  const restoresAfter = restoresSince(await readRestores(repository, { after: entries }));
  await collector.readEach(entries, async (entry, record) => {
    await collector.addLastBackup(entry, record);
    await collector.addPredecessors(entry, record, restoresAfter(entry), followedStates.get(keyOf(entry)));
  });

  const replacements = new Map(
    entries.map((entry) => [keyOf(entry), replacementSinceBackup(entry, saved.get(keyOf(entry)), restoresAfter)]),
  );
  collector.markReplaced(replacements);

  const safetyEntries = await notReplaced(repository, [...saved.values()]);
  await collector.readEach(safetyEntries, (entry, record) =>
    collector.addSafetyBackups(entry, record, lastBackupAt(keyOf(entry))),
  );
  return { backups: collector.backups, refused: collector.refused };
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
    this.#add(entry, record, { role: "single", isListed: entry.vanishedAt === null, consumers });
  }

  /** `followed`: a predecessor's backup with the messages that continuous backup added to it before the loss. */
  async addPredecessors(
    entry: StreamEntry,
    lastRecord: StreamRecord,
    laterRestores: readonly RestoreRecord[],
    followed: StreamEntry | undefined,
  ): Promise<void> {
    const beforeOpenLosses = backupsBeforeLosses({ beforeLosses: openLosses(entry, laterRestores) }, lastRecord);
    const replacedAt = await this.#findBackedUpReplace(entry, lastRecord);
    for (const { record: location, packs, takenAt, restoredAt, isContinued } of lastRecord.before) {
      // The stream was only purged, which a recovery does not undo.
      if (isContinued) continue;
      const precedesOpenLoss = beforeOpenLosses.some((backup) => backup.record === location);
      // Restoring or merging this backup would revert the operator's replace.
      if (replacedAt !== undefined && takenAt < replacedAt && !precedesOpenLoss) continue;
      const record = await this.#repository.readRecord(location);
      // Only a server or a restore resets a stream without changing its creation time.
      const wasResetByServer = restoredAt === undefined && isAmong(record.created, [lastRecord.created]);
      const isOfOpenLoss = wasResetByServer && precedesOpenLoss;
      const traits: BackupTraits = {
        role: wasResetByServer ? "single" : "superseded",
        ...(isOfOpenLoss && { isOfOpenLoss }),
      };
      if (followed?.record.pack === location.pack && followed.record.offset === location.offset) {
        this.#add(followed, await this.#repository.readRecord(followed.record), traits);
      } else {
        const earlierEntry = { ...entry, record: location, packs, takenAt: record.takenAt, beforeLosses: undefined };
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
    for (const { record: location, packs, takenAt, isContinued } of lastRecord.before) {
      if (isContinued || takenAt <= lastBackupAt) continue;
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

/** Drops the safety backups of streams that the operator replaced on purpose. */
async function notReplaced(repository: Repository, saved: readonly StreamEntry[]): Promise<readonly StreamEntry[]> {
  if (saved.length === 0) return [];
  const restoresAfter = restoresSince(await readRestores(repository, { after: saved }));
  return saved.filter((entry) => !restoresAfter(entry).some(isLocalReplace));
}

/** The number of records that are read at the same time. */
const concurrency = 16;

function describeConsumers(
  record: StreamRecord,
  references?: ReadonlyMap<string, ConsumerReference>,
): readonly BackedUpConsumer[] {
  const { consumers } = record.followed?.covered ?? record;
  return consumers.map(({ name, ack_floor }) => {
    const reference = references?.get(name);
    return { name, ackFloor: ack_floor.stream_seq, ...(reference && { reference }) };
  });
}

function describeBackup(record: StreamRecord, path: string): UsableBackup {
  const { account } = splitIdentity(record.account);
  const { stream, created, takenAt, config, state, live, through } = record;
  const { messages, first_seq: firstSeq, last_seq: lastSeq, first_ts: firstTime, last_ts: lastTime } = state;
  return {
    // Servers before 2.10 do not name the account.
    account: account === "" ? null : account,
    stream,
    path,
    created,
    takenAt,
    messages: live.count,
    lastSeq: through,
    proven: true,
    consumers: describeConsumers(record),
    settings: toStreamSettings(config),
    trace: { messages, firstSeq, lastSeq, firstTime, lastTime },
  };
}
