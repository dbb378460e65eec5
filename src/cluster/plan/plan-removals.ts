import { shellCommand } from "../../hints/shell-command.ts";
import type { ServerHealth } from "../diagnose/server-health.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { isKnown } from "../state/known.ts";
import { streamKey } from "../state/ledger.ts";
import type { GivenUpStream } from "../state/pending-restores.ts";
import { candidates } from "./candidates.ts";
import type { Blocker, Condition, PlanStep } from "./cluster-plan.ts";
import { coverageOf, givenUp, lossBlocker } from "./coverage.ts";
import { copiesAmong, lostCopiesRisk } from "./lost-copies.ts";
import { condition, makeStep, verifications, waitStep } from "./make-step.ts";
import { memoryOfServer } from "./missing-servers.ts";
import { consumersOn } from "./plan-consumers.ts";
import { savedAccount } from "./saved-account.ts";
import { isEvicting } from "./survivors.ts";
import { serversOfKind, type View } from "./view.ts";

/** What has to happen before a server can be removed; streams are given by key. */
export interface Before {
  /** By stream key: ids of the steps that must precede any change to its Raft group. */
  readonly steps: ReadonlyMap<string, readonly string[]>;
  /** Why its dead peers may not be removed yet. */
  readonly blockers: ReadonlyMap<string, readonly Blocker[]>;
  /** Steps that must come before every removal, whatever streams are on the server. */
  readonly always: readonly string[];
  /** Streams that will have fewer replicas, as the operator accepted. */
  readonly short: ReadonlySet<string>;
}

/**
 * Removes servers that are gone for good from the meta group, so that the cluster replaces their replicas. One at a
 * time: everything is whole again before the next removal. Removals that a person has to decide about come last, so
 * that they do not hold up the others.
 */
export function planRemovals(view: View, prerequisites: Before): readonly PlanStep[] {
  const assessments = serversOfKind(view, "gone")
    .filter(({ member }) => member)
    .map((server) => assessRemoval(view, server, prerequisites))
    .sort((a, b) => Number(a.blockers.length > 0) - Number(b.blockers.length > 0));
  const steps: PlanStep[] = [];
  for (const assessment of assessments) {
    const previousWaitId = steps.at(-1)?.id;
    const after = [...prerequisites.always, ...assessment.prerequisiteIds];
    if (previousWaitId !== undefined) after.push(previousWaitId);
    steps.push(...removeAndWaitSteps(view, assessment, after));
  }
  return steps;
}

function removeAndWaitSteps(
  view: View,
  { server, blockers, evidence, safe, streamCount, givesUp }: RemovalAssessment,
  after: readonly string[],
): readonly PlanStep[] {
  const { name, peer, byWord: isConfirmedLost } = server;
  const target = { server: name, peer };
  // Mirrors and sourcing streams that lose their last replica.
  const lostCopies = copiesAmong(givesUp, view);
  const removal = makeStep({
    kind: "peer-remove",
    id: name,
    target,
    why:
      `${name} ` +
      `${isConfirmedLost ? "is marked as permanently lost" : `has been offline since ${server.silentSince}`} and ` +
      "must be removed before the cluster can replace its replicas",
    risk:
      lostCopiesRisk(lostCopies) +
      `single-replica streams on ${name} will be recreated empty. ` +
      `If ${name} rejoins, the data on its disk will be deleted` +
      (view.rules.resetsSmallerConsumers ? ". Consumers with fewer replicas than their stream may be reset" : ""),
    precondition: conditions(view, server),
    after,
    verify: verifications.healed,
    blockers,
    safe: safe && lostCopies.length === 0,
    evidence,
    givesUp,
  });
  const wait = waitStep({
    id: ["healed", name],
    target,
    why: `${affectedStreamsText(name, streamCount)} must be healthy before the next change`,
    after: [removal.id],
    verify: verifications.healed,
  });
  return [removal, wait];
}

function affectedStreamsText(name: string, streams: number): string {
  if (streams === 0) return "the cluster";
  if (streams === 2) return `both streams with a replica on ${name}`;
  return streams === 1 ? `the stream with a replica on ${name}` : `the ${streams} streams with a replica on ${name}`;
}

interface RemovalAssessment {
  readonly server: ServerHealth;
  readonly blockers: readonly Blocker[];
  /** Ids of the steps that must come first. */
  readonly prerequisiteIds: readonly string[];
  /** Facts to show to the operator. */
  readonly evidence: readonly string[];
  /** The removal needs no confirmation. */
  readonly safe: boolean;
  readonly streamCount: number;
  /** Streams that lose their last replica, each with the backup to restore. */
  readonly givesUp: readonly GivenUpStream[];
}

