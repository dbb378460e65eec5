/**
 * Probes a cluster: queries the servers through the system account and the streams through each account's API, then
 * joins the responses. Whatever does not respond is recorded as unknown, never as absent.
 */
import type { NatsConnection } from "@nats-io/nats-core";
import { RelightError } from "../../errors.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { stopwatch } from "../../system/stopwatch.ts";
import { pause } from "../../system/until.ts";
import {
  type ClusterState,
  clusterStateOf,
  type ObservedAccount,
  type Probe,
  type Sight,
  type UnopenedAccount,
} from "../state/cluster-state.ts";
import { isKnown, isUnknown, type Known, knownOr, type Unknown } from "../state/known.ts";
import type { Ledger } from "../state/ledger.ts";
import type { ObservedMeta, ObservedPeer, ObservedServer } from "../state/observed-server.ts";
import { type AccountView, askStreams, listAccount } from "./account-view.ts";
import { checkStreams } from "./check-streams.ts";
import { type AskedAccount, describeAccounts, hostedStreamNames, identifyAccount } from "./describe-accounts.ts";
import { describeMeta } from "./describe-meta.ts";
import { describeServers, describeSilentServer } from "./describe-servers.ts";
import { type ConnectedServer, isAlone } from "./domain-servers.ts";
import { type AccountJwts, withForeignOrigins, withServerImports } from "./find-foreign-origins.ts";
import { probeAsSystem, type SystemView } from "./system-view.ts";

export interface ObserveOptions extends Context {
  /** The account's API. Without it only streams on living servers are seen. */
  readonly account?: JetStreamApi | undefined;
  /** The APIs of additional accounts. */
  readonly others?: readonly JetStreamApi[] | undefined;
  /** Accounts that Relight failed to connect to. Their offline streams cannot be listed. */
  readonly unopened?: readonly UnopenedAccount[] | undefined;
  /** Account JWTs, whose imports show which streams copy from other accounts. Without a JWT, the servers are asked. */
  readonly jwts?: AccountJwts | undefined;
  /** A connection of the system account. Without it no servers are seen, only the account's own streams. */
  readonly system?: NatsConnection | undefined;
  /** How long to wait for PING answers if a server is missing, in ms. Default 2000. */
  readonly pingMs?: number | undefined;
  /** How long one stream may take to answer, in ms. Default 2000. */
  readonly streamMs?: number | undefined;
  /**
   * Enables a message-level check of streams that may have lost data since the ledger recorded them. Pass it whenever
   * the probe will be merged into the ledger.
   */
  readonly ledger?: Ledger | undefined;
  /** An earlier probe. Its servers are reported as silent if they do not answer any more. */
  readonly earlier?: Probe | undefined;
  /**
   * Wait only for the servers that answered in `earlier`, and just a moment for other servers and for streams that did
   * not answer then. For probes in quick succession: servers count a dead one for minutes, and each probe would wait
   * for it.
   */
  readonly brief?: boolean | undefined;
}

const defaultStreamMs = 2_000;
/** In a brief probe: how long to wait for a stream that did not answer in the probe before, in ms. */
const briefSilentMs = 500;

/**
 * Probes a cluster once. If something does not answer, the result says so, and no error is thrown except CANCELLED.
 * Takes a few seconds if something is dead.
 */
export async function observeCluster(options: ObserveOptions): Promise<Probe> {
  const { account, others = [], unopened, system, streamMs = defaultStreamMs, earlier } = options;
  const clock = clockOf(options);
  const startMs = clock.now();
  const apis = account ? [account, ...others] : others;
  const [systemView, ...streamLists] = await Promise.all([
    observeServers(options),
    ...apis.map((api) => listAccount(api, system)),
  ]);
  const queriedAccounts = await Promise.all(
    streamLists.map((streamList, index) =>
      observeAccount(apis[index] as JetStreamApi, streamList, systemView, options),
    ),
  );
  const allAccounts = await describeAccounts({
    system: systemView,
    asked: queriedAccounts,
    unopened,
    timeoutMs: streamMs,
  });
  const accounts = await addCrossAccountOrigins(allAccounts, systemView, options);

  const meta = isUnknown(systemView) ? systemView : describeMeta(systemView.servers);
  const servers = gatherServers({ systemView, meta, accounts, earlier });
  const sight = describeSight(options, systemView, queriedAccounts, { servers, meta });
  const takenAt = new Date(startMs).toISOString();
  const probe = { takenAt, tookMs: clock.now() - startMs, sight, servers, meta, accounts };
  if (!options.ledger || sight.standalone) return probe;
  const queriedByName = new Map(queriedAccounts.map((queried) => [identifyAccount(systemView, queried.view), queried]));
  return await checkStreams(probe, options.ledger, queriedByName);
}

