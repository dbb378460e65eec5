import { holdReasons, type MetaHealth, metaHealth } from "../diagnose/meta-health.ts";
import { healthOfServers, type ServerHealth } from "../diagnose/server-health.ts";
import { healthOfStreams, type StreamHealth } from "../diagnose/stream-health.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import { emptyLedger, type Ledger, type LedgerStream, streamKey } from "../state/ledger.ts";
import { localOrigins } from "../state/observed-stream.ts";
import { type Regression, regressions } from "../state/regressions.ts";
import { streamLosses } from "../state/stream-losses.ts";
import { type ClusterRules, clusterRules } from "../state/version-hazards.ts";
import { defaultThresholds, noWords, type PlanRequest, type UsableBackup } from "./plan-request.ts";

/**
 * The input of all planners: the request, its diagnosis, and indexes for lookups. Streams are keyed by
 * "ACCOUNT/STREAM". `request.words` has the operator's flags, and `memory` the ledger's entries.
 */
export interface View {
  readonly request: PlanRequest;
  /** How the server versions in this cluster behave. */
  readonly rules: ClusterRules;
  readonly servers: ReadonlyMap<string, ServerHealth>;
  readonly meta: MetaHealth;
  readonly streams: readonly StreamHealth[];
  /** `streams` by key. */
  readonly streamsByKey: ReadonlyMap<string, StreamHealth>;
  /** Signs that a stream or consumer has less than the ledger recorded. */
  readonly regressions: readonly Regression[];
  /** Reasons why Relight must not do anything now. */
  readonly hold: readonly string[];
  /** The streams of every account are known, even dead ones. */
  readonly inventoryComplete: boolean;
  /** What the ledger knows of streams, by key, with the losses that these probes show. */
  readonly memory: ReadonlyMap<string, LedgerStream>;
  /** Streams with a leader that copy from another stream of this cluster, by the key of that stream. */
  readonly copies: ReadonlyMap<string, readonly StreamHealth[]>;
  /** Proven backups by the stream's name, those that reach furthest first. */
  readonly backups: ReadonlyMap<string, readonly UsableBackup[]>;
  /** The accounts that have a stream of this name. */
  readonly owners: ReadonlyMap<string, ReadonlySet<string>>;
}

export function viewOf(request: PlanRequest): View {
  const { clusterState, ledger } = request;
  const versions = clusterState.later.servers.flatMap(({ version }) => (isKnown(version) ? [version] : []));
  const rules = clusterRules(versions);
  const servers = healthOfServers(request, rules);
  const meta = metaHealth(clusterState, servers);
  const streams = healthOfStreams({ clusterState, ledger }, servers, rules, request.thresholds.electionMs);
  const losses = streamLosses(ledger, clusterState);
  const remembered = ledger.streams.map((stream) => {
    const key = streamKey(stream.account, stream.name);
    return [key, { ...stream, loss: losses.get(key) }] as const;
  });
  const namesWithAccounts = [...streams, ...ledger.streams].map(({ account, name }) => [name, account] as const);
  const streamsWithLeader = streams.filter(({ leader }) => leader !== null);
  const proven = request.backups
    .filter((backup) => backup.proven)
    .sort((a, b) => b.lastSeq - a.lastSeq || (a.takenAt < b.takenAt ? 1 : -1));
  return {
    request,
    rules,
    servers,
    meta,
    streams,
    streamsByKey: new Map(streams.map((stream) => [stream.key, stream])),
    regressions: regressions(ledger, clusterState, request.words.restore),
    hold: holdReasons(clusterState, meta, servers),
    memory: new Map(remembered),
    copies: group(
      streamsWithLeader.flatMap((stream) => originStreamKeys(stream).map((origin) => [origin, stream] as const)),
    ),
    backups: group(proven.map((backup) => [backup.stream, backup] as const)),
    owners: new Map([...group(namesWithAccounts)].map(([name, accounts]) => [name, new Set(accounts)])),
    inventoryComplete: clusterState.later.accounts.every(({ inventory }) => isKnown(inventory)),
  };
}

/** Keys of the streams of this cluster that a stream mirrors or sources. */
export function originStreamKeys({ account, settings, remembered }: StreamHealth): readonly string[] {
  const names = settings === null ? (remembered?.origins ?? []) : localOrigins(settings);
  return names.map((name) => originKey(account, name));
}

/** The key of an origin, which is given as "STREAM" within `account` and as "ACCOUNT/STREAM" otherwise. */
export const originKey = (account: string, name: string): string =>
  name.includes("/") ? name : streamKey(account, name);

function group<Value>(entries: readonly (readonly [string, Value])[]): ReadonlyMap<string, readonly Value[]> {
  const groups = new Map<string, Value[]>();
  for (const [key, value] of entries) {
    const values = groups.get(key);
    if (values) values.push(value);
    else groups.set(key, [value]);
  }
  return groups;
}

export const serversOfKind = (view: View, ...kinds: readonly ServerHealth["kind"][]): readonly ServerHealth[] =>
  [...view.servers.values()].filter(({ kind }) => kinds.includes(kind)).sort((a, b) => (a.name < b.name ? -1 : 1));

/** A view without backups or operator flags, and by default without a ledger. */
export const bareView = (clusterState: ClusterState, now: string, ledger: Ledger = emptyLedger): View =>
  viewOf({ clusterState, now, ledger, backups: [], words: noWords, thresholds: defaultThresholds });
