import { shellCommand } from "../../hints/shell-command.ts";
import { nameList } from "../../text/text.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { streamIn } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { type LedgerConsumer, streamKey } from "../state/ledger.ts";
import { laggards, type ObservedConsumer } from "../state/observed-stream.ts";
import { quorumOf } from "../state/quorum.ts";
import type { Blocker, PlanStep } from "./cluster-plan.ts";
import { findLostPositions } from "./lost-positions.ts";
import { hasStepFor, makeStep, oneMetaLeader, verifications, waitStep } from "./make-step.ts";
import { askOperatorStep } from "./simple-steps.ts";
import type { View } from "./view.ts";

/** Consumers that only this server has. Their position is lost with it, even if their stream lives on. */
export function consumersOn(view: View, stream: StreamHealth, server: string): readonly LedgerConsumer[] {
  const remembered = stream.remembered?.consumers ?? [];
  const observed = stream.seen === null ? [] : knownOr(stream.seen.consumers, []);
  const consumersByName = new Map(remembered.map((consumer) => [consumer.name, consumer]));
  for (const consumer of observed) {
    const before = consumersByName.get(consumer.name);
    const peers = knownOr(consumer.peers, []).map(({ name, peer }) => name ?? view.servers.get(peer)?.name ?? peer);
    const leader = knownOr(consumer.leader, null);
    const singleHost = leader === null ? (before?.servers ?? []) : [leader];
    consumersByName.set(consumer.name, {
      name: consumer.name,
      durable: knownOr(consumer.durable, before?.durable ?? false),
      replicas: knownOr(consumer.replicas, before?.replicas ?? 1),
      servers: peers.length > 0 ? peers : singleHost,
      delivered: knownOr(consumer.delivered, null) ?? before?.delivered ?? null,
      ackFloor: knownOr(consumer.ackFloor, null) ?? before?.ackFloor ?? null,
    });
  }
  return [...consumersByName.values()].filter(({ servers }) => servers.length === 1 && servers[0] === server);
}

/**
 * Consumers that only this server has. Up to 2.14 also those with fewer replicas than their stream: any removal may
 * reset them.
 */
export function consumersAtRisk(view: View, stream: StreamHealth, server: string): readonly string[] {
  const names = new Set(consumersOn(view, stream, server).map(({ name }) => name));
  if (view.rules.resetsSmallerConsumers && stream.seen !== null) {
    for (const { name, replicas } of knownOr(stream.seen.consumers, [])) {
      if (knownOr(replicas, 0) < (stream.wanted ?? 1)) names.add(name);
    }
  }
  return [...names];
}

/**
 * Before 2.11, the server's own move can elect a consumer's new replica before that has the position. Relight moves an
 * R1 stream through a second replica instead, which takes a user of its account, and consumers that scale with it.
 */
export function findMoveBlocker(view: View, { key, seen, wanted }: StreamHealth): Blocker | undefined {
  if (!view.rules.movesResetConsumers || seen === null) return undefined;
  const unreplicated = knownOr(seen.consumers, []).filter(
    ({ durable, replicas }) => durable === true && replicas === 1,
  );
  const pinned = unreplicated.filter(({ setsReplicas }) => setsReplicas);
  const block = (consumers: readonly ObservedConsumer[], hint: string): Blocker => ({
    code: "consumer-position",
    text: `before nats-server 2.11, moving ${key} could reset these consumers: ${nameList(consumers.map(({ name }) => name))}`,
    hint,
  });
  if (pinned.length > 0)
    return block(pinned, "Set their num_replicas to 0, which inherits the stream's replicas, or upgrade the servers.");
  const lacksUser = wanted === 1 && seen.answer.kind === "not-asked";
  if (lacksUser && unreplicated.length > 0) return block(unreplicated, "Pass credentials for the stream's account.");
  return undefined;
}

/** Plans for consumers without a leader, or whose position went back, if their stream has a leader. */
export function planConsumerSteps(view: View): readonly PlanStep[] {
  const stableStreams = view.streams.filter(({ leader, moving }) => leader !== null && !moving);
  const groupSteps = stableStreams.flatMap((stream) => {
    const consumers = stream.seen === null ? [] : knownOr(stream.seen.consumers, []);
    return consumers.flatMap((consumer) => {
      if (!isKnown(consumer.leader)) return [];
      return consumer.leader === null
        ? planLeaderlessConsumer(view, stream, consumer)
        : planLaggards(view, stream, consumer);
    });
  });
  return [...groupSteps, ...planResetConsumers(view)];
}

