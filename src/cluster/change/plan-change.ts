import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { streamMeant } from "../../text/bucket-names.ts";
import { didYouMean } from "../../text/nearest-name.ts";
import { nameList } from "../../text/text.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { Blocker } from "../plan/cluster-plan.ts";
import { condition, makeStep, oneMetaLeader, verifications } from "../plan/make-step.ts";
import { consumersAtRisk, consumersOn, findMoveBlocker } from "../plan/plan-consumers.ts";
import type { PlanRequest } from "../plan/plan-request.ts";
import { replicaRisk } from "../plan/simple-steps.ts";
import { serversOfKind, type View, viewOf } from "../plan/view.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { quorumOf } from "../state/quorum.ts";
import { clusterRules } from "../state/version-hazards.ts";
import {
  type Block,
  type ChangePlan,
  keepingUp,
  memberOf,
  type PlanVerb,
  placesOf,
  possibleServers,
  requireCandidate,
  type StreamChange,
} from "./group-facts.ts";

/** Makes another replica lead, which must have everything that the leader has. */
const planStepDown: PlanVerb<"step-down"> = (view, stream, change, block) => {
  const { key, group, leader, account, name } = stream;
  const ready = keepingUp(view, stream).filter((one) => one !== leader);
  if ((group?.length ?? 0) <= 1) {
    block(
      "last-copy",
      "cannot elect a new leader for a single-replica stream",
      "To move the stream to another server, run: " +
        `${leader ? shellCommand`relight stream cluster move ${name} --from ${leader}` : shellCommand`relight stream cluster move ${name} --from <server>`}`,
    );
  } else if (ready.length === 0) {
    block(
      "nobody-current",
      "no other replica is up to date with the leader",
      "Wait for a replica to catch up. To check, run: relight cluster status",
    );
  }
  let preferred: string | null = null;
  if (change.preferred !== null) {
    preferred = memberOf(view, stream, change.preferred).server;
    if (!view.rules.preferredLeader) {
      const hint = `Omit ${Flag.preferred} and repeat the command until the desired server is elected.`;
      block("version", "choosing the new leader requires nats-server 2.11 or later", hint);
    } else if (preferred === leader) {
      block("leads-already", `${preferred} is already the leader`, "No action is needed.");
    } else if (!ready.includes(preferred)) {
      block(
        "nobody-current",
        `${preferred} is not up to date with the leader`,
        ready.length > 0 ? `Choose an up-to-date replica: ${ready.join(", ")}.` : "Wait for the replica to catch up.",
      );
    }
  }
  return makeStep({
    kind: "step-down",
    id: key,
    target: { account, stream: name },
    why: `${preferred ?? "another replica"} will become the leader of ${key} (current leader: ${leader ?? "none"})`,
    risk: "the stream will have no leader for a few seconds",
    verify: verifications.leaderStable,
    undo:
      leader !== null && view.rules.preferredLeader
        ? shellCommand`relight stream cluster step-down ${name} --preferred ${leader}`
        : "run step-down again",
    evidence: [placesOf(stream)],
    arguments: { preferred },
  });
};

/**
 * Removes a server from a stream's group, so that another one gets a replica. This must lose neither data nor the
 * quorum.
 */
const planPeerRemove: PlanVerb<"peer-remove"> = (view, stream, change, block) => {
  const { key, group, leader, account, name } = stream;
  const { server, peer } = memberOf(view, stream, change.server);
  const others = keepingUp(view, stream).filter((one) => one !== server);
  const size = group?.length ?? 0;
  if (size <= 1) {
    const move = shellCommand`relight stream cluster move ${name} --from ${server}`;
    const hint = `To move the replica with its data, run: ${move}`;
    block("last-copy", `${server} has the only replica, so removing it would leave the stream empty`, hint);
  } else if (others.length < quorumOf(size)) {
    const text = `quorum requires ${quorumOf(size)} other up-to-date replicas, but found ${others.length}`;
    block(
      "below-quorum",
      text,
      "Recover the other replicas first. Otherwise, the new replicas could elect a leader that has no data.",
    );
  }
  if (size > 1) {
    requireCandidate(view, stream, block, describeRemovalHazard(view, stream));
    checkConsumerPositions(view, stream, server, block);
  }
  return makeStep({
    kind: "peer-remove",
    id: `${key} ${server}`,
    target: { server, peer, account, stream: name },
    why:
      `the replica of ${key} on ${server} will be replaced ` +
      `(possible destinations: ${possibleServers(view, stream)})`,
    risk:
      `the replica on ${server} will be deleted` +
      (server === leader ? ". The stream will have no leader for a few seconds" : "") +
      (view.rules.resetsSmallerConsumers ? ". Consumers with fewer replicas than the stream may be reset" : ""),
    precondition: [
      oneMetaLeader,
      condition("streams-at-quorum", "enough other replicas are up to date with the leader"),
      condition("candidates", "a running server can take the replica"),
      condition("no-change-in-flight", "the stream is not being moved"),
    ],
    verify: verifications.replicasCurrent,
    evidence: [
      placesOf(stream),
      ...consumersOn(view, stream, server).map(
        ({ name: one, ackFloor }) => `consumer ${one} exists only on ${server} (ack floor: ${ackFloor ?? "?"})`,
      ),
    ],
    arguments: { lastSeq: stream.state?.lastSeq ?? null },
  });
};

