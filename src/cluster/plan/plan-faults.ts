import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { nameList, shortNameList } from "../../text/text.ts";
import { removedHint } from "../diagnose/diagnose-server.ts";
import type { ServerHealth } from "../diagnose/server-health.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { isBehind } from "../state/observed-stream.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { isGivenUp } from "./find-lost-streams.ts";
import { makeStep, oneMetaLeader, verifications, waitStep } from "./make-step.ts";
import { planLeaderless } from "./plan-leaderless.ts";
import { planCorruptMetaState, serversWithoutTheirStreams } from "./plan-lost-memory.ts";
import { askOperatorStep } from "./simple-steps.ts";
import { isEvicting } from "./survivors.ts";
import { serversOfKind, type View } from "./view.ts";

/**
 * Plans for faults that removing a dead server does not fix: servers that respond but do not serve, and streams that
 * are missing, diverged, moving, leaderless or lagging.
 */
export function planFaults(view: View): readonly PlanStep[] {
  const onExternallyRemoved = streamsByExternallyRemovedServer(view);
  const onCorruptServers = serversWithoutTheirStreams(view);
  // These streams get no steps until the operator has repaired their servers.
  const deferredStreams = new Set([...onExternallyRemoved.values(), ...onCorruptServers.values()].flat());
  return [
    ...serversOfKind(view, "starting").map(startingServerStep),
    ...serversOfKind(view, "disabled").flatMap((server) => disabledServerStep(server) ?? []),
    ...serversOfKind(view, "alive").flatMap((server) => returnedServerStep(view, server) ?? []),
    ...Array.from(onExternallyRemoved, ([server, streams]) => externallyRemovedStep(view, server, streams)),
    ...planCorruptMetaState(view, onCorruptServers),
    ...view.streams.filter((stream) => !deferredStreams.has(stream)).flatMap((stream) => planStreamFault(view, stream)),
  ];
}

function startingServerStep({ name, peer, seen }: ServerHealth): PlanStep {
  const isHealthy = seen !== null && isKnown(seen.health) && seen.health.ok;
  return waitStep({
    id: ["starting", name],
    target: { server: name, peer },
    why: isHealthy
      ? `${name} just came online and reports healthy, pending a second probe`
      : `${name} is online but not ready yet (loading a large store can take 30 minutes)`,
    verify: verifications.memberCurrent,
    waiting: true,
  });
}

function disabledServerStep({ name, peer, removedAt, member }: ServerHealth): PlanStep | null {
  const wasRemovedByRelight = removedAt !== null;
  // Many clusters include servers that never had JetStream.
  if (!member && !wasRemovedByRelight) return null;
  const hint = wasRemovedByRelight
    ? removedHint
    : "Free up or repair the server's storage, then restart the server. Do not remove it from the cluster.";
  const target = { server: name, peer };
  return askOperatorStep(`disabled:${name}`, `${name} is online, but JetStream is disabled`, hint, { target });
}

/**
 * For a server that Relight removed, and that came back under its old name. It may report healthy, and even serve
 * streams, without being a member of the meta group.
 */
function returnedServerStep(view: View, { name, peer, member, removedAt }: ServerHealth): PlanStep | null {
  if (member || removedAt === null) return null;
  const until = new Date(Date.parse(removedAt) + view.rules.keepsRemovedOutMs).toISOString();
  const why = `${name} was removed at ${removedAt} and is running again under the same name, but is not a member`;
  if (until <= view.request.now) {
    return askOperatorStep(`returned:${name}`, why, removedHint, { target: { server: name, peer } });
  }
  return waitStep({
    id: ["returned", name],
    target: { server: name, peer },
    why:
      `${why}. This nats-server version blocks rejoining for ${view.rules.keepsRemovedOutMs / 60_000} minutes ` +
      `(until ${until})`,
    risk: "replicas placed on this server before it rejoins will be empty",
    verify: verifications.memberCurrent,
    until,
  });
}

/**
 * Running servers that were removed outside Relight, with the streams that they have replicas of. Up to 2.14 such a
 * server turns JetStream off. On 2.15 it goes on serving, and keeps the streams that it leads until it is stopped.
 */
