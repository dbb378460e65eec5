/**
 * Classifies each server. Only a server that is `gone` may be removed, so every doubt resolves to another kind. A
 * ghost is a member of the meta group that the cluster knows only by its peer id.
 */
import type { ClusterState, ObservedPeer, ObservedServer, Probe } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import type { Ledger } from "../state/ledger.ts";
import { isMeant } from "../state/peer-id.ts";
import type { ClusterRules } from "../state/version-hazards.ts";

/** The condition of a server, from both probes and the ledger. */
export interface ServerHealth {
  /** Its name; for a ghost, its peer id. */
  readonly name: string;
  readonly peer: string;
  readonly kind: /** It answers, and its JetStream works. */
    | "alive"
    /** It answers but is not ready yet. It never counts as dead, however long that takes. */
    | "starting"
    /** It answers, but its JetStream is off: the storage is full or fails, or the server was removed. */
    | "disabled"
    /** It does not answer Relight, but a leader hears it: there is a partition. */
    | "contradicted"
    /** It is silent, but not for long enough to count as gone. */
    | "silent"
    /** Permanently lost: the operator passed `--gone`, or it is marked offline and was silent for `goneAfterMs`. */
    | "gone";
  /** It counts for the quorum of the meta group. */
  readonly member: boolean;
  /** The meta leader calls it offline. */
  readonly offline: boolean;
  /** When Relight or the meta leader last heard it; null: it answers, or nobody knows. */
  readonly silentSince: string | null;
  /** When Relight last saw it alive; null: it never did. */
  readonly lastSeen: string | null;
  /**
   * The latest time at which it may have been alive. Nobody knows what was written to it between `lastSeen` and then.
   */
  readonly aliveUntil: string;
  /** When it will count as gone without `--gone`; null: it already does, or nobody knows. */
  readonly goneAt: string | null;
  /** The operator said that it is gone (`--gone`). */
  readonly byWord: boolean;
  /** When Relight removed it; null: it did not, or without effect: the server is silent but still a member. */
  readonly removedAt: string | null;
  /** The server in the latest probe; null: that probe does not mention it. */
  readonly seen: ObservedServer | null;
}

/** The facts that decide whether a silent server counts as gone. */
export interface SilenceFacts {
  readonly clusterState: ClusterState;
  readonly ledger: Ledger;
  /** `gone`: servers that will not come back, as the operator says. */
  readonly words: { readonly gone: readonly string[] };
  /** A server counts as gone if it was silent for this long and the cluster calls it offline. */
  readonly thresholds: { readonly goneAfterMs: number };
  /** RFC 3339. */
  readonly now: string;
}

/** The health of every server in the ledger, the latest probe or the meta group, by name. */
export function healthOfServers(facts: SilenceFacts, rules: ClusterRules): ReadonlyMap<string, ServerHealth> {
  const { later } = facts.clusterState;
  const peerIds = new Map([...facts.ledger.servers, ...later.servers].map(({ name, peer }) => [name, peer]));
  // A ghost is listed under its id, unless the ledger or the probe knows its name.
  const namedPeers = new Set(peerIds.values());
  for (const { name, peer } of metaMembers(later)) if (!namedPeers.has(peer)) peerIds.set(name ?? peer, peer);
  return new Map([...peerIds].map(([name, peer]) => [name, assessServer(facts, rules, name, peer)]));
}

const metaMembers = ({ meta }: Probe): readonly ObservedPeer[] => (isKnown(meta) ? knownOr(meta.peers, []) : []);

/** The fields that are copied from the probe, the ledger and the operator's flags. The others are derived from them. */
type ServerBasics = Omit<ServerHealth, "kind" | "silentSince" | "aliveUntil" | "goneAt">;

function assessServer(facts: SilenceFacts, rules: ClusterRules, name: string, peer: string): ServerHealth {
  const { clusterState, ledger, words, now } = facts;
  const observed = clusterState.later.servers.find((server) => server.name === name) ?? null;
  const ledgerEntry = ledger.servers.find((server) => server.name === name);
  const membership = metaMembers(clusterState.later).find((member) => member.peer === peer);
  const standing = membership ? knownOr(membership.standing, null) : null;
  const server: ServerBasics = {
    name,
    peer,
    member: membership !== undefined,
    offline: standing?.offline ?? false,
    lastSeen: latest(observed?.lastSeen, ledgerEntry?.lastSeen),
    byWord: words.gone.some((nameOrPeerId) => isMeant(nameOrPeerId, { name, peer })),
    removedAt: ledgerEntry?.removedAt ?? null,
    seen: observed,
  };
  if (observed?.answers === true) {
    return {
      ...server,
      kind: classifyResponding(observed, clusterState),
      silentSince: null,
      aliveUntil: now,
      goneAt: null,
    };
  }

  return assessUnreachable(facts, rules, server, {
    msSinceLeaderContact: standing?.activeMs ?? null,
    firstMissedProbeAt: ledgerEntry?.missedAt ?? null,
  });
}