/** Tries one step-down if a quorum is online. If that fails or is impossible, the operator has to act. */
function planLeaderlessConsumer(view: View, stream: StreamHealth, consumer: ObservedConsumer): readonly PlanStep[] {
  if (!leaderlessBefore(view, stream, consumer.name)) return [];
  const peers = knownOr(consumer.peers, []).map(({ name, peer }) => name ?? peer);
  const servers = peers.flatMap((name) => view.servers.get(name) ?? []);
  const online = servers.filter(({ kind }) => kind === "alive").map(({ name }) => name);
  const hasQuorum = online.length >= quorumOf(peers.length);
  const target = { account: stream.account, stream: stream.name, consumer: consumer.name };
  const id = `${stream.key} > ${consumer.name}`;
  const entry = stream.remembered?.consumers.find(({ name }) => name === consumer.name);
  if (hasQuorum && entry?.stepDownAt == null) {
    return [
      makeStep({
        kind: "step-down",
        id,
        target,
        why: `consumer ${id} has no leader and is not delivering messages`,
        risk: "in-flight messages will be redelivered",
        precondition: [oneMetaLeader],
        verify: verifications.leaderStable,
        undo: "not required",
      }),
    ];
  }
  // Dead peers leave the group when their server is removed, which may fix the election.
  if (servers.some(({ kind, member }) => kind === "gone" && member)) return [];
  const hint = consumerHint(view, entry?.ackFloor ?? null);
  if (hasQuorum) {
    const why =
      `consumer ${id} still has no leader after a step-down, although its peers ` + `(${online.join(", ")}) are online`;
    return [
      askOperatorStep(["consumer", id], why, `Check the network between the consumer's peers first. ${hint}`, {
        target,
      }),
    ];
  }
  // An unreachable peer may still return and restore the quorum.
  if (servers.some(({ kind }) => kind === "silent")) return [];
  const why = `the peers of consumer ${id} (${peers.join(", ")}) cannot elect a leader`;
  return [askOperatorStep(["consumer", id], why, hint, { target })];
}

/** Consumers whose ack floor rolled back, except for those that `planLostPositions` handles. */
function planResetConsumers(view: View): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  for (const { kind, account, stream, consumer, text, certain } of view.regressions) {
    if (kind !== "consumer-reset" || consumer === null || !certain) continue;
    const health = view.streamsByKey.get(streamKey(account, stream));
    if (health && findLostPositions(view, health).some(({ name }) => name === consumer)) continue;
    const floor = health?.remembered?.consumers.find(({ name }) => name === consumer)?.ackFloor ?? null;
    steps.push(
      askOperatorStep(
        ["consumer", `${account}/${stream} > ${consumer}`],
        text,
        "To avoid duplicate deliveries, recreate the consumer with opt_start_seq " +
          `${floor === null ? "set after the last acknowledged message" : floor + 1}. ` +
          `To continue the recovery, with or without that change, pass ${shellCommand`--accept ${account}/${stream}`}.`,
        { target: { account, stream, consumer } },
      ),
    );
  }
  return steps;
}

/**
 * How the operator can repair a leaderless consumer. Up to 2.14, changing its replica count forms a new Raft group from
 * one of its replicas. 2.15 (`evictsDeadPeers`) does not respond to that request without a leader.
 */
function consumerHint(view: View, floor: number | null): string {
  const recreate =
    "recreate the consumer with opt_start_seq " +
    `${floor === null ? "set after the last acknowledged message" : floor + 1}.`;
  return view.rules.evictsDeadPeers
    ? `Delete and ${recreate}`
    : "Set the consumer's num_replicas to 1, then back to its original value. " +
        `If there is still no leader, delete and ${recreate}`;
}

/**
 * Replicas on living servers that are behind in both probes. If the leader dies, acknowledged messages are delivered
 * again.
 */
