import { timeText } from "../../text/text.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown, isUnknown } from "../state/known.ts";
import type { Ledger } from "../state/ledger.ts";
import type { ObservedServer } from "../state/observed-server.ts";
import type { Light } from "../state/status-light.ts";

export type ServerCondition =
  | "healthy"
  /** It answers, but its health check reports errors. */
  | "unhealthy"
  /** It answers, and its configuration has no JetStream. */
  | "no-jetstream"
  /** It answers, but its JetStream was switched off: no storage left, a failed write, or removed from the cluster. */
  | "jetstream-off"
  /** It was removed from the cluster but runs again. */
  | "returned"
  /** It does not answer. */
  | "silent"
  /** It does not answer, and the cluster calls it offline. */
  | "offline"
  | "unknown";

export interface ServerVerdict {
  readonly server: string;
  readonly light: Light;
  readonly condition: ServerCondition;
  /** One sentence for a person. */
  readonly reason: string;
}

const lights: Readonly<Record<ServerCondition, Light>> = {
  healthy: "green",
  unhealthy: "yellow",
  "no-jetstream": "green",
  "jetstream-off": "red",
  returned: "red",
  silent: "red",
  offline: "red",
  unknown: "unknown",
};

/** The condition of one server. `ledger` tells which servers were removed. */
export function diagnoseServer(server: ObservedServer, probe: Probe, ledger?: Ledger): ServerVerdict {
  const { meta, servers } = probe;
  const verdict = (condition: ServerCondition, reason: string): ServerVerdict => {
    return { server: server.name, light: lights[condition], condition, reason };
  };
  if (isUnknown(server.answers)) return verdict("unknown", "unknown (requires system account credentials)");
  const member = isKnown(meta) && isKnown(meta.peers) ? meta.peers.find(({ name }) => name === server.name) : undefined;
  if (!server.answers) {
    const since = server.lastSeen === null ? "" : ` since ${timeText(server.lastSeen)}`;
    if (member && isUnknown(member.standing)) return verdict("silent", `unreachable${since}`);
    if (member && isKnown(member.standing)) {
      const { offline, activeMs } = member.standing;
      const contactText = activeMs === null ? "" : ` (last contact ${Math.round(activeMs / 1000)} s ago)`;
      const offlineText = offline ? "marked offline" : `not yet marked offline${contactText}`;
      return verdict(offline ? "offline" : "silent", `unreachable${since}; ${offlineText}`);
    }
    const membershipText = isKnown(meta) && isKnown(meta.peers) ? "; not a member of the meta group" : "";
    return verdict("silent", `unreachable${since}${membershipText}`);
  }
  const rejoin = removedAndBack(server, probe, ledger);
  if (rejoin !== null && rejoin.kind !== "member-again") return verdict("returned", rejoin.text);
  const { jetstream, health } = server;
  if (isKnown(jetstream) && !jetstream.enabled) {
    // Many clusters have servers without JetStream. But if this one is a member, its JetStream was switched off.
    const shouldRunJetStream = member !== undefined || servers.length === 1;
    return shouldRunJetStream
      ? verdict(
          "jetstream-off",
          "JetStream is disabled (storage full, write error, or server removed from the cluster)",
        )
      : verdict("no-jetstream", "online, JetStream not configured");
  }
  if (isUnknown(health)) return verdict("unknown", `online, health unknown: ${health.detail ?? health.unseen}`);
  if (!health.ok) return verdict("unhealthy", health.errors.slice(0, 3).join("; "));
  const leads = isKnown(meta) && meta.leader === server.name ? ", meta leader" : "";
  return verdict("healthy", `healthy${leads}`);
}

/** A server that answers although it was removed from the meta group, or may have been. */
interface RemovedAndBack {
  readonly kind: /** It was removed and is not a member, or its JetStream is off (2.9): its data does not count. */
    | "removed"
    /** It runs JetStream but is not a member, and the ledger knows of no removal. It may have just started. */
    | "stranger"
    /** It was removed, but is a member again under its old name, without its old data. */
    | "member-again";
  /** When Relight removed it; null: no removal is known. */
  readonly removedAt: string | null;
  /** One sentence for a person. */
  readonly text: string;
}

/** What a person should do with a removed server that is back. */
export const removedHint =
  "Stop the removed server, move its store directory aside, then start it again. " +
  "A removed server may only rejoin with an empty store.";

/**
 * Whether a server was removed and is back under its old name. It may still say that it is healthy: 2.15 keeps it out
 * of the meta group, older versions admit it again after a moment. null: it does not answer, it was never removed, or
 * Relight sees too little.
 */
export function removedAndBack(server: ObservedServer, { meta }: Probe, ledger?: Ledger): RemovedAndBack | null {
  if (server.answers !== true || !isKnown(meta) || meta.leader === null || !isKnown(meta.peers)) return null;
  const member = meta.peers.some(({ name }) => name === server.name);
  const removedAt = ledger?.servers.find(({ name }) => name === server.name)?.removedAt ?? null;
  if (removedAt === null) {
    if (member || !isKnown(server.jetstream) || !server.jetstream.enabled) return null;
    const text =
      "runs JetStream outside the meta group, so its data is ignored. " +
      "The server has just started, or was restarted after its removal";
    return { kind: "stranger", removedAt, text };
  }
  const isJetStreamDisabled = isKnown(server.jetstream) && !server.jetstream.enabled;
  const since = `was removed at ${timeText(removedAt)}`;
  if (member && isJetStreamDisabled) {
    const text =
      `${since} and rejoined under the same name with JetStream disabled, so it counts toward quorum but stores no ` +
      "data";
    return { kind: "removed", removedAt, text };
  }
  if (member) {
    const text = `${since} and rejoined under the same name without its previous data`;
    return { kind: "member-again", removedAt, text };
  }
  const text = `${since} and is running again outside the meta group, so its data is ignored`;
  return { kind: "removed", removedAt, text };
}
