import { newerServerNotice } from "../../jetstream/known-servers.ts";
import { isAtLeast, parseServerVersion, type ServerVersion } from "../../jetstream/server-version.ts";

/**
 * How server versions differ in a recovery. Only this file compares version numbers. A cluster with several versions
 * has only the capabilities that all of them have, but the hazards of each.
 */
export interface ClusterRules {
  /** Every version seen, oldest first. */
  readonly versions: readonly string[];
  /** Empty new replicas can outvote the one that has the data (up to 2.11): never remove a peer below quorum. */
  readonly emptyReplicasOutvote: boolean;
  /** When a dead server is removed, the survivors of its groups drop it and elect a leader (2.15). */
  readonly evictsDeadPeers: boolean;
  /** A scale-down without a leader may keep a dead peer, unless the dead are flagged offline (up to 2.14). */
  readonly scaleDownNeedsOfflineFlag: boolean;
  /** `META.RESCUE` lowers the quorum of a meta group without a leader, for five minutes (2.15). */
  readonly metaRescue: boolean;
  /** New servers can give a meta group its quorum back (up to 2.11). From 2.12 on this needs every member. */
  readonly newNodesGiveMetaQuorum: boolean;
  /** Moving a stream with one replica may reset its consumers (2.10, seen on 2.10.26 and 2.10.27). */
  readonly movesResetConsumers: boolean;
  /** `SERVER.EVACUATE` and `STREAM.PEER.EVACUATE` (2.15). */
  readonly evacuate: boolean;
  /** A step-down may name the next leader (2.11). */
  readonly preferredLeader: boolean;
  /** `SERVER.REMOVE` takes a peer id (2.9.2). */
  readonly removesByPeerId: boolean;
  /**
   * `SERVER.REMOVE` answers after the commit, and allows one change at a time (2.11.12, 2.12.3). Older versions answer
   * at once.
   */
  readonly removeAnswersAfterCommit: boolean;
  /** The cluster may choose an offline server as the replacement (2.12), so all dead servers must be removed first. */
  readonly mayPickOfflinePeer: boolean;
  /**
   * `STREAM.PEER.REMOVE` without a candidate answers with an error but drops the peer (up to 2.10; assumed up to 2.14).
   */
  readonly streamPeerRemoveDropsAnyway: boolean;
  /**
   * Consumers with fewer replicas than their stream get all peers, and may be reset; ephemeral ones are deleted (up to
   * 2.14).
   */
  readonly resetsSmallerConsumers: boolean;
  /** Clients can reset a consumer to another position without creating it again (from 2.14 on). */
  readonly resetsConsumersOnRequest: boolean;
  /** Every server supports that reset. */
  readonly canResetConsumers: boolean;
  /** A rebuilt stream cannot keep both position and storage of in-memory consumers that start at its end (2.14.4 and later patches). */
  readonly restartsMemoryConsumers: boolean;
  /**
   * Streams on a removed server count against the account's limits until the other servers are restarted (up to
   * 2.14.6).
   */
  readonly chargesForDeadPeers: boolean;
  /** When a source was created again, as by a restore, a stream copies all of it once more (2.15). */
  readonly copiesAnewFromNewOrigins: boolean;
  /** Direct get gives many messages per request (2.11). */
  readonly batchDirectGet: boolean;
  /** Streams in memory can be backed up (2.15). */
  readonly memorySnapshots: boolean;
  /** How long after a crash a server calls its peer offline: as measured, with a margin. */
  readonly offlineAfterMs: number;
  /** How long a removed server that comes back under its old name is kept out of the cluster; 0: not at all. */
  readonly keepsRemovedOutMs: number;
}

/** A known fault of the versions seen, for people. */
export interface VersionHazard {
  readonly id: string;
  readonly text: string;
  readonly hint: string;
}

