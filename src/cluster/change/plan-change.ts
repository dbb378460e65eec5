import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { streamMeant } from "../../text/bucket-names.ts";
import { didYouMean } from "../../text/nearest-name.ts";
import { nameList } from "../../text/text.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { Blocker } from "../plan/cluster-plan.ts";
import { condition, makeStep, oneMetaLeader, verifications } from "../plan/make-step.ts";
import { consumersOn } from "../plan/plan-consumers.ts";
import type { PlanRequest } from "../plan/plan-request.ts";
import { consumerRisk, replicaRisk } from "../plan/simple-steps.ts";
import { serversOfKind, type View, viewOf } from "../plan/view.ts";
import { isKnown } from "../state/known.ts";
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
      "the stream has only one replica, so no other can lead",
      `To move it to another server: ${leader ? shellCommand`relight stream cluster move ${name} --from ${leader}` : shellCommand`relight stream cluster move ${name} --from <server>`}`,
    );
  } else if (ready.length === 0) {
    block(
      "nobody-current",
      "no other replica has everything that the leader has",
      "Wait until one has caught up: relight cluster status.",
    );
  }
  let preferred: string | null = null;
  if (change.preferred !== null) {
    preferred = memberOf(view, stream, change.preferred).server;
    if (!view.rules.preferredLeader) {
      const hint = `Leave ${Flag.preferred} out, and repeat until the wanted server leads.`;
      block("version", "servers before 2.11 do not let you choose the next leader", hint);
    } else if (preferred === leader) {
      block("leads-already", `${preferred} already leads`, "There is nothing to do.");
    } else if (!ready.includes(preferred)) {
      block(
        "nobody-current",
        `${preferred} does not have everything that the leader has`,
        `Choose one of ${nameList(ready) || "those that do"}.`,
      );
    }
  }
  return makeStep({
    kind: "step-down",
    id: key,
    target: { account, stream: name },
    why: `${preferred ?? "another replica"} will lead ${key} instead of ${leader ?? "nobody"}`,
    risk: "some seconds without a leader",
    verify: verifications.leaderStable,
    undo:
      leader !== null && view.rules.preferredLeader
        ? shellCommand`relight stream cluster step-down ${name} --preferred ${leader}`
        : "repeat it",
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
    const hint = `Move it with its data: ${shellCommand`relight stream cluster move ${name} --from ${server}`}`;
    block("last-copy", `${server} has the only replica: the cluster would create an empty one elsewhere`, hint);
  } else if (others.length < quorumOf(size)) {
    const text = `${others.length === 0 ? "none" : others.length} of the other replicas ${others.length === 1 ? "has" : "have"} everything that the leader has, but ${quorumOf(size)} are needed for a quorum`;
    block("below-quorum", text, "Bring the others back first. New, empty replicas could outvote the one that is left.");
  }
  const silent = serversOfKind(view, "silent", "gone").filter((one) => !(group ?? []).includes(one.name));
  const drops =
    view.rules.mayPickOfflinePeer && silent.length > 0
      ? `; this server version would choose one that does not answer (${nameList(silent.map((one) => one.name))})`
      : view.rules.streamPeerRemoveDropsAnyway
        ? "; this server version then answers with an error, but still drops the peer"
        : "";
  if (size > 1) requireCandidate(view, stream, block, drops);
  return makeStep({
    kind: "peer-remove",
    id: `${key} ${server}`,
    target: { server, peer, account, stream: name },
    why: `${server} leaves ${key}; ${possibleServers(view, stream)} takes its place`,
    risk:
      `the replica on ${server} is deleted` +
      (server === leader ? "; some seconds without a leader" : "") +
      (view.rules.resetsSmallerConsumers ? "; consumers with fewer replicas than the stream may be reset" : ""),
    precondition: [
      oneMetaLeader,
      condition("streams-at-quorum", "enough other replicas have everything that the leader has"),
      condition("candidates", "a living server can take the replica"),
      condition("no-change-in-flight", "it is not moving"),
    ],
    verify: verifications.replicasCurrent,
    evidence: [
      placesOf(stream),
      ...consumersOn(view, stream, server).map(
        ({ name: one, ackFloor }) => `consumer ${one} is on ${server} only, acknowledged up to ${ackFloor ?? "?"}`,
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
    const hint = `A silent server cannot hand over its data. To replace the replica: ${shellCommand`relight stream cluster peer-remove ${name} ${server}`}`;
    block("silent", `${server} does not answer`, (group?.length ?? 0) > 1 ? hint : "Bring it back with its disk.");
  }
  requireCandidate(view, stream, block);
  return makeStep({
    kind: "move",
    id: `${key} off ${server}`,
    target: { server, peer, account, stream: name },
    why: `${key} moves off ${server} with its data; ${possibleServers(view, stream)} takes it`,
    risk: `load, and some seconds without a leader${replicaRisk(wanted)}${consumerRisk(view, wanted)}`,
    precondition: [
      oneMetaLeader,
      condition("server-answers", `${server} answers`),
      condition("no-change-in-flight", "it is not moving"),
      condition("candidates", "a living server can take it"),
    ],
    verify: {
      ...verifications.replicasCurrent,
      text: `${server} has no replica of it any more; ${verifications.replicasCurrent.text}`,
    },
    undo: "cancel the move while it runs",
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
  throw new RelightError("STREAM_NOT_FOUND", `the account has no stream "${name}"${meant}`);
}

/** Reasons against any change of this group. */
function checkAnyChange(view: View, stream: StreamHealth, change: StreamChange, block: Block): void {
  const { key, leader, moving, divergence, seen } = stream;
  for (const text of view.hold) {
    block("two-leaders", text, "Repair the network, or wait: a leader that was cut off claims to lead for up to 24 s.");
  }
  if (leader === null) {
    block(
      "no-leader",
      `${key} did not have the same leader in two probes`,
      "See why: relight cluster status; relight cluster plan.",
    );
  }
  if (change.verb === "step-down") return;
  if (!isKnown(view.request.clusterState.later.sight.system)) {
    const hint = `Give a credential of the system account: ${Flag.systemContext}, ${Flag.systemCreds}, ${Flag.systemNkey} or ${Flag.systemUser}.`;
    block("no-sight", "without the servers' own answers nobody knows which server can take the replica", hint);
  } else if (view.meta.kind !== "led" && view.hold.length === 0) {
    block(
      "meta-leader",
      view.meta.why || "no server leads the meta group",
      "Bring its members back: relight cluster plan.",
    );
  }
  if (moving) {
    const what = seen?.desired?.description ? `: ${seen.desired.description}` : "";
    block(
      "moving",
      `another change of ${key} is under way${what}`,
      "Wait until it has all its replicas: relight cluster status.",
    );
  }
  // A replica that lacks what all others have may be replaced although the replicas differ. That repairs it.
  const replaced = change.verb === "peer-remove" ? memberOf(view, stream, change.server).server : null;
  if (divergence.length > 0 && (replaced === null || lackingReplica(stream) !== replaced)) {
    block(
      "diverged",
      `its replicas differ: ${divergence.join("; ")}`,
      `Find the good one first: ${shellCommand`relight cluster verify --deep --stream ${key}`}`,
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
