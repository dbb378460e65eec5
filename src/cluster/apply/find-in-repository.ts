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

/** A backup that is in a repository. Its record says all that a plan needs, so no message was read. */
export interface RepositoryBackup {
  readonly backup: UsableBackup;
  readonly repository: Repository;
  readonly entry: StreamEntry;
}

type Marks = Pick<UsableBackup, "isListed" | "isOfOpenLoss"> & Partial<Pick<UsableBackup, "consumers">>;

/**
 * The last backup of every stream, and of the earlier streams of its name. Backups go on after a loss, so the last one
 * may be of the empty stream that took the place. What safety snapshots have saved since is only there to be merged.
 * Throws what the repository throws, except for damaged records.
 */
export async function findInRepository(
  repository: Repository,
): Promise<{ readonly backups: readonly RepositoryBackup[]; readonly refused: readonly string[] }> {
  const backups: RepositoryBackup[] = [];
  const refused: string[] = [];
  const { address } = repository.store;
  const add = (entry: StreamEntry, record: StreamRecord, role: "single" | "superseded", marks: Marks = {}): void => {
    const backup = describeBackup(record, `${address} (${keyOf(entry)} of ${entry.takenAt})`);
    // A run that finds a stream unchanged writes no new record.
    backups.push({ repository, entry, backup: { ...backup, takenAt: entry.takenAt, role, isListed: false, ...marks } });
  };
  let restores: Promise<readonly RestoreRecord[]> | undefined;
  const loadRestores = (): Promise<readonly RestoreRecord[]> => {
    restores ??= readRestores(repository);
    return restores;
  };
  const read = async (entry: StreamEntry): Promise<void> => {
    const last = await repository.readRecord(entry.record);
    const references = await readConsumerReferences(repository, entry, last, loadRestores);
    add(entry, last, "single", { isListed: entry.vanishedAt === null, consumers: describeConsumers(last, references) });
    const open = backupsBeforeLosses({ beforeLosses: openLosses(entry, since(entry)) }, last);
    // A recovery does not undo a purge.
    for (const { record: place, packs, restoredAt } of last.before.filter(({ isContinued }) => !isContinued)) {
      const record = await repository.readRecord(place);
      // Only a server or a restore makes a stream begin again under the same creation time.
      const role = restoredAt === undefined && isAmong(record.created, [last.created]) ? "single" : "superseded";
      const marks = role === "single" && open.some((one) => one.record === place) ? { isOfOpenLoss: true } : {};
      const later = followed.get(keyOf(entry));
      if (later?.record.pack === place.pack && later.record.offset === place.offset)
        add(later, await repository.readRecord(later.record), role, marks);
      else
        add({ ...entry, record: place, packs, takenAt: record.takenAt, beforeLosses: undefined }, record, role, marks);
    }
  };
  const readSaved = async (entry: StreamEntry): Promise<void> => {
    const last = await repository.readRecord(entry.record);
    const backedUp = lastBackups.get(keyOf(entry))?.takenAt ?? "";
    add(entry, last, "superseded");
    // A controller may have created the stream several times during a merge.
    for (const { record: place, packs, takenAt, isContinued } of last.before) {
      if (isContinued || takenAt <= backedUp) continue;
      const earlier = { ...entry, record: place, packs, takenAt, beforeLosses: undefined };
      add(earlier, await repository.readRecord(place), "superseded");
    }
  };
  const unlessDamaged = (work: typeof read) => (entry: StreamEntry) =>
    work(entry).catch((error: unknown) => {
      if (!isDamage(error)) throw error;
      refused.push(`${address} (${keyOf(entry)}): ${error.message}`);
    });
  const { entries: lastBackups, saved, holders, expired } = await readLastBackups(repository);
  for (const [key, { takenAt, vanishedAt }] of expired) {
    const usedAt = lastBackups.get(key)?.takenAt ?? "";
    const isLastBackup = vanishedAt === null && !saved.has(key) && usedAt < takenAt;
    if (isLastBackup) refused.push(`${address} (${key}): the backup from ${takenAt} has expired`);
  }
  const states = await latestStates(repository, lastBackups, { areLast: saved.size + holders.size === 0 });
  const entries = [...states.values()].map(({ entry }) => entry);
  const followed = await followedBeforeLosses(repository, entries);
  const withLosses = entries.filter(({ beforeLosses }) => beforeLosses?.length);
  const since = restoresSince(withLosses.length > 0 ? await readRestores(repository, { after: withLosses }) : []);
  await inParallel(entries, concurrency, unlessDamaged(read));
  await inParallel(await notReplaced(repository, [...saved.values()]), concurrency, unlessDamaged(readSaved));
  return { backups, refused };
}

/** Somebody who has replaced a stream does not want its messages back. */
async function notReplaced(repository: Repository, saved: readonly StreamEntry[]): Promise<readonly StreamEntry[]> {
  if (saved.length === 0) return [];
  const since = restoresSince(await readRestores(repository, { after: saved }));
  return saved.filter((entry) => !since(entry).some(({ action, isElsewhere }) => action === "replace" && !isElsewhere));
}

/** Records are read one by one, so that a damaged one does not hide the others. So many requests run together. */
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
