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
import { planLostMemory, serversWithoutTheirStreams } from "./plan-lost-memory.ts";
import { askOperatorStep } from "./simple-steps.ts";
import { isEvicting } from "./survivors.ts";
import { serversOfKind, type View } from "./view.ts";

/** Plans for streams that are in trouble without a dead peer, and for servers that answer but do not serve. */
export function planFaults(view: View): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  for (const { name, peer, seen } of serversOfKind(view, "starting")) {
    const well = seen !== null && isKnown(seen.health) && seen.health.ok;
    steps.push(
      waitStep({
        id: `starting:${name}`,
        target: { server: name, peer },
        why: well
          ? `${name} just came online and reports healthy, pending a second probe`
          : `${name} is online but not ready yet (loading a large store can take 30 minutes)`,
        verify: verifications.memberCurrent,
        waiting: true,
      }),
    );
  }
  for (const { name, peer, removedAt, member } of serversOfKind(view, "disabled")) {
    // Servers that never had JetStream belong to many clusters.
    if (!member && removedAt === null) continue;
    const hint =
      removedAt === null
        ? "Free up or repair the server's storage, then restart the server. Do not remove it from the cluster."
        : removedHint;
    steps.push(
      askOperatorStep(`disabled:${name}`, `${name} is online, but JetStream is disabled`, hint, {
        target: { server: name, peer },
      }),
    );
  }
  for (const server of serversOfKind(view, "alive")) {
    if (!server.member && server.removedAt !== null) steps.push(returned(view, server, server.removedAt));
  }
  const outside = runningRemoved(view);
  const withoutStreams = serversWithoutTheirStreams(view);
  steps.push(...planRunningRemoved(view, outside), ...planLostMemory(view, withoutStreams));
  // What a person has to do for their servers comes first.
  const held = new Set([...outside.values(), ...withoutStreams.values()].flat());
  for (const stream of view.streams) if (!held.has(stream)) steps.push(...troublesOf(view, stream));
  return steps;
}

/**
 * A removed server that came back under its old name. It may say that it is healthy, and even serve streams, without
 * being a member.
 */
