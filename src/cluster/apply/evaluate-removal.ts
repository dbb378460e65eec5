import { isReplicaCaughtUp } from "../../jetstream/replica-lag.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { candidates } from "../plan/candidates.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { isGivenUp } from "../plan/find-lost-streams.ts";
import type { View } from "../plan/view.ts";
import { isKnown, knownOr } from "../state/known.ts";

/**
 * What is still missing after a server was removed. It must have left the meta group and every other group, and its
 * streams must be healthy. Peers on other dead servers do not count, because they have their own steps. Neither do
 * streams that no server held when the step was planned: they are restored later.
 */
export function evaluateRemoval({ target }: PlanStep, before: View, now: View): readonly string[] {
  const { server, peer } = target;
  if (server === null) return [];
  const problems: string[] = [];
  if (now.meta.kind !== "led") return [now.meta.why || "the meta group has no leader"];
  const health = now.servers.get(server);
  const isResponding = health?.kind === "alive" || health?.kind === "starting" || health?.kind === "disabled";
  if (health?.member)
    problems.push(
      isResponding ? `${server} has rejoined the meta group` : `${server} is still a member of the meta group`,
    );
  const lostKeys = new Set(
    before.streams
      .filter((stream) => stream.kind === "lost" || stream.kind === "unplaced" || isGivenUp(before, stream))
      .map(({ key }) => key),
  );
  const affectedKeys = new Set(before.streams.filter(({ group }) => group?.includes(server)).map(({ key }) => key));
  for (const stream of now.streams) {
    const isListed = stream.seen !== null;
    if (lostKeys.has(stream.key) || !isListed) continue;
    // If another server of the stream died meanwhile, waiting does not help. The next plan deals with it.
    const hasNewFailure = stream.dead.some((name) => isAnswering(before, name));
    if (stream.peers.some((member) => member.name === server || member.peer === peer))
      problems.push(`${server} is still a peer of ${stream.key}`);
    else if (affectedKeys.has(stream.key)) {
      problems.push(...(hasNewFailure ? checkLastSequence(stream, before) : checkStream(stream, before, now)));
    }
    problems.push(...checkConsumers(stream, server, hasNewFailure));
  }
  return problems;
}

function checkStream(stream: StreamHealth, before: View, now: View): readonly string[] {
  const { key, leader, alive, dead, peers, group, wanted, moving, seen } = stream;
  // The stream has no quorum because of other dead servers. Their removal repairs it.
  if (leader === null && dead.length > 0) return [];
  if (leader === null) return [`${key} has no leader`];
  const problems: string[] = [...checkLastSequence(stream, before)];
  if (moving) problems.push(`${key} is being reconfigured${seen?.desired ? `: ${seen.desired.description}` : ""}`);
  for (const { name, standing } of peers) {
    if (alive.includes(name ?? "") && isKnown(standing) && !isReplicaCaughtUp(standing)) {
      problems.push(
        `the replica of ${key} on ${name} is ` +
          `${standing.lag > 0 ? `${standing.lag} entries behind` : "still catching up"}`,
      );
    }
  }
  const size = group?.length ?? 0;
  // If no server has room for the replica, the next plan says so.
  const isUnderReplicated = dead.length === 0 && wanted !== null && size < wanted;
  if (isUnderReplicated && candidates(now, stream, group ?? []).names.length > 0) {
    problems.push(`${key} has ${size} of ${wanted} peers`);
  }
  return problems;
}

const isAnswering = ({ servers }: View, name: string): boolean =>
  ["alive", "starting"].includes(servers.get(name)?.kind ?? "");

function checkConsumers(
  { key, seen, leader }: StreamHealth,
  server: string,
  hasNewFailure: boolean,
): readonly string[] {
  if (seen === null || leader === null) return [];
  return knownOr(seen.consumers, []).flatMap((consumer) => {
    const name = `consumer ${key} > ${consumer.name}`;
    const peers = knownOr(consumer.peers, []);
    if (peers.some((peer) => peer.name === server)) return [`${server} is still a peer of ${name}`];
    if (hasNewFailure) return [];
    // A consumer that does not answer has no known leader either. The next plan deals with it.
    const isLeaderless = isKnown(consumer.leader) && consumer.leader === null;
    return isLeaderless && consumer.durable === true ? [`${name} has no leader`] : [];
  });
}

/** Reports a last sequence that has dropped since the step was planned. */
export function checkLastSequence({ key, state }: StreamHealth, before: View): readonly string[] {
  const previousLastSeq = before.streams.find((stream) => stream.key === key)?.state?.lastSeq ?? null;
  if (previousLastSeq === null || state === null || state.lastSeq >= previousLastSeq) return [];
  return [`the last sequence of ${key} dropped from ${previousLastSeq} to ${state.lastSeq}`];
}