async function observeServers(options: ObserveOptions): Promise<Known<SystemView>> {
  const { account, others = [], system, pingMs, earlier, brief, signal } = options;
  if (!system) return { unseen: "no-system-credential" };
  return await probeAsSystem(system, {
    pingMs,
    expected: brief && earlier ? namesOfAnswering(earlier) : undefined,
    askDomain: () => domainOf(account ?? others[0]),
    signal,
    clock: clockOf(options),
  });
}

/** Uses account imports to find the mirrors and sources that copy from other accounts. */
async function addCrossAccountOrigins(
  accounts: readonly ObservedAccount[],
  systemView: Known<SystemView>,
  options: ObserveOptions,
): Promise<readonly ObservedAccount[]> {
  const { system, jwts = [], streamMs = defaultStreamMs, signal } = options;
  const domain =
    knownOr(systemView, undefined)?.servers.find(({ ping }) => ping.server.domain)?.ping.server.domain ?? null;
  if (!system || isUnknown(systemView)) return withForeignOrigins(accounts, jwts, domain);
  const link = { system, timeoutMs: streamMs, signal, clock: clockOf(options) };
  const imports = await withServerImports(link, systemView, accounts, jwts);
  return withForeignOrigins(accounts, imports, domain);
}

/** Records how much of the cluster the credentials could see. */
function describeSight(
  { account, unopened }: ObserveOptions,
  systemView: Known<SystemView>,
  queriedAccounts: readonly AskedAccount[],
  { servers, meta }: Pick<Probe, "servers" | "meta">,
): Sight {
  // `queriedAccounts` starts with the main account, if there is one.
  const names = queriedAccounts.map((queried) => identifyAccount(systemView, queried.view));
  const noAccount: Unknown = { unseen: "no-account-credential" };
  return {
    system: isUnknown(systemView) ? systemView : "answers",
    allServersAnswered: isUnknown(systemView) ? systemView : everyoneAnswered(systemView, servers, meta),
    ...(isStandalone(systemView, queriedAccounts) ? { standalone: true } : {}),
    account: account ? (names[0] ?? noAccount) : noAccount,
    others: account ? names.slice(1) : names,
    ...(unopened ? { unopened: unopened.filter((failure) => !names.includes(failure.account)) } : {}),
  };
}

/**
 * Asks an account for its streams: those that it lists, those that living servers hold, and those that it had in the
 * probe before.
 */
async function observeAccount(
  api: JetStreamApi,
  streamList: Omit<AccountView, "streams">,
  systemView: Known<SystemView>,
  { streamMs = defaultStreamMs, earlier, brief, signal }: ObserveOptions,
): Promise<AskedAccount> {
  const name = knownOr(streamList.account, undefined);
  // Without a meta leader nobody lists the streams. Those on dead servers are known only from the probe before.
  const earlierStreams = earlier?.accounts.find((account) => account.name === name)?.streams ?? [];
  const earlierNames = earlierStreams.map((stream) => stream.name);
  const unresponsiveStreams = new Set(
    earlierStreams.flatMap((stream) => (brief && /timeout|offline/.test(stream.answer.kind) ? [stream.name] : [])),
  );
  const extraNames = name === undefined ? [] : [...hostedStreamNames(systemView, name), ...earlierNames];
  const silentMs = Math.min(streamMs, briefSilentMs);
  return {
    api,
    view: await askStreams(api, streamList, {
      streamMs,
      silentMs,
      silent: unresponsiveStreams,
      also: extraNames,
      signal,
    }),
  };
}

/** Whether JetStream runs on a single server. Without system access, this is inferred from the account connections. */
function isStandalone(systemView: Known<SystemView>, queriedAccounts: readonly AskedAccount[]): boolean {
  if (isKnown(systemView))
    return systemView.servers.length === 1 && systemView.servers.every(({ ping }) => isAlone(ping));
  return queriedAccounts.length > 0 && queriedAccounts.every(isServedByStandalone);
}

/** Whether the connected server is unclustered, serves the account's JetStream API, and reports no other leader. */
function isServedByStandalone({ api, view: { streams } }: AskedAccount): boolean {
  const { cluster, domain, jetstream, server_name: server } = (api.connection.info ?? {}) as ConnectedServer;
  const servesApiItself = jetstream === true && ["$JS.API", `$JS.${domain}.API`].includes(api.prefix);
  // A leaf node outside a cluster reports its own name as its cluster.
  return (
    servesApiItself &&
    (!cluster || cluster === server) &&
    [...streams.values()].every(({ info }) => !info?.cluster?.leader || info.cluster.leader === server)
  );
}