/**
 * Plans a change of one stream's group, and collects the reasons against it. `version`: of the connected server, used
 * if the servers could not be asked. Pure. Throws STREAM_NOT_FOUND, and USAGE for a server without a replica of the
 * stream.
 */
export function planChange(request: PlanRequest, change: StreamChange, version?: string): ChangePlan {
  const seen = viewOf(request);
  const told = seen.rules.versions.length > 0 || version === undefined;
  const view: View = told ? seen : { ...seen, rules: clusterRules([version]) };
  const stream = findStream(view, change.stream);
  const blockers: Blocker[] = [];
  const block: Block = (code, text, hint) => blockers.push({ code, text, hint });
  checkAnyChange(view, stream, change, block);
  const step = verbs[change.verb](view, stream, change as never, block);
  return { step, blockers };
}

/** Moves a replica with its data to another server. Its present server must answer. */
const planMove: PlanVerb<"move"> = (view, stream, change, block) => {
  const { key, group, account, name, alive, wanted } = stream;
  const { server, peer } = memberOf(view, stream, change.server);
  if (!alive.includes(server) && isKnown(view.request.clusterState.later.sight.system)) {
    const hint =
      "Data cannot be moved off an offline server. To replace the replica, run: " +
      `${shellCommand`relight stream cluster peer-remove ${name} ${server}`}`;
    block(
      "silent",
      `${server} is not responding`,
      (group?.length ?? 0) > 1 ? hint : "Restart the server with its existing data.",
    );
  }
  requireCandidate(view, stream, block);
  const blocker = findMoveBlocker(view, stream);
  if (blocker) block(blocker.code, blocker.text, blocker.hint);
  return makeStep({
    kind: "move",
    id: `${key} off ${server}`,
    target: { server, peer, account, stream: name },
    why: `${key} and its data will be moved off ${server} (possible destinations: ${possibleServers(view, stream)})`,
    risk: `the move adds load, and the stream will have no leader for a few seconds${replicaRisk(wanted)}`,
    precondition: [
      oneMetaLeader,
      condition("server-answers", `${server} is responding`),
      condition("no-change-in-flight", "the stream is not being moved"),
      condition("candidates", "a running server can take the replica"),
    ],
    verify: {
      ...verifications.replicasCurrent,
      text: `${server} no longer has a replica of the stream; ${verifications.replicasCurrent.text}`,
    },
    undo: "cancel the move before it finishes",
    evidence: [placesOf(stream)],
    arguments: { lastSeq: stream.state?.lastSeq ?? null },
  });
};

const verbs: { readonly [Verb in StreamChange["verb"]]: PlanVerb<Verb> } = {
  "peer-remove": planPeerRemove,
  "step-down": planStepDown,
  move: planMove,
};

/** Finds the stream in the account of the credential. Other accounts may have one of the same name. */
function findStream(view: View, typed: string): StreamHealth {
  const known = view.streams.map((one) => ({ stream: one.name }));
  const name = streamMeant(typed, known);
  const { later } = view.request.clusterState;
  const own = isKnown(later.sight.account) ? later.sight.account : null;
  const named = view.streams.filter((stream) => stream.name === name && stream.seen !== null);
  const found =
    named.find(({ account }) => account === own) ?? named.find(({ seen }) => seen?.answer.kind !== "not-asked");
  if (found) return found;
  const meant = didYouMean(name, known);
  throw new RelightError("STREAM_NOT_FOUND", `stream "${name}" not found in this account${meant}`);
}

