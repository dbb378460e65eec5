import { isReplicaCaughtUp } from "../../jetstream/replica-lag.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { candidates } from "../plan/candidates.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { isStreamRecreated } from "../plan/merged-in-place.ts";
import type { View } from "../plan/view.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { checkLastSequence, evaluateRemoval } from "./evaluate-removal.ts";

/** The progress of a step that was begun. Pure. */
export interface Judgement {
  /** The missing effects, as text. Empty if this probe shows that the step is done. */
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
  const lacks = findProblems(step, before, now);
  const probes = flappingEffects.has(step.verify.done) ? 3 : 1;
  return { lacks, probes, copying: lacks.length > 0 && isCopying(step, now) };
}

/** Effects that can come and go during elections, so one good probe does not prove them. */
const flappingEffects: ReadonlySet<PlanStep["verify"]["done"]> = new Set([
  "member-gone-and-healed",
  "leader-stable",
  "replicas-current",
  "peer-dropped",
  "server-empty",
]);

/** Like every check below, returns one line for each unmet postcondition. */
function findProblems(step: PlanStep, before: View, now: View): readonly string[] {
  switch (step.verify.done) {
    case "member-gone-and-healed":
      return evaluateRemoval(step, before, now);
    case "leader-stable":
      return step.target.consumer === null ? checkStream(step, now, checkLeaderAndLag) : checkConsumerLeader(step, now);
    case "replicas-current":
      return checkStream(step, now, (stream) => checkReplicas(step, before, now, stream));
    case "survivor-leads":
      return checkStream(step, now, (stream) => checkSurvivor(step, before, stream));
    case "peer-dropped":
      return checkStream(step, now, (stream) => checkPeerDropped(step, stream));
    case "server-empty":
      return checkServerEmpty(step, now);
    case "one-meta-leader":
      return now.meta.kind === "led" ? [] : [now.meta.why || "the meta group has no leader"];
    case "stream-gone":
      return checkStreamGone(step, before, now);
    case "content-equal":
      return checkStream(step, now, checkLeaderAndLag);
    case "backup-proven":
    case "member-current":
    case "offline-flagged":
    case "person":
      // A backup verifies itself. The others belong to waits and manual steps, which are never executed.
      return [];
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
function findListedStream(step: PlanStep, { streams }: View): StreamHealth | undefined {
  return streams.find(({ key, seen }) => key === keyOf(step) && seen !== null);
}

/** Only a complete list proves that the stream is gone. */
function checkStreamGone(step: PlanStep, before: View, now: View): readonly string[] {
  const account = now.request.clusterState.later.accounts.find(({ name }) => name === step.target.account);
  if (account === undefined || !isKnown(account.inventory))
    return [`cannot list the streams of account ${step.target.account}`];
  const stream = findListedStream(step, now);
  if (stream === undefined) return [];
  // A controller may have recreated the stream right after the deletion. The restore merges with the new one.
  const hasNewCreationTime = stream.seen?.created !== findListedStream(step, before)?.seen?.created;
  const wasRecreated = stream.leader !== null && hasNewCreationTime && isStreamRecreated(stream);
  return wasRecreated ? [] : [`${keyOf(step)} still exists`];
}

function checkStream(step: PlanStep, now: View, check: (stream: StreamHealth) => readonly string[]): readonly string[] {
  const stream = findListedStream(step, now);
  return stream === undefined ? [`${keyOf(step)} is not responding`] : check(stream);
}

function checkLeaderAndLag({ key, leader, alive, dead, peers }: StreamHealth): readonly string[] {
  if (leader === null) return [`${key} has no leader`];
  const laggingPeers = peers.filter(({ name, standing }) => {
    return (
      alive.includes(name ?? "") && !dead.includes(name ?? "") && isKnown(standing) && !isReplicaCaughtUp(standing)
    );
  });
  return laggingPeers.map(
    ({ name, standing }) =>
      `the replica of ${key} on ${name} is lagging (lag: ${isKnown(standing) ? standing.lag : "?"})`,
  );
}

function checkConsumerLeader({ target }: PlanStep, now: View): readonly string[] {
  const stream = now.streams.find(({ account, name }) => account === target.account && name === target.stream);
  const consumers = stream?.seen ? knownOr(stream.seen.consumers, []) : [];
  const consumer = consumers.find(({ name }) => name === target.consumer);
  return consumer && knownOr(consumer.leader, null) !== null ? [] : [`consumer ${target.consumer} has no leader`];
}

function checkReplicas(step: PlanStep, before: View, now: View, stream: StreamHealth): readonly string[] {
  const { key, group, moving, seen } = stream;
  const problems = [...checkLeaderAndLag(stream)];
  const wanted = step.arguments.replicas ?? stream.settings?.replicas ?? stream.wanted ?? 1;
  const size = group?.length ?? 0;
  if (moving) problems.push(`${key} is being moved${seen?.desired ? `: ${seen.desired.description}` : ""}`);
  // If no server has room for another replica, the next plan says so.
  const spareServers = candidates(now, stream, group ?? []).names.length;
  const setsReplicaCount = step.arguments.replicas !== null;
  if (size < wanted && (setsReplicaCount || spareServers > 0)) problems.push(`${key} has ${size} of ${wanted} peers`);
  if (step.kind === "move" && step.target.server !== null && group?.includes(step.target.server)) {
    problems.push(`${key} is still on ${step.target.server}`);
  }
  if (step.kind === "peer-remove" && step.target.server !== null && group?.includes(step.target.server)) {
    problems.push(`${step.target.server} is still a peer of ${key}`);
  }
  return [...problems, ...checkLastSequence(stream, before)];
}

function checkPeerDropped({ target, arguments: { lastSeq } }: PlanStep, stream: StreamHealth): readonly string[] {
  const { key, group, alive, quorum, leader, state } = stream;
  if (target.server !== null && group?.includes(target.server)) return [`${target.server} is still a peer of ${key}`];
  // Too few of the other peers may be alive to elect a leader. A later step scales the stream down.
  if (leader === null) return alive.length < quorum ? [] : [`${key} has no leader`];
  const hasLostMessages = state === null || state.lastSeq < (lastSeq ?? 0);
  return hasLostMessages ? [`the last sequence of ${key} dropped from ${lastSeq} to ${state?.lastSeq ?? "?"}`] : [];
}

/** After a scale-down, a surviving replica must lead, with all that the most advanced replica had. */
function checkSurvivor(step: PlanStep, before: View, stream: StreamHealth): readonly string[] {
  const { key, leader, alive, state } = stream;
  if (leader === null || !alive.includes(leader)) return [`${key} has no reachable leader`];
  const expectedLastSeq = step.arguments.lastSeq;
  if (state === null) return [`${key} did not report its state`];
  if (expectedLastSeq !== null && state.lastSeq < expectedLastSeq)
    return [`the last sequence of ${key} dropped from ${expectedLastSeq} to ${state.lastSeq}`];
  const previousState = before.streams.find((candidate) => candidate.key === key)?.replicas[0]?.state;
  // Compare counts only if the first sequence is the same. Otherwise limits may have removed messages meanwhile.
  if (previousState && previousState.firstSeq === state.firstSeq && state.messages < previousState.messages) {
    return [`the message count of ${key} dropped from ${previousState.messages} to ${state.messages}`];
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

function checkServerEmpty({ target }: PlanStep, now: View): readonly string[] {
  const { server } = target;
  const remainingStreams = now.streams.filter(({ group, replicas }) => {
    return group?.includes(server ?? "") || replicas.some((replica) => replica.server === server);
  });
  const problems = remainingStreams.map(({ key }) => `${key} is still on ${server}`);
  return [
    ...problems,
    ...now.streams.flatMap((stream) => (stream.moving ? [`${stream.key} is being moved`] : checkLeaderAndLag(stream))),
  ];
}