export function clusterRules(versions: readonly string[]): ClusterRules {
  const parsed = parseAll(versions);
  // Without a version the most careful rules hold: no capabilities, and all hazards.
  const every = (...least: [number, number, number?]): boolean =>
    parsed.length > 0 && parsed.every((version) => isAtLeast(version, ...least));
  const commits = (version: ServerVersion): boolean =>
    version.minor === 11 && version.major === 2 ? isAtLeast(version, 2, 11, 12) : isAtLeast(version, 2, 12, 3);
  return {
    versions: parsed.map(({ text }) => text),
    emptyReplicasOutvote: !every(2, 12),
    evictsDeadPeers: every(2, 15),
    scaleDownNeedsOfflineFlag: !every(2, 15),
    metaRescue: every(2, 15),
    newNodesGiveMetaQuorum: parsed.length > 0 && !parsed.some((version) => isAtLeast(version, 2, 12)),
    movesResetConsumers: !every(2, 11),
    evacuate: every(2, 15),
    preferredLeader: every(2, 11),
    removesByPeerId: every(2, 9, 2),
    removeAnswersAfterCommit: parsed.length > 0 && parsed.every(commits),
    mayPickOfflinePeer: parsed.length === 0 || parsed.some((version) => isAtLeast(version, 2, 12)),
    streamPeerRemoveDropsAnyway: !every(2, 15),
    resetsSmallerConsumers: !every(2, 15),
    canResetConsumers: every(2, 14),
    restartsMemoryConsumers:
      !every(2, 15) && (parsed.length === 0 || parsed.some((version) => isAtLeast(version, 2, 14, 4))),
    resetsConsumersOnRequest: parsed.length === 0 || parsed.some((version) => isAtLeast(version, 2, 14)),
    chargesForDeadPeers: !every(2, 14, 7),
    copiesAnewFromNewOrigins: parsed.length === 0 || parsed.some((version) => isAtLeast(version, 2, 15)),
    batchDirectGet: every(2, 11),
    memorySnapshots: every(2, 15),
    offlineAfterMs: every(2, 10) ? 165_000 : 190_000,
    keepsRemovedOutMs: every(2, 15) ? 300_000 : 0,
  };
}

/** The faults that matter for what a cluster holds, of every version seen. */
export function versionHazards(versions: readonly string[]): readonly VersionHazard[] {
  const parsed = parseAll(versions);
  const older = (...least: [number, number, number?]): readonly ServerVersion[] =>
    parsed.filter((version) => !isAtLeast(version, ...least));
  const named = (found: readonly ServerVersion[]): string => found.map(({ text }) => text).join(", ");
  const hazards: VersionHazard[] = [];
  const lost = older(2, 10, 23).filter((version) => isAtLeast(version, 2, 10, 20));
  if (lost.length > 0) {
    hazards.push({
      id: "lost-streams",
      text: `nats-server ${named(lost)} can lose entire streams when several servers are killed at once`,
      hint: "Take a backup, then upgrade to 2.10.23 or later.",
    });
  }
  const open = parsed.filter(
    (version) => !isAtLeast(version, 2, 10, 27) || (version.minor === 11 && version.patch === 0),
  );
  if (open.length > 0) {
    hazards.push({
      id: "open-admin-api",
      text: `nats-server ${named(open)} allows any user in a JetStream account to remove servers`,
      hint: "Upgrade to 2.10.27, 2.11.1 or later.",
    });
  }
  const membership = older(2, 12, 3);
  if (membership.length > 0) {
    hazards.push({
      id: "membership",
      text: `nats-server ${named(membership)} can lose data if peers change during a server crash or network partition`,
      hint: "Change one peer at a time, and wait for all replicas to catch up after each change.",
    });
  }
  const newer = parsed.map(newerServerNotice).at(-1);
  if (newer) hazards.push({ id: "newer-server", ...newer });
  const minors = new Set(parsed.map(({ major, minor }) => `${major}.${minor}`));
  if (minors.size > 1) {
    hazards.push({
      id: "mixed-versions",
      text:
        `the cluster runs mixed nats-server versions (${named(parsed)}), so the most conservative recovery rules ` +
        "apply",
      hint: "Finish the upgrade after the cluster is healthy again.",
    });
  }
  return hazards;
}

function parseAll(versions: readonly string[]): readonly ServerVersion[] {
  const unique = new Map<string, ServerVersion>();
  for (const text of versions) {
    const version = parseServerVersion(text);
    if (version !== undefined) unique.set(version.text, version);
  }
  return [...unique.values()].sort((a, b) => a.major - b.major || a.minor - b.minor || a.patch - b.patch);
}
