import { RelightError } from "../../errors.ts";
import { shellCommand } from "../../shell-command.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { Blocker } from "../plan/cluster-plan.ts";
import { condition, makeStep, oneMetaLeader, verifications } from "../plan/make-step.ts";
import type { PlanRequest } from "../plan/plan-request.ts";
import { consumerRisk, replicaRisk } from "../plan/simple-steps.ts";
import { type View, viewOf } from "../plan/view.ts";
import { isKnown } from "../state/known.ts";
import { clusterRules } from "../state/version-hazards.ts";
import {
  type Block,
  type ChangePlan,
  memberOf,
  type PlanVerb,
  placesOf,
  possibleServers,
  requireCandidate,
  type StreamChange,
} from "./group-facts.ts";
import { planPeerRemove } from "./plan-peer-remove.ts";
import { planStepDown } from "./plan-step-down.ts";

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
  const block: Block = (code, text, hint) => blockers.push({ code, text, cure: hint });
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
function findStream(view: View, name: string): StreamHealth {
  const { later } = view.request.clusterState;
  const own = isKnown(later.sight.account) ? later.sight.account : null;
  const named = view.streams.filter((stream) => stream.name === name && stream.seen !== null);
  const found =
    named.find(({ account }) => account === own) ?? named.find(({ seen }) => seen?.answer.kind !== "not-asked");
  if (found) return found;
  throw new RelightError("STREAM_NOT_FOUND", `the account has no stream "${name}"`);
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
    const hint =
      "Give a credential of the system account: --system-context, --system-creds, --system-nkey or --system-user.";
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
  const [odd, ...more] = replicas.filter((one) => {
    const { state, lost } = one;
    const { messages, firstSeq, lastSeq, bytes } = led.state;
    const same =
      state.messages === messages && state.firstSeq === firstSeq && state.lastSeq === lastSeq && state.bytes === bytes;
    return one !== led && (!same || lost > 0);
  });
  if (odd === undefined || more.length > 0 || led.lost > 0) return null;
  return odd.state.lastSeq <= led.state.lastSeq && odd.state.messages <= led.state.messages ? odd.server : null;
}
