import { isReplicaCaughtUp } from "../../jetstream/replica-lag.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { candidates } from "../plan/candidates.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { isStreamRecreated } from "../plan/merged-in-place.ts";
import type { View } from "../plan/view.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { evaluateRemoval, lessThanBefore } from "./evaluate-removal.ts";

/** The progress of a step that was begun. Pure. */
export interface Judgement {
  /** The missing effects, for a person. Empty if this probe shows that the step is done. */
  readonly lacks: readonly string[];
  /** How many probes in a row must show that the step is done. */
  readonly probes: number;
  /** Data is being copied to a replica, which may take hours. */
  readonly copying: boolean;
}

/**
 * Compares the present state with the step's intended effect. `before` is the view that the step was planned from,
 * `now` is the newest. Steps that verify themselves, such as backups, have no missing effects.
 */
export function evaluateStep(step: PlanStep, before: View, now: View): Judgement {
  const lacking = (lacks: readonly string[], probes = 1): Judgement => {
    return { lacks, probes, copying: lacks.length > 0 && isCopying(step, now) };
  };
  switch (step.verify.done) {
    case "member-gone-and-healed":
      return lacking(evaluateRemoval(step, before, now), 3);
    case "leader-stable":
      return step.target.consumer === null
        ? lacking(ofStream(step, now, leaderLacks), 3)
        : lacking(consumerLacks(step, now), 3);
    case "replicas-current":
      return lacking(
        ofStream(step, now, (stream) => replicaLacks(step, before, now, stream)),
        3,
      );
    case "survivor-leads":
      return lacking(ofStream(step, now, (stream) => survivorLacks(step, before, stream)));
    case "peer-dropped":
      return lacking(
        ofStream(step, now, (stream) => droppedLacks(step, stream)),
        3,
      );
    case "server-empty":
      return lacking(serverLacks(step, now), 3);
    case "one-meta-leader":
      return lacking(now.meta.kind === "led" ? [] : [now.meta.why || "the meta group has no leader"]);
    case "stream-gone":
      return lacking(goneLacks(step, before, now));
    case "content-equal":
      return lacking(ofStream(step, now, leaderLacks));
    case "backup-proven":
    case "member-current":
    case "offline-flagged":
    case "person":
      return lacking([]);
  }
}

/**
 * Whether a replica is catching up or a group is changing, for the step's stream. For a server's step, all streams
 * count.
 */
function isCopying({ target }: PlanStep, { streams }: View): boolean {
  return streams.some(({ account, name, moving, peers }) => {
    if (target.stream !== null && (account !== target.account || name !== target.stream)) return false;
    return (
      moving || peers.some(({ standing }) => isKnown(standing) && !standing.offline && !isReplicaCaughtUp(standing))
    );
  });
}

const keyOf = ({ target }: PlanStep): string => `${target.account}/${target.stream}`;

/** Only streams that their account lists. Those that only the ledger remembers do not exist. */
function find(step: PlanStep, { streams }: View): StreamHealth | undefined {
  return streams.find(({ key, seen }) => key === keyOf(step) && seen !== null);
}

/** Only a complete list proves that the stream is gone. */
function goneLacks(step: PlanStep, before: View, now: View): readonly string[] {
  const account = now.request.clusterState.later.accounts.find(({ name }) => name === step.target.account);
  if (account === undefined || !isKnown(account.inventory))
    return [`cannot list the streams of account ${step.target.account}`];
  const was = find(step, before)?.seen?.created;
  const is = find(step, now);
  // A controller has created it again. The restore merges with that one.
  const isOther = is !== undefined && is.leader !== null && is.seen?.created !== was && isStreamRecreated(is);
  return is === undefined || isOther ? [] : [`${keyOf(step)} still exists`];
}

function ofStream(step: PlanStep, now: View, judge: (stream: StreamHealth) => readonly string[]): readonly string[] {
  const stream = find(step, now);
  return stream === undefined ? [`${keyOf(step)} is not responding`] : judge(stream);
}

