import type { ClusterState, ObservedServer, Probe } from "../state/cluster-state.ts";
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
    /** It will not come back: see `byWord` and `SilenceFacts`. */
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

export function healthOfServers(facts: SilenceFacts, rules: ClusterRules): ReadonlyMap<string, ServerHealth> {
  const { clusterState, ledger, words, thresholds, now } = facts;
  const { later } = clusterState;
  const remembered = new Map(ledger.servers.map((server) => [server.name, server]));
  const names = new Map<string, string>();
  for (const { name, peer } of ledger.servers) names.set(name, peer);
  for (const { name, peer } of later.servers) names.set(name, peer);
  const members = isKnown(later.meta) ? knownOr(later.meta.peers, []) : [];
  // A ghost is known only by its id. The ledger may know the name for it.
  const byPeer = new Map([...names].map(([name, peer]) => [peer, name]));
  for (const { name, peer } of members) if (!byPeer.has(peer)) names.set(name ?? peer, peer);

  const byName = new Map<string, ServerHealth>();
  for (const [name, peer] of names) {
    const seen = later.servers.find((server) => server.name === name) ?? null;
    const member = members.find((one) => one.peer === peer);
    const health = member && isKnown(member.standing) ? member.standing : null;
    const answers = seen !== null && knownOr(seen.answers, false);
    const silentTwice = !answers && !answered(clusterState.earlier, name);
    const heard = health !== null && !health.offline && (health.activeMs ?? Number.POSITIVE_INFINITY) < 10_000;
    const byWord = words.gone.some((word) => isMeant(word, { name, peer }));
    const offline = health?.offline ?? false;
    const known = remembered.get(name);
    const lastSeen = latest(seen?.lastSeen, known?.lastSeen);
    const active = sinceActive(later, health);
    // The ledger may be old, or the meta leader new. So the latest time counts.
    const silentSince = answers ? null : latest(lastSeen, active);
    const aliveUntil = answers ? now : (latest(lastSeen, active ?? known?.removedAt ?? known?.missedAt ?? now) ?? now);
    // Silence counts from when the server was last heard. In addition, the cluster must call it offline.
    const longEnough = silentSince !== null && Date.parse(now) - Date.parse(silentSince) >= thresholds.goneAfterMs;
    const wait = Math.max(thresholds.goneAfterMs, offline ? 0 : rules.offlineAfterMs);
    const gone = silentTwice && (byWord || (offline && longEnough));
    byName.set(name, {
      name,
      peer,
      kind: answers ? answering(seen, clusterState) : silentTwice && heard ? "contradicted" : gone ? "gone" : "silent",
      member: member !== undefined,
      offline,
      silentSince,
      lastSeen,
      aliveUntil,
      goneAt: answers || gone || silentSince === null ? null : new Date(Date.parse(silentSince) + wait).toISOString(),
      byWord,
      removedAt: member !== undefined && !answers ? null : (known?.removedAt ?? null),
      seen,
    });
  }
  return byName;
}

function answering(seen: ObservedServer, { earlier, later }: ClusterState): "alive" | "starting" | "disabled" {
  const jetstream = knownOr(seen.jetstream, null);
  const errors = isKnown(seen.health) ? seen.health.errors.join("\n") : "";
  // Without a meta leader no server has contact with one, so that does not mean that it is still starting.
  const led = !isKnown(later.meta) || later.meta.leader !== null;
  const waits = led
    ? /not current with the meta leader|not established contact|failed to be ready/i
    : /failed to be ready/i;
  const starting = waits.test(errors);
  if (starting || !answered(earlier, seen.name)) return "starting";
  if (jetstream === null) return "starting";
  return jetstream.enabled ? "alive" : "disabled";
}

function answered(probe: Probe | null, name: string): boolean {
  const server = probe?.servers.find((one) => one.name === name);
  return server !== undefined && knownOr(server.answers, false);
}

function sinceActive(probe: Probe, health: { readonly activeMs: number | null } | null): string | null {
  if (health?.activeMs == null) return null;
  return new Date(Date.parse(probe.takenAt) - health.activeMs).toISOString();
}

/** The latest of these RFC 3339 times in UTC, which sort as text. */
function latest(...times: readonly (string | null | undefined)[]): string | null {
  return (
    times
      .filter((time) => time != null)
      .sort()
      .at(-1) ?? null
  );
}