/** A consumer that loses its position restarts by its deliver policy, and this command restores none. */
function checkConsumerPositions(view: View, stream: StreamHealth, server: string, block: Block): void {
  const observed = stream.seen === null ? [] : knownOr(stream.seen.consumers, []);
  const isEphemeral = (consumer: string): boolean =>
    observed.some(({ name, durable }) => name === consumer && durable === false);
  const names = consumersAtRisk(view, stream, server).filter((name) => !isEphemeral(name));
  const [first] = names;
  if (first === undefined) return;
  const scaleUp = shellCommand`nats consumer edit ${stream.name} ${first} --replicas ${stream.wanted ?? 1}`;
  block(
    "consumer-position",
    `these consumers have fewer replicas than the stream, and could lose their positions: ${nameList(names)}`,
    stream.alive.includes(server)
      ? `Give each of them the stream's replicas first: ${scaleUp}`
      : "To replace the server and restore the positions from a backup, run: relight cluster plan",
  );
}

/** Reasons against any change of this group. */
function checkAnyChange(view: View, stream: StreamHealth, change: StreamChange, block: Block): void {
  const { key, leader, moving, divergence, seen } = stream;
  for (const text of view.hold) {
    block(
      "two-leaders",
      text,
      "Check the network, or wait and retry. A partitioned leader can take up to 24 s to step down.",
    );
  }
  if (leader === null) {
    block(
      "no-leader",
      `${key} has no stable leader`,
      "Run `relight cluster status` and `relight cluster plan` for details.",
    );
  }
  if (change.verb === "step-down") return;
  if (!isKnown(view.request.clusterState.later.sight.system)) {
    const hint =
      `Pass system account credentials with ${Flag.systemContext}, ${Flag.systemCreds}, ${Flag.systemNkey} or ` +
      `${Flag.systemUser}.`;
    block("no-sight", "cannot find a server for the replica without system account access", hint);
  } else if (view.meta.kind !== "led" && view.hold.length === 0) {
    block(
      "meta-leader",
      view.meta.why || "the meta group has no leader",
      "Recover the meta group first: relight cluster plan",
    );
  }
  if (moving) {
    const what = seen?.desired?.description ? `: ${seen.desired.description}` : "";
    block(
      "moving",
      `another change to ${key} is in progress${what}`,
      "Wait until the stream has all its replicas. To check, run: relight cluster status",
    );
  }
  // A replica that lacks what all others have may be replaced although the replicas differ. That repairs it.
  const replaced = change.verb === "peer-remove" ? memberOf(view, stream, change.server).server : null;
  if (divergence.length > 0 && (replaced === null || lackingReplica(stream) !== replaced)) {
    block(
      "diverged",
      `the replicas have diverged: ${divergence.join("; ")}`,
      `Identify an intact replica first: ${shellCommand`relight cluster verify --deep --stream ${key}`}`,
    );
  }
}

/**
 * The only replica that has less than its leader, while all others equal the leader. Replacing it loses nothing. null:
 * several replicas differ, or this one has something that the leader lacks.
 */
function lackingReplica({ replicas, leader }: StreamHealth): string | null {
  const led = replicas.find(({ server }) => server === leader);
  if (led === undefined) return null;
  const [odd, ...more] = replicas.filter(({ state, lost }) => {
    const { messages, firstSeq, lastSeq, bytes } = led.state;
    const same =
      state.messages === messages && state.firstSeq === firstSeq && state.lastSeq === lastSeq && state.bytes === bytes;
    return !same || lost > 0;
  });
  if (odd === undefined || more.length > 0 || led.lost > 0) return null;
  return odd.state.lastSeq <= led.state.lastSeq && odd.state.messages <= led.state.messages ? odd.server : null;
}

/** What the server would do if a peer were removed although nothing can replace it. Empty if it would just refuse. */
function describeRemovalHazard(view: View, { group }: StreamHealth): string {
  const offline = serversOfKind(view, "silent", "gone")
    .map(({ name }) => name)
    .filter((name) => !group?.includes(name));
  if (view.rules.mayPickOfflinePeer && offline.length > 0) {
    return `. This nats-server version would choose an offline server (${nameList(offline)})`;
  }
  return view.rules.streamPeerRemoveDropsAnyway
    ? ". This nats-server version would return an error but still remove the peer"
    : "";
}