function returned(view: View, { name, peer }: ServerHealth, removedAt: string): PlanStep {
  const until = new Date(Date.parse(removedAt) + view.rules.keepsRemovedOutMs).toISOString();
  const why = `${name} was removed at ${removedAt} and is running again under the same name, but is not a member`;
  if (until <= view.request.now) {
    return askOperatorStep(`returned:${name}`, why, removedHint, { target: { server: name, peer } });
  }
  return waitStep({
    id: `returned:${name}`,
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
 * A stream that does not answer and that no living server has. No step is needed if others wait for a server or remove
 * one.
 */
function unplaced(view: View, { key, account, name, movedFrom }: StreamHealth): readonly PlanStep[] {
  const away = serversOfKind(view, "silent", "contradicted", "starting", "disabled").filter(
    ({ kind, member, removedAt }) => removedAt === null && (member || kind !== "disabled"),
  );
  if (away.some(({ member, kind }) => member || kind === "starting")) return [];
  if (away.length === 0 && serversOfKind(view, "gone").length > 0) return [];
  const silent = away.map((server) => server.name).join(", ");
  const hint =
    away.length > 0
      ? `The stream may be on ${silent}. Restart the server with its disk, or pass ${Flag.gone} if the server is ` +
        "permanently lost."
      : movedFrom.length > 0
        ? `Check the server log on ${movedFrom.join(", ")}, where the stream was last seen. ` +
          "The data may still be on disk."
        : `Pass credentials for account ${account} and check the stream's configuration. ` +
          "Delete the stream if it is no longer needed.";
  const text = `${key} did not respond and was not found on any ${away.length > 0 ? "reachable " : ""}server`;
  return [askOperatorStep(`unplaced:${key}`, text, hint, { target: { account, stream: name } })];
}

function hasNoStorageLeft(view: View, server: string): boolean {
  const jetstream = view.servers.get(server)?.seen?.jetstream;
  return jetstream !== undefined && isKnown(jetstream) && jetstream.maxStorage > 0 && jetstream.freeStorage === 0;
}

function troublesOf(view: View, stream: StreamHealth): readonly PlanStep[] {
  const { thresholds, now } = view.request;
  const { key, remembered } = stream;
  const target = { account: stream.account, stream: stream.name };
  const elapsed = (since: string | null | undefined): number =>
    since == null ? 0 : Date.parse(now) - Date.parse(since);
  const later = (since: string | null | undefined, ms: number): string =>
    new Date(Date.parse(since ?? now) + ms).toISOString();

  const waitForLeader = (where: string): PlanStep => {
    const why = `${key} ${where}, which is online but not serving the stream yet`;
    return waitStep({ id: `leader:${key}`, target, why, verify: verifications.leaderStable, waiting: true });
  };
  if (stream.kind === "unplaced") {
    const unled = remembered?.leaderlessSince;
    const isRecent = stream.movedFrom.length > 0 && unled != null && elapsed(unled) < thresholds.electionMs;
    return isRecent ? [waitForLeader(`was last seen on ${nameList(stream.movedFrom)}`)] : unplaced(view, stream);
  }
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
  // The stub of a lost stream is deleted, so it need not settle first.
  if (isEvicting(view, stream) || (stream.moving && isGivenUp(view, stream))) return [];
  if (stream.moving) {
    const stuckAt = later(remembered?.movingSince, thresholds.stuckMs);
    if (elapsed(remembered?.movingSince) < thresholds.stuckMs) {
      return [
        waitStep({
          id: `move:${key}`,
          target,
          why: `${key} is being moved, which must finish before any other peer change`,
          verify: verifications.replicasCurrent,
          until: stuckAt,
          evidence: stream.seen?.desired ? [stream.seen.desired.description] : [],
        }),
      ];
    }
    return [
      makeStep({
        kind: "cancel-move",
        id: key,
        target,
        why: `the move of ${key} started at ${remembered?.movingSince} and has not finished`,
        risk: "the new replicas will be discarded, and the original replicas will be kept",
        precondition: [oneMetaLeader],
        verify: verifications.replicasCurrent,
        undo: "start the move again",
      }),
    ];
  }
  if (stream.kind === "leaderless" && stream.wanted !== 1) return planLeaderless(view, stream);
  if (stream.kind === "leaderless") return [waitForLeader(`has one replica, on ${stream.alive.join()}`)];
  const behind = stream.peers.filter((peer) => stream.alive.includes(peer.name ?? "") && isBehind(peer));
  if (behind.length === 0) return [];
  const names = behind.map(({ name }) => name ?? "");
  const full = behind.flatMap(({ name }) => (hasNoStorageLeft(view, name ?? "") ? [name] : [])).join(", ");
  if (full !== "" && stream.settings?.storage !== "memory") {
    return [
      askOperatorStep(
        `full:${key}`,
        `the replica of ${key} on ${full} cannot catch up because the server's storage is full`,
        `Increase the free storage on ${full}, then restart the server. ` +
          "If another server has enough disk space, you can replace the replica instead: " +
          `${shellCommand`relight stream cluster peer-remove ${stream.name} ${full}`}`,
        { target },
      ),
    ];
  }
  if (elapsed(remembered?.behindSince) < thresholds.stuckMs) {
    return [
      waitStep({
        id: `catch-up:${key}`,
        target,
        why: `${key} is still catching up on ${nameList(names)}`,
        verify: verifications.replicasCurrent,
        until: later(remembered?.behindSince, thresholds.stuckMs),
        evidence: behind.flatMap(({ name, standing }) =>
          "unseen" in standing ? [] : [`${name} is ${standing.lag} Raft entries behind`],
        ),
      }),
    ];
  }
  return [
    askOperatorStep(
      `behind:${key}`,
      `${key} has been lagging on ${nameList(names)} since ${remembered?.behindSince}`,
      "Back up the stream. If a spare server is available, remove the lagging peer from the stream. " +
        "Otherwise, stop the lagging server, delete the replica from its disk, and restart the server.",
      { target, evidence: names.flatMap((name) => roomOf(view, name)) },
    ),
  ];
}

/**
 * How much storage a server has left. A replica stays behind on a full server, and no message gives that as the reason.
 */
function roomOf(view: View, name: string): readonly string[] {
  const seen = view.servers.get(name)?.seen;
  const jetstream = seen ? knownOr(seen.jetstream, null) : null;
  return jetstream === null ? [] : [`${name} has ${jetstream.freeStorage} bytes of free file storage`];
}

/**
 * Servers that somebody removed while they were running, with the streams that they have replicas of. Up to 2.14 such a
 * server turns JetStream off. On 2.15 it goes on serving, and keeps the streams that it leads until it is stopped.
 */
function runningRemoved(view: View): ReadonlyMap<string, readonly StreamHealth[]> {
  const running = serversOfKind(view, "alive", "disabled");
  const found = new Map<string, readonly StreamHealth[]>();
  // If no server counts as a member, no leader has listed the members.
  if (!running.some(({ member }) => member)) return found;
  for (const { name, member, removedAt } of running) {
    if (member || removedAt !== null) continue;
    const streams = view.streams.filter(({ group, replicas }) => {
      return group?.includes(name) || replicas.some(({ server }) => server === name);
    });
    if (streams.length > 0) found.set(name, streams);
  }
  return found;
}

/** `outside`: see {@link runningRemoved}. */
function planRunningRemoved(view: View, outside: ReadonlyMap<string, readonly StreamHealth[]>): readonly PlanStep[] {
  return [...outside].map(([server, streams]) => {
    const keys = streams.map(({ key }) => key);
    const shown = shortNameList(keys);
    const why = `${server} was removed from the meta group but is still running with replicas of ${shown}`;
    const target = { server, peer: view.servers.get(server)?.peer ?? null };
    return askOperatorStep(`removed:${server}`, why, removedHint, { target });
  });
}