function streamsByExternallyRemovedServer(view: View): ReadonlyMap<string, readonly StreamHealth[]> {
  const running = serversOfKind(view, "alive", "disabled");
  const streamsByServer = new Map<string, readonly StreamHealth[]>();
  // If no server counts as a member, no leader has listed the members.
  if (!running.some(({ member }) => member)) return streamsByServer;
  for (const { name, member, removedAt } of running) {
    if (member || removedAt !== null) continue;
    const streams = view.streams.filter(({ group, replicas }) => {
      return group?.includes(name) || replicas.some(({ server }) => server === name);
    });
    if (streams.length > 0) streamsByServer.set(name, streams);
  }
  return streamsByServer;
}

function externallyRemovedStep(view: View, server: string, streams: readonly StreamHealth[]): PlanStep {
  const streamList = shortNameList(streams.map(({ key }) => key));
  const why = `${server} was removed from the meta group but is still running with replicas of ${streamList}`;
  const target = { server, peer: view.servers.get(server)?.peer ?? null };
  return askOperatorStep(`removed:${server}`, why, removedHint, { target });
}

const elapsedMs = (since: string | null | undefined, now: string): number => Date.parse(now) - Date.parse(since ?? now);

/** When a change that started at `since` will count as stuck. */
const stuckAt = ({ request }: View, since: string | null | undefined): string =>
  new Date(Date.parse(since ?? request.now) + request.thresholds.stuckMs).toISOString();

function hasNoStorageLeft(view: View, server: string): boolean {
  const jetstream = view.servers.get(server)?.seen?.jetstream;
  return jetstream !== undefined && isKnown(jetstream) && jetstream.maxStorage > 0 && jetstream.freeStorage === 0;
}

function waitForLeaderStep({ key, account, name }: StreamHealth, locationText: string): PlanStep {
  const target = { account, stream: name };
  const why = `${key} ${locationText}, which is online but not serving the stream yet`;
  return waitStep({ id: `leader:${key}`, target, why, verify: verifications.leaderStable, waiting: true });
}

function planStreamFault(view: View, stream: StreamHealth): readonly PlanStep[] {
  const { key } = stream;
  const target = { account: stream.account, stream: stream.name };
  if (stream.kind === "unplaced") return planUnplaced(view, stream);
  if (stream.divergence.length > 0) {
    return [
      askOperatorStep(
        `diverged:${key}`,
        `the replicas of ${key} have diverged: ${stream.divergence.join("; ")}`,
        "Compare all replicas and show the repair steps: " +
          `${shellCommand`relight cluster verify --deep --stream ${key}`}`,
        { target, evidence: stream.divergence },
      ),
    ];
  }
  // An eviction of dead peers looks like a move, but cannot finish until their servers are removed.
  if (isEvicting(view, stream)) return [];
  // The placeholder of a lost stream will be deleted, so its move need not finish.
  if (stream.moving && isGivenUp(view, stream)) return [];
  if (stream.moving) return planMove(view, stream);
  if (stream.kind !== "leaderless") return planLaggingReplicas(view, stream);
  if (stream.wanted === 1) return [waitForLeaderStep(stream, `has one replica, on ${stream.alive.join()}`)];
  return planLeaderless(view, stream);
}

/** Plans for a stream that does not respond and that no running server reports. */
function planUnplaced(view: View, stream: StreamHealth): readonly PlanStep[] {
  const { thresholds, now } = view.request;
  const { movedFrom: lastHosts, remembered: ledgerEntry } = stream;
  const leaderlessSince = ledgerEntry?.leaderlessSince;
  const mayBeElecting = leaderlessSince != null && elapsedMs(leaderlessSince, now) < thresholds.electionMs;
  if (lastHosts.length > 0 && mayBeElecting)
    return [waitForLeaderStep(stream, `was last seen on ${nameList(lastHosts)}`)];
  return askAboutUnplaced(view, stream);
}

/** Asks the operator to locate the stream, unless other steps cover it. */
function askAboutUnplaced(view: View, { key, account, name, movedFrom: lastHosts }: StreamHealth): readonly PlanStep[] {
  const unavailable = serversOfKind(view, "silent", "contradicted", "starting", "disabled").filter(
    ({ kind, member, removedAt }) => {
      const neverHadJetStream = kind === "disabled" && !member;
      return removedAt === null && !neverHadJetStream;
    },
  );
  const isWaitingForServer = unavailable.some(({ member, kind }) => member || kind === "starting");
  const isPlannedAsLoss = unavailable.length === 0 && serversOfKind(view, "gone").length > 0;
  if (isWaitingForServer || isPlannedAsLoss) return [];
  const hint = unplacedHint(
    account,
    unavailable.map((server) => server.name),
    lastHosts,
  );
  const text = `${key} did not respond and was not found on any ${unavailable.length > 0 ? "reachable " : ""}server`;
  return [askOperatorStep(`unplaced:${key}`, text, hint, { target: { account, stream: name } })];
}

