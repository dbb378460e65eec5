import { isReplicaCaughtUp } from "../../jetstream/replica-lag.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { candidates } from "../plan/candidates.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { isGivenUp } from "../plan/find-lost-streams.ts";
import type { View } from "../plan/view.ts";
import { isKnown, knownOr } from "../state/known.ts";

/**
 * What is still missing after a server was removed. It must have left the meta group and every other group, and its
 * streams must be whole. Peers on other dead servers do not count, because they have their own steps. Neither do
 * streams that no server held when the step was planned: they are restored later.
 */
export function evaluateRemoval({ target }: PlanStep, before: View, now: View): readonly string[] {
  const { server, peer } = target;
  if (server === null) return [];
  const lacks: string[] = [];
  if (now.meta.kind !== "led") return [now.meta.why || "the meta group has no leader"];
  const health = now.servers.get(server);
  const back = health?.kind === "alive" || health?.kind === "starting" || health?.kind === "disabled";
  if (health?.member)
    lacks.push(back ? `${server} has rejoined the meta group` : `${server} is still a member of the meta group`);
  const given = new Set(
    before.streams
      .filter((stream) => stream.kind === "lost" || stream.kind === "unplaced" || isGivenUp(before, stream))
      .map(({ key }) => key),
  );
  const had = new Set(before.streams.filter(({ group }) => group?.includes(server)).map(({ key }) => key));
  for (const stream of now.streams) {
    if (given.has(stream.key) || stream.seen === null) continue;
    // If another server of the stream died meanwhile, waiting does not help. The next plan deals with it.
    const struck = stream.dead.some((name) => isAnswering(before, name));
    if (stream.peers.some((one) => one.name === server || one.peer === peer))
      lacks.push(`${server} is still a peer of ${stream.key}`);
    else if (had.has(stream.key)) {
      lacks.push(...(struck ? lessThanBefore(stream, before) : streamLacks(stream, before, now)));
    }
    lacks.push(...consumerLacks(stream, server, struck));
  }
  return lacks;
}

function streamLacks(stream: StreamHealth, before: View, now: View): readonly string[] {
  const { key, leader, alive, dead, peers, group, wanted, moving, seen } = stream;
  // The stream has no quorum because of other dead servers. Their removal makes it whole.
  if (leader === null && dead.length > 0) return [];
  if (leader === null) return [`${key} has no leader`];
  const lacks: string[] = [...lessThanBefore(stream, before)];
  if (moving) lacks.push(`${key} is being reconfigured${seen?.desired ? `: ${seen.desired.description}` : ""}`);
  for (const { name, standing } of peers) {
    if (alive.includes(name ?? "") && isKnown(standing) && !isReplicaCaughtUp(standing)) {
      lacks.push(
        `the replica of ${key} on ${name} is ` +
          `${standing.lag > 0 ? `${standing.lag} entries behind` : "still catching up"}`,
      );
    }
  }
  const size = group?.length ?? 0;
  // If no server has room for the replica, the next plan says so.
  if (dead.length === 0 && wanted !== null && size < wanted && candidates(now, stream, group ?? []).names.length > 0) {
    lacks.push(`${key} has ${size} of ${wanted} peers`);
  }
  return lacks;
}

const isAnswering = ({ servers }: View, name: string): boolean =>
  ["alive", "starting"].includes(servers.get(name)?.kind ?? "");

function consumerLacks({ key, seen, leader }: StreamHealth, server: string, struck: boolean): readonly string[] {
  if (seen === null || leader === null) return [];
  return knownOr(seen.consumers, []).flatMap((consumer) => {
    const name = `consumer ${key} > ${consumer.name}`;
    const peers = knownOr(consumer.peers, []);
    if (peers.some((peer) => peer.name === server)) return [`${server} is still a peer of ${name}`];
    if (struck) return [];
    // A consumer that does not answer has no known leader either. The next plan deals with it.
    return isKnown(consumer.leader) && consumer.leader === null && consumer.durable === true
      ? [`${name} has no leader`]
      : [];
  });
}

/** Checks that a stream still holds at least what it held when it last had a leader. */
export function lessThanBefore({ key, state }: StreamHealth, before: View): readonly string[] {
  const was = before.streams.find((one) => one.key === key)?.state?.lastSeq ?? null;
  if (was === null || state === null || state.lastSeq >= was) return [];
  return [`the last sequence of ${key} dropped from ${was} to ${state.lastSeq}`];
}