/** The domain of the JetStream that answers an account. */
async function domainOf(account: JetStreamApi | undefined): Promise<string | undefined> {
  const info = await account?.request<{ readonly domain?: string }>("INFO").catch(() => undefined);
  return info?.domain;
}

function namesOfAnswering({ servers }: Probe): ReadonlySet<string> {
  return new Set(servers.filter(({ answers }) => answers === true).map(({ name }) => name));
}

interface ServerSources {
  readonly systemView: Known<SystemView>;
  readonly meta: Known<ObservedMeta>;
  readonly accounts: readonly ObservedAccount[];
  readonly earlier: Probe | undefined;
}

/** All servers that answered, and those that others mention, because a dead server cannot report itself. */
function gatherServers({ systemView, meta, accounts, earlier }: ServerSources): readonly ObservedServer[] {
  const answering = isKnown(systemView) ? describeServers(systemView) : [];
  const silentNames = mentionedServerNames({ meta, accounts, earlier });
  for (const { name } of answering) silentNames.delete(name);
  // Without system access, it is unknown whether a server would have answered.
  const answers = isUnknown(systemView) ? systemView : false;
  const reason: Unknown = isUnknown(systemView) ? systemView : { unseen: "no-answer" };
  const silent = [...silentNames].map((name) => {
    const earlierServer = earlier?.servers.find((server) => server.name === name);
    return describeSilentServer(name, answers, reason, earlierServer);
  });
  return [...answering, ...silent].sort((a, b) => a.name.localeCompare(b.name));
}

function mentionedServerNames({ meta, accounts, earlier }: Omit<ServerSources, "systemView">): Set<string> {
  const names = new Set<string>(earlier?.servers.map(({ name }) => name));
  const addPeers = (peers: Known<readonly ObservedPeer[]>): void => {
    for (const { name } of knownOr(peers, [])) if (name !== null) names.add(name);
  };
  if (isKnown(meta)) {
    addPeers(meta.peers);
    for (const { leader } of meta.claims) if (leader !== null) names.add(leader);
  }
  for (const { streams } of accounts) {
    for (const { peers, consumers } of streams) {
      addPeers(peers);
      for (const consumer of knownOr(consumers, [])) addPeers(consumer.peers);
    }
  }
  return names;
}

/** Whether every server responded and listed its replicas. Otherwise a stream that was not found may still exist. */
function everyoneAnswered(
  { servers: answering }: SystemView,
  servers: readonly ObservedServer[],
  meta: Known<ObservedMeta>,
): Known<boolean> {
  if (servers.some(({ answers }) => answers !== true)) return false;
  if (answering.some(({ jsz }) => isUnknown(jsz))) return false;
  if (isUnknown(meta)) return meta;
  // Without a leader the members are not listed, but their number is known.
  const members = servers.filter(({ jetstream }) => isKnown(jetstream) && jetstream.enabled).length;
  return members >= meta.size;
}

interface ReadClusterStateOptions extends Omit<ObserveOptions, "earlier"> {
  /**
   * Time between the two probes, in ms; 0: only one probe. Default 12000: a leader notices a missing follower after 10
   * s, so that both probes cannot show the same outdated state.
   */
  readonly gapMs?: number | undefined;
  /** Whether the first probe is enough. The cluster state then has only one, and must not be acted on. */
  readonly enough?: ((first: Probe) => boolean) | undefined;
  /** Called when the first probe is done and the wait begins. */
  readonly onWait?: ((ms: number) => void) | undefined;
}

export const defaultGapMs = 12_000;

/** Probes a cluster twice. Throws only CANCELLED. */
export async function readClusterState({
  gapMs = defaultGapMs,
  enough,
  onWait,
  ...options
}: ReadClusterStateOptions): Promise<ClusterState> {
  const seconds = stopwatch(options);
  const first = await observeCluster(options);
  if (gapMs === 0 || enough?.(first)) return clusterStateOf(first);
  const wait = Math.max(0, Math.ceil(gapMs - seconds() * 1_000));
  onWait?.(wait);
  await pause(options, wait).catch((error: unknown) => {
    throw new RelightError("CANCELLED", "the cluster check was cancelled", { cause: error });
  });
  return clusterStateOf(await observeCluster({ ...options, earlier: first }), first);
}
