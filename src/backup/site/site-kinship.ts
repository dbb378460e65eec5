import { ignoring } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Repository } from "../../repository/repository.ts";
import { readRestores, restoresSince } from "../../repository/restores/restore-records.ts";
import { keyOf, lastRuns, mergeEntries } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import type { Snapshot, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { isInFuture } from "../../repository/snapshots/times.ts";
import { type Context, currentDate } from "../../system/context.ts";
import type { LiveAccount, LiveSite } from "./live-site.ts";
import { type Kinship, type KinshipContext, kinshipOf } from "./stream-kinship.ts";

/** Streams of one account that are compared with their backups. */
const mostStreams = 8;

/**
 * What the live streams have to do with the backups of the repository's site, as of `until`. It looks at a few streams
 * of a few accounts. Throws what listing the streams throws, and the store's errors.
 */
export async function siteKinship(
  context: Context,
  repository: Repository,
  live: LiveSite,
  until?: Date,
): Promise<Kinship> {
  const runs = await lastRuns(repository, { until });
  const entries = mergeEntries(runs);
  if (entries.size === 0) return { kind: "nothing" };
  const byAccount = Map.groupBy(entries.values(), ({ account }) => account);
  const accounts = await live.accounts(new Set(byAccount.keys()));
  const restores = until ? [] : await readRestores(repository, { after: [...entries.values()] });
  const since = restoresSince(restores);
  const restored = new Set(restores.map(keyOf));
  const found: Kinship[] = [];
  let [hasStrangers, lacksSome] = [false, false];
  for (const one of accounts) {
    const { account, session, streams, names } = one;
    const onServer = await serverClock(repository, one);
    const own = { ...context, repository, session, onServer };
    const pairs = streams.map((info) => ({ info, entry: entries.get(keyOf({ account, stream: info.config.name })) }));
    const backedUp = pairs.flatMap(({ info, entry }) => (entry ? [{ info, entry }] : []));
    for (const { info, entry } of backedUp.sort(lastWrittenFirst).slice(0, mostStreams)) {
      const kinship = await tryKinship(own, entry, info);
      // A restore explains whatever its stream now holds, also one that was killed after its safety snapshot.
      const isExplained = entry.isSafety || since(entry).some(({ after }) => after.created === info.created);
      found.push(isExplained && !("isSameCopy" in kinship) ? { kind: "nothing" } : kinship);
    }
    lacksSome ||= (byAccount.get(account) ?? []).some(({ stream, vanishedAt }) => !vanishedAt && !names.has(stream));
    const isKnown = byAccount.has(account);
    hasStrangers ||= pairs.some(({ info, entry }) => {
      const named = { account, stream: info.config.name };
      if (entry || restored.has(keyOf(named))) return false;
      const wouldList = (run: Snapshot): boolean =>
        isInShard(named, run.shard) && (run.whole?.some((name) => name === account || name === "*") ?? isKnown);
      return runs.some((run) => isBackup(run) && wouldList(run) && Date.parse(info.created) < onServer(run.started));
    });
  }
  const kinship = sumUp(found, { hasStrangers, lacksSome });
  if (!("isSameCopy" in kinship)) return kinship;
  const { serverIds, raftGroups = {} } = runs.findLast(isBackup) ?? {};
  // A restore keeps the time of creation of a replicated stream, but not its Raft group.
  const areSame = accounts.flatMap(({ account, streams }) =>
    streams.flatMap(({ config, cluster }) => {
      const group = raftGroups[keyOf({ account, stream: config.name })];
      return group && cluster?.raft_group ? group === cluster.raft_group : [];
    }),
  );
  return { ...kinship, serverIds, isSameCopy: areSame.length > 0 ? areSame.includes(true) : kinship.isSameCopy };
}

/** A stream that cannot be read tells nothing. */
async function tryKinship(context: KinshipContext, entry: StreamEntry, info: StreamInfo): Promise<Kinship> {
  const kinship = await kinshipOf(context, entry, info).catch(ignoring());
  context.signal?.throwIfAborted();
  return kinship ?? { kind: "nothing" };
}

/** A copy of a site differs from it in the streams that somebody writes to. */
const lastWrittenFirst = (a: { readonly info: StreamInfo }, b: { readonly info: StreamInfo }): number =>
  Date.parse(b.info.state.last_ts) - Date.parse(a.info.state.last_ts);

/** Whether the run has listed the streams of servers. Imports, releases and safety snapshots have not. */
const isBackup = ({ server, site, blocked }: Snapshot): boolean =>
  blocked !== undefined || (site === undefined && server !== "");

/** Pure. */
function sumUp(
  found: readonly Kinship[],
  { hasStrangers, lacksSome }: { readonly hasStrangers: boolean; readonly lacksSome: boolean },
): Kinship {
  const {
    continues = [],
    lost = [],
    earlier = [],
    fork = [],
    foreign = [],
  } = Object.groupBy(found, ({ kind }) => kind);
  const related = [...continues, ...lost];
  const [branch] = earlier.toSorted(
    (a, b) => Number("overlaps" in b && b.overlaps) - Number("overlaps" in a && a.overlaps),
  );
  if (branch) return branch;
  if (fork.length > 0) return { kind: "fork" };
  // Somebody may have replaced single streams by hand.
  if (foreign.length > related.length || (related.length === 0 && hasStrangers)) return { kind: "foreign" };
  if (related.length === 0) return { kind: "nothing" };
  const isWhole = continues.length === found.length && !lacksSome;
  const isSameCopy = related.some((one) => "isSameCopy" in one && one.isSameCopy);
  return { kind: isWhole ? "continues" : "lost", isSameCopy };
}

/** Some stores tell whole seconds, and a file system's clock lags by a tick. */
const marginMs = { usual: 20, wholeSeconds: 1_000 };

/**
 * Compares the server's clock with the store's, which dates backups. It errs towards earlier times: a message counts as
 * older than a backup only if that is certain. Servers before 2.10 tell no time, so this host's stands in.
 */
async function serverClock(
  repository: Repository,
  { session, streams }: LiveAccount,
): Promise<(time: string) => number> {
  const [first] = streams;
  if (first === undefined) return () => 0;
  const told = (await session.api.findStream(first.config.name).catch(ignoring()))?.ts;
  const server = Date.parse(String(told)) || currentDate().getTime();
  const store = (await repository.store.now().catch(ignoring())) ?? currentDate();
  const aheadMs = server - store.getTime() - (store.getMilliseconds() === 0 ? marginMs.wholeSeconds : marginMs.usual);
  // A backup from the future has a wrong time, which proves nothing.
  return (time) => (isInFuture(time, store) ? 0 : Date.parse(time) + aheadMs);
}
