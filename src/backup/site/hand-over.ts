import { ignoring } from "../../errors.ts";
import { type KnownSite, type Stay, serversOf } from "../../repository/known-site.ts";
import { listLog } from "../../repository/log/log-names.ts";
import { packPrefix } from "../../repository/packs/pack-writer.ts";
import { listReports } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { heldSnapshots, holdSnapshot } from "../../repository/retention/holds.ts";
import { Run } from "../../repository/runs/run.ts";
import { listSiteRecords, sitePrefix } from "../../repository/sites/site-records.ts";
import { copySiteRecords } from "../../repository/sites/site-upkeep.ts";
import { isDamage, readableSnapshots } from "../../repository/snapshots/latest-entries.ts";
import { type Snapshot, type StreamEntry, timeOf } from "../../repository/snapshots/snapshot.ts";
import { encodeRecord, packsOfRecord } from "../../repository/snapshots/stream-record.ts";
import { listOwn } from "../../repository/store/object-names.ts";
import { isSetAside, type SetAside } from "../../repository/store/site-store.ts";
import type { Context } from "../../system/context.ts";

/** What was stored for one site while another one was taken for it. */
export interface Mistaken {
  /** Oldest first. */
  readonly snapshots: readonly Snapshot[];
  /** Those that tell of the servers' streams. */
  readonly reports: readonly string[];
  /** When the first of it began; RFC 3339. */
  readonly since: string;
  /** All of it. */
  readonly aside: SetAside;
}

const ofStreams = ["restore", "restore-under-way", "merge", "difference", "suspects"];

/** `stays`: those of the repository's site that were another site's. It changes nothing. Throws the store's errors. */
export async function findMistaken(repository: Repository, site: KnownSite, stays: readonly Stay[]): Promise<Mistaken> {
  const spans = stays.map((stay) => {
    const end = site.stays[site.stays.indexOf(stay) + 1]?.since;
    return [Date.parse(stay.since), end === undefined ? Number.POSITIVE_INFINITY : Date.parse(end)] as const;
  });
  const isWithin = (time: Date | number | undefined): boolean =>
    spans.some(([from, to]) => from <= Number(time) && Number(time) < to);
  const since = stays[0]?.since ?? "";
  const theirs = new Set(serversOf({ stays }).map(({ id }) => id));
  // A run may end long after its stay, and a store's clock may tell whole seconds only.
  const names = (await repository.snapshots()).filter(({ time }) => time.toISOString() >= since);
  const snapshots = (await Array.fromAsync(readableSnapshots(repository, names))).filter(({ serverIds, started }) => {
    const isOfSite = serversOf(site).some(({ id }) => serverIds?.includes(id));
    return isOfSite ? serverIds?.some((id) => theirs.has(id)) : isWithin(Date.parse(started));
  });
  const reports = (await listReports(repository)).filter(
    ({ kind, time }) => ofStreams.includes(kind) && isWithin(time),
  );
  const records = (await listSiteRecords(repository)).filter((id) => isWithin(timeOf(id)));
  const logs = Map.groupBy((await listLog(repository.store)).objects, ({ writer }) => writer);
  return {
    snapshots,
    reports: reports.map(({ name }) => name),
    since,
    aside: {
      names: [
        ...snapshots.flatMap(({ id }) => [`snapshots/${id}`, `snapshots/hold-${id}`]),
        ...reports.map(({ name }) => name),
        ...records.map((id) => sitePrefix + id),
      ],
      writers: [...logs].flatMap(([writer, [first]]) => (isWithin(first?.from) ? writer : [])),
    },
  };
}

/**
 * Gives the snapshots to the site that they are from, without what they repeat of the other site's history. It needs no
 * key for messages, and can be repeated. Throws CANCELLED, and the store's errors.
 */
export async function handOver({ signal }: Context, from: Repository, to: Repository, found: Mistaken): Promise<void> {
  const there = new Set((await to.snapshots()).map(({ id }) => id));
  const snapshots = found.snapshots.filter(({ id }) => !there.has(id));
  const held = await heldSnapshots(from);
  await using run = await Run.begin(to);
  const copy = async (name: string): Promise<void> => {
    signal?.throwIfAborted();
    await to.store.put(name, await from.store.get(name)).catch(ignoring("OBJECT_EXISTS"));
  };
  const packs = new Set((await to.packs()).map(({ id }) => id));
  const moved = new Map<string, Pick<StreamEntry, "record" | "packs">>();
  const move = async (entry: StreamEntry): Promise<StreamEntry> => {
    const key = `${entry.record.pack} ${entry.record.offset}`;
    if (!moved.has(key)) {
      const record = { ...(await from.readRecord(entry.record)), pages: undefined, before: [] };
      for (const pack of packsOfRecord(record).filter((one) => !packs.has(one))) {
        await copy(packPrefix + pack);
        packs.add(pack);
      }
      const place = await run.records.add(encodeRecord(record));
      moved.set(key, { record: place, packs: [...new Set([place.pack, ...packsOfRecord(record)])] });
    }
    return { ...entry, ...moved.get(key), beforeLosses: undefined };
  };
  const unlessDamaged = (error: unknown): readonly StreamEntry[] => {
    if (!isDamage(error)) throw error;
    return [];
  };
  for (const snapshot of snapshots) {
    const own = snapshot.streams.filter(({ takenAt }) => takenAt >= found.since);
    const streams = (await Array.fromAsync(own, (entry) => move(entry).catch(unlessDamaged))).flat();
    const moments = [{ time: new Date(snapshot.finished), siteRecord: snapshot.siteRecord }];
    if (snapshot.siteRecord !== undefined) await copySiteRecords(from, to, moments, () => {});
    await run.publish({
      ...snapshot,
      streams,
      unexpected: snapshot.unexpected.filter(({ code }) => code === "failed"),
    });
    if (held.has(snapshot.id)) await holdSnapshot(to, snapshot.id);
  }
  for (const name of found.reports) await copy(name).catch(ignoring("OBJECT_MISSING"));
}

/** Deletes what is set aside, and returns what the store has kept of it. Throws the errors of a listing. */
export async function deleteSetAside(repository: Repository, site: KnownSite): Promise<SetAside | undefined> {
  const { aside } = site;
  if (aside === undefined) return undefined;
  const { store } = repository.ofSite({ ...site, aside: undefined });
  const list = async (): Promise<readonly string[]> => {
    const folders = ["snapshots/", "reports/", sitePrefix, "logs/"].map((prefix) => listOwn(store, prefix));
    return (await Promise.all(folders)).flatMap((objects) => objects.map(({ name }) => name)).filter(isSetAside(aside));
  };
  for (const name of await list()) await store.delete(name).catch(ignoring());
  const kept = await list();
  // A follower may still be writing.
  if (kept.length === 0 && aside.writers.length === 0) return undefined;
  return { names: aside.names.filter((name) => kept.includes(name)), writers: aside.writers };
}
