import { ignoring } from "../../errors.ts";
import { dayOf } from "../../repository/daily/daily-record.ts";
import { deleteReplaced, listDailyRecords, readStoredDay } from "../../repository/daily/stored-days.ts";
import { addToDailyRecord, oldestKept } from "../../repository/daily/update-daily-records.ts";
import { writeHistoryRecord } from "../../repository/history/history-record.ts";
import type { Repository } from "../../repository/repository.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { listBack } from "../../repository/snapshots/shard-runs.ts";
import { type Context, throwIfCancelled } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { listHistory } from "../history/history-records.ts";

const concurrency = 8;

/**
 * Records the copy in the source, and then gives the target the audit log and the daily records that it lacks. Call it
 * after the backups are copied. Throws CANCELLED and the errors of both stores.
 */
export async function copyHistory(
  source: Repository,
  target: Repository,
  options: Context & { readonly name?: string | undefined },
): Promise<void> {
  const now = await source.store.now();
  const since = oldestKept(now);
  await recordCopy(source, target, { name: options.name, now });
  await copyDailyRecords(source, target, since, options);
  const present = new Set((await listHistory(target, { since })).map(({ id }) => id));
  const missing = (await listHistory(source, { since })).filter(({ id }) => !present.has(id));
  await inParallel(missing, concurrency, async ({ id, read }) => {
    throwIfCancelled(options);
    const record = await read();
    if (record) await writeHistoryRecord(target, record, id);
  });
}

async function recordCopy(
  source: Repository,
  target: Repository,
  { name, now }: { readonly name: string | undefined; readonly now: Date },
): Promise<void> {
  const snapshots = await source.snapshots();
  const times = new Map(snapshots.map(({ id, time }) => [id, time]));
  const isCopy = ({ id }: SnapshotName): boolean => times.has(id);
  const inTarget = await listBack(target, await target.snapshots({ newest: true }), (names) => names.some(isCopy));
  const newest = Number(times.get(inTarget.findLast(isCopy)?.id ?? "") ?? 0);
  const point = { repository: target.config.id, name, address: target.store.address, at: Number(now), newest };
  const addition = { day: dayOf(now), record: { copies: [point] } };
  // From a read-only source, the copy must still learn where its knowledge ends.
  if (!(await addToDailyRecord(source, addition, snapshots))) await addToDailyRecord(target, addition);
}

async function copyDailyRecords(source: Repository, target: Repository, since: Date, context: Context): Promise<void> {
  const daysInTarget = await listDailyRecords(target, since);
  await inParallel([...(await listDailyRecords(source, since))], concurrency, async ([day, listed]) => {
    throwIfCancelled(context);
    const present = daysInTarget.get(day) ?? [];
    const isPresent = (name: string): boolean => present.some((object) => object.name === name);
    if (listed.every(({ name }) => isPresent(name))) return;
    const { records } = await readStoredDay(source, day, listed);
    for (const [name, record] of records)
      if (!isPresent(name)) await target.writeNote(name, record).catch(ignoring("OBJECT_EXISTS"));
    await deleteReplaced(target, present, records.values());
  });
}
