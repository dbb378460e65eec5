// Compares a sample of the live streams with a site's backups. The result, the kinship, identifies a site by its data
// when server ids, names and addresses are inconclusive. `stream-lineage.ts` compares a single stream.

import { ignoring } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { SeenServer } from "../../jetstream/seen-server.ts";
import { currentServers } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { readRestores, restoresSince } from "../../repository/restores/restore-records.ts";
import { hasExpiredFrom } from "../../repository/snapshots/kept-backups.ts";
import { keyOf, lastRuns, mergeEntries } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import { type Snapshot, type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { isInFuture } from "../../repository/snapshots/times.ts";
import { type Context, currentDate } from "../../system/context.ts";
import type { LiveAccount, LiveSite } from "./live-site.ts";
import { type KinshipContext, type Relation, relationOf } from "./stream-lineage.ts";

/** How the live streams relate to the backups of a site. */
export interface Kinship {
  /**
   * - `continues`: the streams have the last backed-up messages.
   * - `lost`: they had them, but messages or streams are gone.
   * - `behind`: they end before the backups.
   * - `fork`: they began like the backups, but then had other messages.
   * - `foreign`: they are unrelated to the backups.
   * - `nothing`: the comparison is inconclusive.
   * - `no-backups`: the site has no stream to compare with.
   */
  readonly kind: Exclude<Relation, "earlier"> | "no-backups";
  /** Proven by a shared Raft group, which no restore keeps, or by a known process. Undefined without evidence. */
  readonly isSameCluster?: boolean | undefined;
  /** It is the cluster of the last backup, but the site has moved away from it since. */
  readonly isLeftCluster?: boolean | undefined;
  /** A stream is still in the cluster that had it at the backup, possibly behind a gateway. */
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

type ClusterIdentity = Pick<Kinship, "isSameCluster" | "isLeftCluster">;

/** Converts the time of a backup to the server's clock, in ms. */
type ToServerTime = (time: string) => number;

/** The repository's side of the comparison. Streams are keyed by "ACCOUNT/STREAM". */
interface SiteBackups {
  readonly repository: Repository;
  readonly runs: readonly Snapshot[];
  readonly entries: ReadonlyMap<string, StreamEntry>;
  readonly entriesByAccount: ReadonlyMap<string, readonly StreamEntry[]>;
  readonly restoresAfter: ReturnType<typeof restoresSince>;
  readonly restoredStreams: ReadonlySet<string>;
}

interface StreamComparison {
  readonly relation: Relation;
  readonly sharedUntil: number;
  readonly isInPlace: boolean;
}

interface AccountComparison {
  readonly streams: readonly StreamComparison[];
  readonly isInPlace: boolean;
  /** A backed-up stream is not on the servers. */
  readonly hasMissingStreams: boolean;
  /** A live stream is in no backup, although a backup of these servers would have found it. */
  readonly hasUnexpectedStreams: boolean;
}

/** The sample size per account. */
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
  const usesLatestBackups = until === undefined;
  if (entries.size === 0) {
    // A restore has created the site, and its next run may reach another server of the cluster.
    const cluster = usesLatestBackups ? await identifyByProcesses(repository, live) : {};
    return { kind: "no-backups", ...cluster };
  }

  const entriesByAccount = Map.groupBy(entries.values(), ({ account }) => account);
  const accounts = await live.accounts(entriesByAccount);
  const restores = usesLatestBackups ? await readRestores(repository, { after: [...entries.values()] }) : [];
  const backups: SiteBackups = {
    repository,
    runs,
    entries,
    entriesByAccount,
    restoresAfter: restoresSince(restores),
    restoredStreams: new Set(restores.map(keyOf)),
  };
  const comparisons = await Array.fromAsync(accounts, (account) => compareAccount(context, backups, account));

  const byRaftGroups = identifyByRaftGroups(backups, accounts);
  const byProcesses =
    usesLatestBackups && needsProcessCheck(byRaftGroups, live) ? await identifyByProcesses(repository, live) : {};

  const sharedTimes = comparisons.flatMap(({ streams }) => streams.map(({ sharedUntil }) => sharedUntil));
  const kinship = {
    kind: overallRelation(comparisons),
    ...byRaftGroups,
    ...byProcesses,
    isInPlace: comparisons.some(({ isInPlace }) => isInPlace),
    sharedUntil: Math.max(0, ...sharedTimes),
  };
  // A partial list can confirm a site, but cannot rule it out.
  const listError = accounts.find((account) => account.listError)?.listError;
  if (listError && !isRelated(kinship) && !kinship.isSameCluster) throw listError;
  return kinship;
}

async function compareAccount(context: Context, backups: SiteBackups, live: LiveAccount): Promise<AccountComparison> {
  const { repository } = backups;
  const { account, session } = live;
  const toServerTime = await measureClockSkew(repository, live);
  const backedUp = live.streams.flatMap((info) => {
    const entry = backups.entries.get(keyOf({ account, stream: info.config.name }));
    return entry ? [{ info, entry }] : [];
  });
  const sample = backedUp.sort(mostRecentlyWrittenFirst).slice(0, maxStreams);
  const streams = await Array.fromAsync(sample, (stream) =>
    compareWithRecord({ ...context, repository, session }, backups, stream, toServerTime),
  );
  const entries = backups.entriesByAccount.get(account) ?? [];
  return {
    streams,
    isInPlace: streams.some(({ isInPlace }) => isInPlace) || seesSiteThroughGateway(repository, live),
    hasMissingStreams: entries.some((entry) => wasPresent(entry) && !live.names.has(entry.stream)),
    hasUnexpectedStreams: live.streams.some((info) => isUnexpectedStream(backups, account, info, toServerTime)),
  };
}

async function compareWithRecord(
  context: KinshipContext,
  backups: SiteBackups,
  { info, entry }: { readonly info: StreamInfo; readonly entry: StreamEntry },
  toServerTime: ToServerTime,
): Promise<StreamComparison> {
  // An unreadable record or stream is no evidence either way.
  const record = await context.repository.readRecord(entry.record).catch(ignoring());
  const result = record && (await relationOf(context, record, info, toServerTime(entry.takenAt)).catch(ignoring()));
  context.signal?.throwIfAborted();

  const relation = result?.relation ?? "nothing";
  const isMismatch = relation === "fork" || relation === "foreign" || relation === "earlier";
  // A restore explains any mismatch, even if it was killed after its safety snapshot.
  const wasRestored = entry.isSafety || backups.restoresAfter(entry).length > 0;
  return {
    relation: isMismatch && wasRestored ? "nothing" : relation,
    sharedUntil: result?.sharedUntil || 0,
    isInPlace: record?.cluster !== undefined && record.cluster === info.cluster?.name,
  };
}

/** Whether any stream, even a new one, is in the site's cluster while the client is connected to another cluster. */
function seesSiteThroughGateway({ site }: Repository, { session, streams }: LiveAccount): boolean {
  const siteClusters = new Set(site?.stays.at(-1)?.servers.map(({ cluster }) => cluster));
  const connectedCluster = session.api.connection.info?.cluster;
  const streamClusters = streams.flatMap(({ cluster }) => cluster?.name ?? []);
  return streamClusters.some((name) => name !== connectedCluster && siteClusters.has(name));
}

/** Whether the stream already had messages when a complete backup of its account did not see it. */
function isUnexpectedStream(
  backups: SiteBackups,
  account: string,
  { config, state }: StreamInfo,
  toServerTime: ToServerTime,
): boolean {
  const stream = { account, stream: config.name };
  if (backups.entries.has(keyOf(stream)) || backups.restoredStreams.has(keyOf(stream))) return false;
  if (state.messages === 0 || config.mirror) return false;
  if (backups.runs.some((run) => hasExpiredFrom(run, stream))) return false;

  return backups.runs.filter(hasListedStreams).some((run) => {
    const existedBeforeRun = Date.parse(state.first_ts) < toServerTime(run.started);
    return coversAccount(backups, run, account) && isInShard(stream, run.shard) && existedBeforeRun;
  });
}

function coversAccount(backups: SiteBackups, { whole: completeAccounts }: Snapshot, account: string): boolean {
  if (!completeAccounts) return backups.entriesByAccount.has(account);
  return completeAccounts.includes(account) || completeAccounts.includes("*");
}

function identifyByRaftGroups({ repository, runs }: SiteBackups, accounts: readonly LiveAccount[]): ClusterIdentity {
  const { raftGroups = {}, serverIds = [] } = runs.findLast(hasListedStreams) ?? {};
  const pairs = accounts.flatMap(({ account, streams }) =>
    streams.map(({ config, cluster }) => ({
      recordedGroup: raftGroups[keyOf({ account, stream: config.name })],
      liveGroup: cluster?.raft_group,
    })),
  );
  const comparable = pairs.filter(({ recordedGroup, liveGroup }) => recordedGroup && liveGroup);
  const sharesGroup =
    comparable.length === 0 ? undefined : comparable.some((pair) => pair.recordedGroup === pair.liveGroup);
  const isBackupOfFormerServers = repository.site?.left?.some(({ id }) => serverIds.includes(id));
  return isBackupOfFormerServers ? { isLeftCluster: sharesGroup } : { isSameCluster: sharesGroup };
}

function needsProcessCheck(byRaftGroups: ClusterIdentity, { servers }: LiveSite): boolean {
  // Only a shared group is conclusive, because a recreated stream gets a new Raft group in the same cluster.
  const sharesRaftGroup = byRaftGroups.isSameCluster || byRaftGroups.isLeftCluster;
  // A cluster that announces its peers is recognized by their addresses instead.
  const announcesPeers = servers[0]?.peers !== undefined;
  return !sharesRaftGroup && !announcesPeers;
}

/** Recognizes a cluster by the ids of the connected server's running peers. */
async function identifyByProcesses({ site }: Repository, live: LiveSite): Promise<ClusterIdentity> {
  const [connected] = live.servers;
  if (!site || !connected?.cluster) return {};
  // Leaf nodes and clusters behind gateways answer too, and may be sites of their own.
  const idsIn = (servers: readonly SeenServer[]): readonly string[] =>
    servers.filter(({ cluster }) => cluster === connected.cluster).map(({ id }) => id);
  const currentIds = idsIn(currentServers(site));
  const formerIds = idsIn(site.left ?? []);
  if (currentIds.length + formerIds.length === 0) return {};
  const runningIds = await live.runningServers(currentIds);
  if (runningIds.some((id) => currentIds.includes(id))) return { isSameCluster: true };
  return runningIds.some((id) => formerIds.includes(id)) ? { isLeftCluster: true } : {};
}

/** Empty streams come last. A clone differs from its original only in the streams that are written to. */
const mostRecentlyWrittenFirst = (a: { readonly info: StreamInfo }, b: { readonly info: StreamInfo }): number =>
  Math.sign(b.info.state.messages) - Math.sign(a.info.state.messages) ||
  Date.parse(b.info.state.last_ts) - Date.parse(a.info.state.last_ts);

/** Whether the run has listed the streams of servers. Imports, releases and safety snapshots have not. */
function hasListedStreams({ server, site, blocked }: Snapshot): boolean {
  // A run records `blocked`, even if empty, whenever it has listed an account.
  const hasListedAccounts = blocked !== undefined;
  const isFromEarlierRelease = site === undefined && server !== "";
  return hasListedAccounts || isFromEarlierRelease;
}

function overallRelation(accounts: readonly AccountComparison[]): Kinship["kind"] {
  const streams = accounts.flatMap((account) => account.streams);
  const count = (relation: Relation): number => streams.filter((stream) => stream.relation === relation).length;
  if (count("fork") > 0) return "fork";

  const related = count("continues") + count("lost") + count("behind");
  // It takes a majority, because the operator may have replaced single streams by hand.
  if (count("foreign") > related) return "foreign";
  if (related === 0) return accounts.some(({ hasUnexpectedStreams }) => hasUnexpectedStreams) ? "foreign" : "nothing";
  // "earlier" is like "behind", but without a common message to prove the relation.
  if (count("behind") + count("earlier") > 0) return "behind";

  const hasAllStreams = count("foreign") === 0 && !accounts.some(({ hasMissingStreams }) => hasMissingStreams);
  return hasAllStreams && count("continues") > 0 ? "continues" : "lost";
}

/** Some stores report whole seconds, and a file system's clock lags by a tick. */
const marginMs = { usual: 20, wholeSeconds: 1_000 };
const beforeAllMessages = 0;

/**
 * Compares the server's clock with the store's, which dates backups. It errs towards earlier times: a message counts as
 * older than a backup only if that is certain. Servers before 2.10 report no time, so the local clock is used.
 */
async function measureClockSkew(repository: Repository, { session, streams }: LiveAccount): Promise<ToServerTime> {
  const [first] = streams;
  if (first === undefined) return () => beforeAllMessages;
  // If the request fails, the list's earlier time is safe. The local clock may be ahead, which would fake a fork.
  const reportedTime = ((await session.api.findStream(first.config.name).catch(ignoring())) ?? first).ts;
  const serverMs = Date.parse(String(reportedTime)) || currentDate().getTime();
  const storeTime = (await repository.store.now().catch(ignoring())) ?? currentDate();
  const uncertaintyMs = storeTime.getMilliseconds() === 0 ? marginMs.wholeSeconds : marginMs.usual;
  const minServerLeadMs = serverMs - storeTime.getTime() - uncertaintyMs;
  // A backup from the future has a wrong time, which proves nothing.
  return (time) => (isInFuture(time, storeTime) ? beforeAllMessages : Date.parse(time) + minServerLeadMs);
}
