import { ignoring } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { SeenServer } from "../../jetstream/seen-server.ts";
import { currentServers } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { readRestores, restoresSince } from "../../repository/restores/restore-records.ts";
import { hasExpiredFrom } from "../../repository/snapshots/kept-backups.ts";
import { keyOf, lastRuns, mergeEntries } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import type { Snapshot } from "../../repository/snapshots/snapshot.ts";
import { isInFuture } from "../../repository/snapshots/times.ts";
import { type Context, currentDate } from "../../system/context.ts";
import type { LiveAccount, LiveSite } from "./live-site.ts";
import { type Relation, relationOf } from "./stream-lineage.ts";

/** What the live streams have to do with the backups of a site. */
export interface Kinship {
  /** `no-backups`: the site has no stream to compare with. */
  readonly kind: Exclude<Relation, "earlier"> | "no-backups";
  /** Shown by a Raft group, which no restore keeps, or by a known server that still runs. Undefined without either. */
  readonly isSameCluster?: boolean | undefined;
  /** They have those Raft groups, but the site has left the cluster since that backup. */
  readonly isLeftCluster?: boolean | undefined;
  /** A stream is in the cluster that had it at the backup. Through a gateway, that is not the connected one. */
  readonly isInPlace?: boolean | undefined;
  /** The time of the newest backed-up message that the streams have had too, in ms. */
  readonly sharedUntil?: number | undefined;
}

/** Whether the streams and the backups have messages in common, and none that contradicts. Pure. */
export const isRelated = ({ kind }: Kinship): boolean => kind === "continues" || kind === "lost" || kind === "behind";

/** Whether the streams have had the last messages of the backups. Pure. */
export const hadLastMessages = (kinship: Kinship | undefined): boolean =>
  kinship?.kind === "continues" || kinship?.kind === "lost";

/** Whether the streams had other messages while the site was backed up. Pure. */
export const isContrary = ({ kind }: Kinship): boolean => kind === "fork" || kind === "foreign";

/** Streams of one account that are compared with their backups. */
const maxStreams = 8;

/**
 * Compares the live streams with the backups of the repository's site, as of `until`. It looks at a few streams of a
 * few accounts. Throws what listing the streams throws, and the store's errors.
 */
export async function siteLineage(
  context: Context,
  repository: Repository,
  live: LiveSite,
  until?: Date,
): Promise<Kinship> {
  const runs = await lastRuns(repository, { until });
  const entries = mergeEntries(runs);
  // A restore has made the site, and its next run may reach another server of the cluster.
  if (entries.size === 0) return { kind: "no-backups", ...(!until && (await byProcesses(repository, live))) };
  const byAccount = Map.groupBy(entries.values(), ({ account }) => account);
  const accounts = await live.accounts(byAccount);
  const restores = until ? [] : await readRestores(repository, { after: [...entries.values()] });
  const since = restoresSince(restores);
  const restored = new Set(restores.map(keyOf));
  const relations: Relation[] = [];
  let hasStrangers = false;
  let lacksSome = false;
  let isInPlace = false;
  let sharedUntil = 0;
  const clusters = new Set(repository.site?.stays.at(-1)?.servers.map(({ cluster }) => cluster));
  for (const one of accounts) {
    const { account, session, streams, names } = one;
    const onServer = await serverClock(repository, one);
    const pairs = streams.map((info) => ({ info, entry: entries.get(keyOf({ account, stream: info.config.name })) }));
    const backedUp = pairs.flatMap(({ info, entry }) => (entry ? [{ info, entry }] : []));
    for (const { info, entry } of backedUp.sort(maxTellingFirst).slice(0, maxStreams)) {
      // A stream that cannot be read tells nothing.
      const record = await repository.readRecord(entry.record).catch(ignoring());
      const looking = record && relationOf({ ...context, repository, session }, record, info, onServer(entry.takenAt));
      const { relation = "nothing", sharedUntil: shared } = (await looking?.catch(ignoring())) ?? {};
      context.signal?.throwIfAborted();
      isInPlace ||= record?.cluster !== undefined && record.cluster === info.cluster?.name;
      sharedUntil = Math.max(sharedUntil, shared || 0);
      // A restore explains whatever its stream now holds, also one that was killed after its safety snapshot.
      const isExplained = entry.isSafety || since(entry).length > 0;
      relations.push(isExplained && ["fork", "foreign", "earlier"].includes(relation) ? "nothing" : relation);
    }
    // Also a new stream shows that the site's cluster lies behind a gateway.
    const isKnownCluster = (name: string | undefined): boolean =>
      name !== undefined && name !== session.api.connection.info?.cluster && clusters.has(name);
    isInPlace ||= streams.some(({ cluster }) => isKnownCluster(cluster?.name));
    lacksSome ||= (byAccount.get(account) ?? []).some(({ stream, vanishedAt }) => !vanishedAt && !names.has(stream));
    const isKnown = byAccount.has(account);
    hasStrangers ||= pairs.some(({ info: { config, state }, entry }) => {
      const named = { account, stream: config.name };
      if (entry || restored.has(keyOf(named)) || state.messages === 0 || config.mirror) return false;
      if (runs.some((run) => hasExpiredFrom(run, named))) return false;
      const wouldList = (run: Snapshot): boolean =>
        isInShard(named, run.shard) && (run.whole?.some((name) => name === account || name === "*") ?? isKnown);
      return runs.some((run) => isBackup(run) && wouldList(run) && Date.parse(state.first_ts) < onServer(run.started));
    });
  }
  const { raftGroups = {}, serverIds = [] } = runs.findLast(isBackup) ?? {};
  const areSame = accounts.flatMap(({ account, streams }) =>
    streams.flatMap(({ config, cluster }) => {
      const group = raftGroups[keyOf({ account, stream: config.name })];
      return group && cluster?.raft_group ? group === cluster.raft_group : [];
    }),
  );
  const isSame = areSame.length > 0 ? areSame.includes(true) : undefined;
  const isOfLeftServers = repository.site?.left?.some(({ id }) => serverIds.includes(id));
  const byGroups = isOfLeftServers ? { isLeftCluster: isSame } : { isSameCluster: isSame };
  // A stream that was created again has another Raft group in the same cluster.
  const isAsked = !isSame && !until && !live.servers[0]?.peers;
  const cluster = { ...byGroups, ...(isAsked && (await byProcesses(repository, live))) };
  const kinship = { kind: sumUp(relations, { hasStrangers, lacksSome }), ...cluster, isInPlace, sharedUntil };
  // A partial list can confirm a site, but cannot rule it out.
  const listError = accounts.find((one) => one.listError)?.listError;
  if (listError && !isRelated(kinship) && !kinship.isSameCluster) throw listError;
  return kinship;
}