/** Collects what the removal of a server means for every stream that it may host. */
function assessRemoval(view: View, server: ServerHealth, prerequisites: Before): RemovalAssessment {
  // A stream whose Raft group is unknown may be on any server.
  const affected = view.streams.filter(({ group }) => group === null || group.includes(server.name));
  const impacts = affected.map((stream) => ({ stream, ...assessStream(view, stream) }));
  const unlisted = assessUnlistedAccounts(view, server);
  const { young: isLedgerRecent, text: lastSeenText } = memoryOfServer(view, server);
  const keepsAllReplicas = affected.every(({ key }) => !prerequisites.short.has(key));
  return {
    server,
    blockers: distinctBlockers([
      ...metaQuorumBlockers(view),
      ...impacts.flatMap(({ stream, blocker }) => (prerequisites.blockers.get(stream.key) ?? []).concat(blocker ?? [])),
      ...lastCopyBlockers(view, server, affected),
      ...unlisted.blockers,
    ]),
    prerequisiteIds: affected.flatMap(({ key }) => prerequisites.steps.get(key) ?? []),
    evidence: [
      ...(isLedgerRecent ? [] : [lastSeenText]),
      ...impacts.flatMap(({ stream, evidence }) => [evidence, ...consumerEvidence(view, stream, server)]),
      ...unlisted.evidence,
    ],
    safe: view.inventoryComplete && keepsAllReplicas && impacts.every(({ safe }) => safe),
    streamCount: affected.length,
    givesUp: [...impacts.flatMap(({ lastReplicaLoss }) => lastReplicaLoss ?? []), ...unlisted.givesUp],
  };
}

function metaQuorumBlockers({ meta }: View): readonly Blocker[] {
  const { living: online, size, quorum, rescue: isQuorumLowered } = meta;
  if (online.length >= quorum || isQuorumLowered) return [];
  const text = `only ${online.length} of ${size} meta group members are online (quorum: ${quorum})`;
  return [{ code: "meta-quorum", text, hint: "Restart the unreachable servers first." }];
}

const consumerEvidence = (view: View, stream: StreamHealth, server: ServerHealth): readonly string[] =>
  consumersOn(view, stream, server.name).map(
    ({ name, ackFloor }) =>
      `consumer ${stream.key} > ${name} is stored only on ${server.name} (ack floor: ${ackFloor ?? "unknown"})`,
  );

/** A stream that lost data elsewhere may have its last copy on this server's disk. */
function lastCopyBlockers(view: View, server: ServerHealth, affected: readonly StreamHealth[]): readonly Blocker[] {
  const blockers: Blocker[] = [];
  for (const { account, stream, kind } of view.regressions) {
    if (kind === "consumer-reset") continue;
    const key = streamKey(account, stream);
    const lastHosts = view.memory.get(key)?.servers ?? [];
    const blocker = lastHosts.includes(server.name) ? lossBlocker(view, account, stream) : null;
    if (blocker === null || affected.some((hosted) => hosted.key === key)) continue;
    blockers.push({
      ...blocker,
      code: "last-copy",
      text: `${server.name} may have the last copy. If the server is removed, ${blocker.text}`,
    });
  }
  return blockers;
}

/** An account whose streams cannot be listed may have R1 streams on the server that no probe shows. */
function assessUnlistedAccounts(
  view: View,
  server: ServerHealth,
): Pick<RemovalAssessment, "blockers" | "evidence" | "givesUp"> {
  const { request } = view;
  const blockers: Blocker[] = [];
  const evidence: string[] = [];
  const givesUp: GivenUpStream[] = [];
  const { young: isLedgerRecent, text: lastSeenText } = memoryOfServer(view, server);
  for (const { account, isReported, standaloneWarning } of unlistedAccounts(view)) {
    // If no living server knows the account, a recent ledger still has everything that was on the dead ones.
    if (!isReported && isLedgerRecent) continue;
    const isLossAllowed = request.words.released.includes(`${account}/*`);
    if (isLossAllowed) continue;
    // The account's backups can stand in for its stream list.
    const fromBackups = standaloneWarning === null ? savedAccount(view, account) : null;
    if (fromBackups !== null) {
      evidence.push(...fromBackups.evidence);
      givesUp.push(...fromBackups.givesUp);
      continue;
    }
    blockers.push({
      code: "inventory-unseen",
      text:
        `the streams of account ${account} could not be listed, so removing ${server.name} could delete the last ` +
        `replica of an unknown stream. ${lastSeenText}`,
      hint:
        standaloneWarning === null
          ? `Pass credentials for account ${account}, or specify a repository with its backups (-r). ` +
            `To accept data loss in all its streams, pass ${shellCommand`--allow-loss ${`${account}/*`}`}.`
          : `Move the standalone server to a separate JetStream domain: ${standaloneWarning}. ` +
            "To accept data loss in all streams of the account, pass " +
            `${shellCommand`--allow-loss ${`${account}/*`}`}.`,
    });
  }
  return { blockers, evidence, givesUp };
}