function planLaggards(view: View, stream: StreamHealth, consumer: ObservedConsumer): readonly PlanStep[] {
  const before = consumerBefore(view, stream, consumer.name);
  const laggedEarlier = new Set(before === undefined ? [] : laggards(before).map(({ peer }) => peer));
  const behind = laggards(consumer).flatMap(({ name, peer }) =>
    name !== null && laggedEarlier.has(peer) && view.servers.get(name)?.kind === "alive" ? [name] : [],
  );
  if (behind.length === 0) return [];
  const { now, thresholds } = view.request;
  const id = `${stream.key} > ${consumer.name}`;
  const target = { account: stream.account, stream: stream.name, consumer: consumer.name };
  const since = stream.remembered?.consumers.find(({ name }) => name === consumer.name)?.behindSince ?? now;
  const until = Date.parse(since) + thresholds.stuckMs;
  const why = `consumer ${id} has been lagging on ${nameList(behind)} since ${since}`;
  if (until <= Date.parse(now)) {
    const hint =
      `Restart ${nameList(behind)}. If the lag persists, set the consumer's num_replicas to 1, then back to its ` +
      "original value.";
    return [askOperatorStep(`behind:${id}`, why, hint, { target })];
  }
  const verify = verifications.replicasCurrent;
  return [waitStep({ id: `catch-up:${id}`, target, why, verify, until: new Date(until).toISOString() })];
}

/** Whether the earlier probe shows no leader either: after a change a consumer takes some seconds to elect one. */
function leaderlessBefore(view: View, stream: StreamHealth, name: string): boolean {
  const consumer = consumerBefore(view, stream, name);
  return consumer !== undefined && isKnown(consumer.leader) && consumer.leader === null;
}

function consumerBefore(view: View, stream: StreamHealth, name: string): ObservedConsumer | undefined {
  const before = streamIn(view.request.clusterState.earlier, stream.account, stream.name);
  return before === undefined ? undefined : knownOr(before.consumers, []).find((consumer) => consumer.name === name);
}

/**
 * Consumers that are listed but not found in both probes. A server that rejoins with an empty disk can fail to create
 * the consumers of a stream that was once restored. Streams with a step in `planned` are checked after that step.
 */
export function planConsumersNotFound(view: View, planned: readonly PlanStep[]): readonly PlanStep[] {
  return view.streams.flatMap((stream) => {
    const { account, name, key, seen, leader, remembered } = stream;
    const consumers = seen === null || leader === null ? [] : knownOr(seen.consumers, []);
    const notFound = consumers.filter((one) => one.isNotFound && consumerBefore(view, stream, one.name)?.isNotFound);
    if (notFound.length === 0 || hasStepFor(planned, account, name)) return [];
    return notFound.map(({ name: consumer }) => {
      const floor = remembered?.consumers.find((one) => one.name === consumer)?.ackFloor;
      return askOperatorStep(
        ["consumer", `${key} > ${consumer}`],
        `consumer ${key} > ${consumer} is listed, but no server has it, so it is not delivering messages`,
        `Delete the consumer and recreate it${floor ? ` with opt_start_seq ${floor + 1}` : ""}.`,
        { target: { account, stream: name, consumer } },
      );
    });
  });
}

/** Consumers that a restored stream had, and still lacks. The stream is not whole without them. */
export function planPendingConsumers(view: View): readonly PlanStep[] {
  return [...view.memory.values()].flatMap(({ account, name: stream, owedConsumers = [] }) => {
    const key = streamKey(account, stream);
    const health = view.streamsByKey.get(key);
    const existing = health?.seen?.consumers;
    if (health?.leader == null || existing === undefined || !isKnown(existing)) return [];
    return owedConsumers
      .filter(({ name }) => !existing.some((consumer) => consumer.name === name))
      .map(({ name, ackFloor }) =>
        askOperatorStep(
          ["consumer", `${key} > ${name}`],
          `consumer ${key} > ${name} (ack floor: ${ackFloor ?? "unknown"}) is missing from the restored stream`,
          `Recreate the consumer${ackFloor ? ` with opt_start_seq ${ackFloor + 1}` : ""}. ` +
            `If it is no longer needed, pass ${shellCommand`--accept ${key}`}.`,
          { target: { account, stream, consumer: name } },
        ),
      );
  });
}
