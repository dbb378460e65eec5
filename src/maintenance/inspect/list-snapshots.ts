import { logExtent } from "../../repository/log/log-names.ts";
import type { UnreleasedLoss } from "../../repository/losses/unreleased-losses.ts";
import { unreleasedLosses } from "../../repository/losses/unreleased-losses.ts";
import { readDifferences } from "../../repository/reports/differences.ts";
import type { Repository } from "../../repository/repository.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import { type Hold, readHolds } from "../../repository/retention/holds.ts";
import type { LateShard } from "../../repository/runs/late-shards.ts";
import { lateShards } from "../../repository/runs/late-shards.ts";
import { readSites } from "../../repository/sites/site-list.ts";
import { withAccountKeys } from "../../repository/sites/site-records.ts";
import { ByStream } from "../../repository/snapshots/by-stream.ts";
import { keyOf, latestEntries, readableSnapshots } from "../../repository/snapshots/latest-entries.ts";
import { isRepeat, type Snapshot, type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { matchesStreamName } from "../../source/select-streams.ts";

export interface ListedSnapshot extends Pick<Snapshot, "id" | "shard" | "finished" | "addedBytes" | "unexpected"> {
  readonly streams: number;
  /** How many of them the run did not back up. It repeats their previous backup. */
  readonly repeatedStreams: number;
  /** How many more streams it had, whose backups have expired. */
  readonly expiredStreams: number;
  readonly hold?: Hold | undefined;
  /** Of the streams that were named. */
  readonly messages?: number | undefined;
  /** The streams whose backup differs from what the server had, as a later backup found. */
  readonly differing: readonly string[];
  /** It is of other servers, and no part of the site's history. */
  readonly isSetAside: boolean;
}

export interface SnapshotList {
  readonly snapshots: readonly ListedSnapshot[];
  /** How many older ones were not read. */
  readonly older: number;
  /** How many are not in the requested period. */
  readonly outside: number;
  /** The ids of snapshots that cannot be read. */
  readonly damaged: readonly string[];
  /** Also those of the snapshots that were not read. */
  readonly holds: readonly Hold[];
  readonly restores: readonly RestoreRecord[];
  readonly losses: readonly UnreleasedLoss[];
  readonly late: readonly LateShard[];
  readonly log: Awaited<ReturnType<typeof logExtent>>;
}

export interface SnapshotFilter {
  /** Only snapshots with one of these streams. */
  readonly streams?: readonly string[] | undefined;
  /** Only snapshots from this period, with both ends included. The others are not read. */
  readonly since?: Date | undefined;
  readonly until?: Date | undefined;
  /** Only so many of the newest. */
  readonly last?: number | undefined;
}

/** Lists the backup runs of a repository, with what else has happened to its streams. */
export async function listSnapshots(
  repository: Repository,
  { streams: named = [], since, until, last = Number.POSITIVE_INFINITY }: SnapshotFilter = {},
): Promise<SnapshotList> {
  const latest = [...(await latestEntries(repository)).values()];
  const { withSetAside } = repository;
  // These are independent, and each takes a bucket one round trip or more.
  const [listed, setAsideNames, differencesOf, allHolds, restores, elsewhere, late, log] = await Promise.all([
    withSetAside.snapshots(),
    repository.setAsideSnapshots(),
    readDifferences(repository),
    readHolds(repository),
    readRestores(repository),
    restoresElsewhere(repository),
    lateShards(repository),
    logExtent(repository.store),
  ]);
  const names = await withAccountKeys(repository, named, latest);
  const isMeant = (one: Pick<StreamEntry, "account" | "stream">): boolean =>
    names.length === 0 || names.some((name) => matchesStreamName(one, name));
  const isMeantKey = (key: string): boolean => {
    const slash = key.lastIndexOf("/");
    return isMeant({ account: key.slice(0, slash), stream: key.slice(slash + 1) });
  };
  const holds = allHolds.filter(({ streams }) => streams?.some(isMeantKey) ?? true);
  const holdsById = new Map(holds.map((hold) => [hold.snapshot, hold]));
  const snapshots: ListedSnapshot[] = [];
  const damaged: string[] = [];
  const setAside = new Set(setAsideNames.map(({ id }) => id));
  const stored = listed.filter(({ time }) => time >= (since ?? time) && time <= (until ?? time));
  const isMeantStream = new ByStream(isMeant);
  let older = 0;
  const reading = readableSnapshots(withSetAside, stored.toReversed(), ({ id }) => damaged.unshift(id));
  for await (const { id, shard, finished, addedBytes, ...whole } of reading) {
    const streams = whole.streams.filter((one) => names.length === 0 || (isMeantStream.get(one) && wasPresent(one)));
    const unexpected = whole.unexpected.filter(isMeant);
    if (names.length > 0 && streams.length + unexpected.length === 0) continue;
    const differing = streams.filter((entry) => differencesOf(entry).length > 0).map(keyOf);
    snapshots.push({
      id,
      ...(shard && { shard }),
      finished,
      streams: streams.length,
      repeatedStreams: streams.filter((entry) => isRepeat(entry, whole)).length,
      expiredStreams: whole.expired?.filter(isMeant).length ?? 0,
      hold: holdsById.get(id),
      messages: names.length > 0 ? streams.reduce((sum, one) => sum + one.messages, 0) : undefined,
      addedBytes,
      unexpected,
      differing,
      isSetAside: setAside.has(id),
    });
    if (snapshots.length < last) continue;
    older = stored.findIndex((name) => name.id === id);
    break;
  }
  snapshots.reverse();
  const losses = unreleasedLosses(latest.filter(isMeant), restores);
  const all = [...restores, ...elsewhere].sort((a, b) => a.at.localeCompare(b.at));
  return {
    snapshots,
    older,
    outside: listed.length - stored.length,
    damaged,
    holds,
    restores: all.filter(isMeant),
    losses,
    late,
    log,
  };
}

/** The restores of this site's backups onto other servers, whose sites have their records. */
async function restoresElsewhere(repository: Repository): Promise<readonly RestoreRecord[]> {
  const { site } = repository;
  if (site === undefined) return [];
  const others = (await readSites(repository)).filter((one) => !one.ended && one.restoredFrom?.includes(site.number));
  const restores = (await Array.fromAsync(others, (other) => readRestores(repository.ofSite(other)))).flat();
  return restores.flatMap((one) => (one.fromSite?.id === site.id ? { ...one, isElsewhere: true } : []));
}