/** With no Raft group in common, the processes that run beside the connected one can still show a known cluster. */
async function byProcesses(
  { site }: Repository,
  live: LiveSite,
): Promise<Pick<Kinship, "isSameCluster" | "isLeftCluster">> {
  const [own] = live.servers;
  if (!site || !own?.cluster) return {};
  // Leaf nodes and clusters behind gateways answer too, and may be sites of their own.
  const idsIn = (servers: readonly SeenServer[]): readonly string[] =>
    servers.filter(({ cluster }) => cluster === own.cluster).map(({ id }) => id);
  const current = idsIn(currentServers(site));
  const left = idsIn(site.left ?? []);
  const running = current.length + left.length > 0 ? await live.runningServers(current) : [];
  if (running.some((id) => current.includes(id))) return { isSameCluster: true };
  return running.some((id) => left.includes(id)) ? { isLeftCluster: true } : {};
}

/** An empty stream tells little. A copy of a site differs from it in the streams that somebody writes to. */
const maxTellingFirst = (a: { readonly info: StreamInfo }, b: { readonly info: StreamInfo }): number =>
  Math.sign(b.info.state.messages) - Math.sign(a.info.state.messages) ||
  Date.parse(b.info.state.last_ts) - Date.parse(a.info.state.last_ts);

/** Whether the run has listed the streams of servers. Imports, releases and safety snapshots have not. */
const isBackup = ({ server, site, blocked }: Snapshot): boolean =>
  blocked !== undefined || (site === undefined && server !== "");

/** Pure. */
function sumUp(
  relations: readonly Relation[],
  { hasStrangers, lacksSome }: { readonly hasStrangers: boolean; readonly lacksSome: boolean },
): Kinship["kind"] {
  const { continues = [], lost = [], behind = [], fork = [], foreign = [] } = Object.groupBy(relations, (one) => one);
  const related = continues.length + lost.length + behind.length;
  if (fork.length > 0) return "fork";
  // Somebody may have replaced single streams by hand.
  if (foreign.length > related || (related === 0 && hasStrangers)) return "foreign";
  if (related === 0) return "nothing";
  if (behind.length > 0 || relations.includes("earlier")) return "behind";
  return continues.length > 0 && foreign.length === 0 && !lacksSome ? "continues" : "lost";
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