function leaderLacks({ key, leader, alive, dead, peers }: StreamHealth): readonly string[] {
  if (leader === null) return [`${key} has no leader`];
  const behind = peers.filter(({ name, standing }) => {
    return (
      alive.includes(name ?? "") && !dead.includes(name ?? "") && isKnown(standing) && !isReplicaCaughtUp(standing)
    );
  });
  return behind.map(
    ({ name, standing }) =>
      `the replica of ${key} on ${name} is lagging (lag: ${isKnown(standing) ? standing.lag : "?"})`,
  );
}

function consumerLacks({ target }: PlanStep, now: View): readonly string[] {
  const stream = now.streams.find(({ account, name }) => account === target.account && name === target.stream);
  const consumers = stream?.seen ? knownOr(stream.seen.consumers, []) : [];
  const consumer = consumers.find(({ name }) => name === target.consumer);
  return consumer && knownOr(consumer.leader, null) !== null ? [] : [`consumer ${target.consumer} has no leader`];
}

function replicaLacks(step: PlanStep, before: View, now: View, stream: StreamHealth): readonly string[] {
  const { key, group, moving, seen } = stream;
  const lacks = [...leaderLacks(stream)];
  const wanted = step.arguments.replicas ?? stream.settings?.replicas ?? stream.wanted ?? 1;
  const size = group?.length ?? 0;
  if (moving) lacks.push(`${key} is being moved${seen?.desired ? `: ${seen.desired.description}` : ""}`);
  // If no server has room for another replica, the next plan says so.
  const room = candidates(now, stream, group ?? []).names.length;
  if (size < wanted && (step.arguments.replicas !== null || room > 0))
    lacks.push(`${key} has ${size} of ${wanted} peers`);
  if (step.kind === "move" && step.target.server !== null && group?.includes(step.target.server)) {
    lacks.push(`${key} is still on ${step.target.server}`);
  }
  if (step.kind === "peer-remove" && step.target.server !== null && group?.includes(step.target.server)) {
    lacks.push(`${step.target.server} is still a peer of ${key}`);
  }
  return [...lacks, ...lessThanBefore(stream, before)];
}

function droppedLacks({ target, arguments: { lastSeq } }: PlanStep, stream: StreamHealth): readonly string[] {
  const { key, group, alive, quorum, leader, state } = stream;
  if (target.server !== null && group?.includes(target.server)) return [`${target.server} is still a peer of ${key}`];
  // Too few of the other peers may be alive to elect a leader. A later step scales the stream down.
  if (leader === null) return alive.length < quorum ? [] : [`${key} has no leader`];
  const less = state === null || state.lastSeq < (lastSeq ?? 0);
  return less ? [`the last sequence of ${key} dropped from ${lastSeq} to ${state?.lastSeq ?? "?"}`] : [];
}

function survivorLacks(step: PlanStep, before: View, stream: StreamHealth): readonly string[] {
  const { key, leader, alive, state } = stream;
  if (leader === null || !alive.includes(leader)) return [`${key} has no reachable leader`];
  const wanted = step.arguments.lastSeq;
  if (state === null) return [`${key} did not report its state`];
  if (wanted !== null && state.lastSeq < wanted)
    return [`the last sequence of ${key} dropped from ${wanted} to ${state.lastSeq}`];
  const was = before.streams.find((one) => one.key === key)?.replicas[0]?.state;
  // Compare counts only if the first sequence is the same. Otherwise limits may have removed messages meanwhile.
  if (was && was.firstSeq === state.firstSeq && state.messages < was.messages) {
    return [`the message count of ${key} dropped from ${was.messages} to ${state.messages}`];
  }
  if (
    stream.settings !== null &&
    step.arguments.replicas !== null &&
    stream.settings.replicas > step.arguments.replicas
  ) {
    return [`${key} has not been scaled down yet`];
  }
  return [];
}

function serverLacks({ target }: PlanStep, now: View): readonly string[] {
  const { server } = target;
  const on = now.streams.filter(({ group, replicas }) => {
    return group?.includes(server ?? "") || replicas.some((replica) => replica.server === server);
  });
  const lacks = on.map(({ key }) => `${key} is still on ${server}`);
  return [
    ...lacks,
    ...now.streams.flatMap((stream) => (stream.moving ? [`${stream.key} is being moved`] : leaderLacks(stream))),
  ];
}