function unplacedHint(account: string, unavailable: readonly string[], lastHosts: readonly string[]): string {
  if (unavailable.length > 0) {
    return (
      `The stream may be on ${unavailable.join(", ")}. Restart the server with its disk, or pass ${Flag.gone} if the ` +
      "server is permanently lost."
    );
  }
  if (lastHosts.length > 0) {
    return (
      `Check the server log on ${lastHosts.join(", ")}, where the stream was last seen. ` +
      "The data may still be on disk."
    );
  }
  return (
    `Pass credentials for account ${account} and check the stream's configuration. ` +
    "Delete the stream if it is no longer needed."
  );
}

/** Waits for a move, and cancels it once it is stuck. */
function planMove(view: View, stream: StreamHealth): readonly PlanStep[] {
  const { thresholds, now } = view.request;
  const { key, remembered: ledgerEntry } = stream;
  const target = { account: stream.account, stream: stream.name };
  if (elapsedMs(ledgerEntry?.movingSince, now) < thresholds.stuckMs) {
    return [
      waitStep({
        id: ["move", key],
        target,
        why: `${key} is being moved, which must finish before any other peer change`,
        verify: verifications.replicasCurrent,
        until: stuckAt(view, ledgerEntry?.movingSince),
        evidence: stream.seen?.desired ? [stream.seen.desired.description] : [],
      }),
    ];
  }
  return [
    makeStep({
      kind: "cancel-move",
      id: key,
      target,
      why: `the move of ${key} started at ${ledgerEntry?.movingSince} and has not finished`,
      risk: "the new replicas will be discarded, and the original replicas will be kept",
      precondition: [oneMetaLeader],
      verify: verifications.replicasCurrent,
      undo: "start the move again",
    }),
  ];
}

/** Waits for lagging replicas, and asks the operator if they cannot catch up. */
function planLaggingReplicas(view: View, stream: StreamHealth): readonly PlanStep[] {
  const { thresholds, now } = view.request;
  const { key, remembered: ledgerEntry } = stream;
  const target = { account: stream.account, stream: stream.name };
  const behind = stream.peers.filter((peer) => stream.alive.includes(peer.name ?? "") && isBehind(peer));
  if (behind.length === 0) return [];
  const names = behind.map(({ name }) => name ?? "");
  const fullServers = behind.flatMap(({ name }) => (hasNoStorageLeft(view, name ?? "") ? [name] : [])).join(", ");
  if (fullServers !== "" && stream.settings?.storage !== "memory") {
    return [
      askOperatorStep(
        `full:${key}`,
        `the replica of ${key} on ${fullServers} cannot catch up because the server's storage is full`,
        `Increase the free storage on ${fullServers}, then restart the server. ` +
          "If another server has enough disk space, you can replace the replica instead: " +
          `${shellCommand`relight stream cluster peer-remove ${stream.name} ${fullServers}`}`,
        { target },
      ),
    ];
  }
  if (elapsedMs(ledgerEntry?.behindSince, now) < thresholds.stuckMs) {
    return [
      waitStep({
        id: `catch-up:${key}`,
        target,
        why: `${key} is still catching up on ${nameList(names)}`,
        verify: verifications.replicasCurrent,
        until: stuckAt(view, ledgerEntry?.behindSince),
        evidence: behind.flatMap(({ name, standing }) =>
          "unseen" in standing ? [] : [`${name} is ${standing.lag} Raft entries behind`],
        ),
      }),
    ];
  }
  return [
    askOperatorStep(
      `behind:${key}`,
      `${key} has been lagging on ${nameList(names)} since ${ledgerEntry?.behindSince}`,
      "Back up the stream. If a spare server is available, remove the lagging peer from the stream. " +
        "Otherwise, stop the lagging server, delete the replica from its disk, and restart the server.",
      { target, evidence: names.flatMap((name) => freeStorageEvidence(view, name)) },
    ),
  ];
}

/**
 * How much storage a server has left. A replica stays behind on a full server, and no message gives that as the reason.
 */
function freeStorageEvidence(view: View, name: string): readonly string[] {
  const seen = view.servers.get(name)?.seen;
  const jetstream = seen ? knownOr(seen.jetstream, null) : null;
  return jetstream === null ? [] : [`${name} has ${jetstream.freeStorage} bytes of free file storage`];
}