interface UnlistedAccount {
  readonly account: string;
  /** True if a living server knows the account, false if only the ledger does. */
  readonly isReported: boolean;
  /** Says which server outside the cluster may have answered with its own list; null: none. */
  readonly standaloneWarning: string | null;
}

/** Accounts that do not list their streams. */
function unlistedAccounts({ request, memory }: View): readonly UnlistedAccount[] {
  const { accounts } = request.clusterState.later;
  const unlisted = accounts.flatMap(({ name, inventory }): readonly UnlistedAccount[] => {
    if (isKnown(inventory)) return [];
    const standaloneWarning = inventory.unseen === "not-told" ? (inventory.detail ?? null) : null;
    return [{ account: name, isReported: true, standaloneWarning }];
  });
  const remembered = new Set([...memory.values()].map(({ account }) => account));
  for (const { name } of accounts) remembered.delete(name);
  return [...unlisted, ...[...remembered].map((account) => ({ account, isReported: false, standaloneWarning: null }))];
}

interface StreamImpact {
  readonly blocker: Blocker | null;
  readonly evidence: string;
  readonly safe: boolean;
  /** Set if the removal discards the last replica with data. */
  readonly lastReplicaLoss: GivenUpStream | null;
}

function assessStream(view: View, stream: StreamHealth): StreamImpact {
  const { key, alive, quorum, dead, account, name } = stream;
  if (stream.kind === "unplaced" || stream.kind === "lost") {
    const coverage = coverageOf(view, account, name);
    const blocker = lossBlocker(view, account, name);
    return {
      blocker,
      evidence: coverage.text,
      safe: coverage.fresh,
      lastReplicaLoss: givenUp(account, name, coverage),
    };
  }

  const evidence = `${key}: ${alive.length} of ${stream.group?.length} peers online (quorum: ${quorum})`;
  if (stream.divergence.length > 0) {
    const text = `the replicas of ${key} have diverged, and the correct replica may be on the lost server`;
    return {
      blocker: { code: "diverged", text, hint: "Repair the stream first." },
      evidence,
      safe: false,
      lastReplicaLoss: null,
    };
  }
  if (stream.kind === "below-quorum" && stream.moving && !isEvicting(view, stream)) {
    const text = `${key} lost quorum during a move`;
    return {
      blocker: { code: "moving", text, hint: "Cancel the stream move, or restart an offline peer." },
      evidence,
      safe: false,
      lastReplicaLoss: null,
    };
  }
  // `planBelowQuorum` supplies the blockers for this case. If all survivors are empty, the removal gives up the last
  // replica with data, so a restore must follow.
  if (stream.kind === "below-quorum") {
    const coverage = coverageOf(view, account, name);
    const areSurvivorsEmpty = stream.replicas.length > 0 && stream.replicas.every(({ state }) => state.lastSeq === 0);
    const lastReplicaLoss =
      areSurvivorsEmpty && (coverage.backup?.messages ?? 0) > 0 ? givenUp(account, name, coverage) : null;
    return { blocker: null, evidence, safe: false, lastReplicaLoss };
  }
  const { cramped: lowDiskServers } = candidates(view, stream, alive);
  const diskWarning =
    lowDiskServers.length > 0
      ? `; the meta leader may place the replica on ${lowDiskServers.join(", ")}, which has insufficient disk space`
      : "";
  const safe = stream.kind === "degraded" && dead.length === 1 && lowDiskServers.length === 0;
  return { blocker: null, evidence: `${evidence}${diskWarning}`, safe, lastReplicaLoss: null };
}

function conditions(view: View, server: ServerHealth): readonly Condition[] {
  const { name, byWord: isConfirmedLost } = server;
  const quorumText = view.rules.evictsDeadPeers
    ? `every stream on ${name} keeps its quorum or has an online replica with its data`
    : `every stream on ${name} keeps its quorum or is scaled down to an online replica`;
  return [
    condition("one-meta-leader", "the meta leader is the same in both probes"),
    condition("meta-quorum", `the meta group has quorum without ${name}`),
    condition("server-silent", `${name} is unreachable`),
    ...(isConfirmedLost
      ? [condition("fenced", `the operator confirmed that ${name} is permanently stopped`)]
      : [condition("offline-flagged", `the meta leader marks ${name} as offline`)]),
    condition("no-change-in-flight", "no stream move or other server removal is in progress"),
    condition("streams-at-quorum", quorumText),
    condition(
      "r1-covered",
      `every stream with its last replica on ${name} is backed up, or its data loss was accepted`,
    ),
    condition("inventory-complete", "all streams in all accounts are known, including offline streams"),
    condition("candidates", "a running server can host each replica, or fewer replicas were accepted"),
  ];
}

function distinctBlockers(blockers: readonly Blocker[]): readonly Blocker[] {
  return [...new Map(blockers.map((blocker) => [blocker.code + blocker.text, blocker])).values()];
}