/** Each field is null if it is unknown. */
interface Outage {
  /** How long before the latest probe the meta leader last heard from the server. */
  readonly msSinceLeaderContact: number | null;
  readonly firstMissedProbeAt: string | null;
}

/** Assesses a server that missed the latest probe. */
function assessUnreachable(
  facts: SilenceFacts,
  rules: ClusterRules,
  server: ServerBasics,
  outage: Outage,
): ServerHealth {
  const { silentSince, aliveUntil } = failureWindow(facts, server, outage);
  // One missed probe is never enough, even with --gone.
  const missedBothProbes = !answered(facts.clusterState.earlier, server.name);
  const isDeclaredGone = server.byWord;
  const isWaitOver = missedBothProbes && (isDeclaredGone || (server.offline && hasTimedOut(facts, silentSince)));
  // Evidence of a partition overrides even --gone.
  const isPartitioned = missedBothProbes && !server.offline && isHeardByLeader(outage);
  const kindWithoutPartition = isWaitOver ? "gone" : "silent";
  return {
    ...server,
    kind: isPartitioned ? "contradicted" : kindWithoutPartition,
    silentSince,
    aliveUntil,
    goneAt: isWaitOver || silentSince === null ? null : addMs(silentSince, gracePeriodMs(facts, rules, server)),
    // A removal is recorded before it is sent. If the server is still a member, it had no effect.
    removedAt: server.member ? null : server.removedAt,
  };
}

/** The server failed between `silentSince` and `aliveUntil`. */
function failureWindow(
  { clusterState, now }: SilenceFacts,
  { lastSeen: lastAnsweredProbeAt, removedAt }: ServerBasics,
  { msSinceLeaderContact, firstMissedProbeAt }: Outage,
): Pick<ServerHealth, "silentSince" | "aliveUntil"> {
  const leaderContactAt =
    msSinceLeaderContact === null ? null : addMs(clusterState.later.takenAt, -msSinceLeaderContact);
  const estimatedFailureAt = leaderContactAt ?? removedAt ?? firstMissedProbeAt ?? now;
  // The ledger may be old, or the meta leader new, so the latest contact counts.
  return {
    silentSince: latest(lastAnsweredProbeAt, leaderContactAt),
    aliveUntil: latest(lastAnsweredProbeAt, estimatedFailureAt) ?? now,
  };
}

const hasTimedOut = ({ now, thresholds }: SilenceFacts, silentSince: string | null): boolean =>
  silentSince !== null && Date.parse(now) - Date.parse(silentSince) >= thresholds.goneAfterMs;

/** To count as gone, a server must also be marked offline, which takes the cluster `offlineAfterMs`. */
const gracePeriodMs = ({ thresholds }: SilenceFacts, rules: ClusterRules, { offline }: ServerBasics): number =>
  Math.max(thresholds.goneAfterMs, offline ? 0 : rules.offlineAfterMs);

const contactTimeoutMs = 10_000;

const isHeardByLeader = ({ msSinceLeaderContact }: Outage): boolean =>
  msSinceLeaderContact !== null && msSinceLeaderContact < contactTimeoutMs;

function classifyResponding(
  server: ObservedServer,
  { earlier, later }: ClusterState,
): "alive" | "starting" | "disabled" {
  const jetstream = knownOr(server.jetstream, null);
  const errors = isKnown(server.health) ? server.health.errors.join("\n") : "";
  // Without a meta leader no server has contact with one, so that does not mean that it is still starting.
  const mayHaveMetaLeader = !isKnown(later.meta) || later.meta.leader !== null;
  const startupErrors = mayHaveMetaLeader
    ? /not current with the meta leader|not established contact|failed to be ready/i
    : /failed to be ready/i;
  const starting = startupErrors.test(errors);
  if (starting || !answered(earlier, server.name)) return "starting";
  if (jetstream === null) return "starting";
  return jetstream.enabled ? "alive" : "disabled";
}

function answered(probe: Probe | null, name: string): boolean {
  const server = probe?.servers.find((candidate) => candidate.name === name);
  return server !== undefined && knownOr(server.answers, false);
}

const addMs = (time: string, ms: number): string => new Date(Date.parse(time) + ms).toISOString();

/** The latest of these RFC 3339 times in UTC, which sort as text. */
function latest(...times: readonly (string | null | undefined)[]): string | null {
  return (
    times
      .filter((time) => time != null)
      .sort()
      .at(-1) ?? null
  );
}
