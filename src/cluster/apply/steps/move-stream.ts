import { ignoring, isRelightError, RelightError } from "../../../errors.ts";
import type { ClusterInfo, ConsumerInfo, StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { isLeaderResponse } from "../../../jetstream/leader-response.ts";
import { clockOf } from "../../../system/context.ts";
import { pause } from "../../../system/until.ts";
import { stepLabel } from "../../plan/step-label.ts";
import { accountOf, type CarriedOut, type StepContext, sendStepRequest, streamOf, systemApi } from "./step-context.ts";

const pollMs = 500;
/** How long the second replica may go without progress, in ms. */
const stuckMs = 60_000;

/** Moves a stream off a running server. The meta leader chooses the new one. */
export async function moveStream(context: StepContext): Promise<CarriedOut> {
  const { account, server } = context.step.target;
  const stream = streamOf(context);
  if (context.view.rules.movesResetConsumers && context.account !== undefined) {
    const { api } = context.account;
    const info = await api.streamInfo(stream);
    const durables = await durablesOf(api, stream);
    // A consumer that must have one replica would lose its unacknowledged messages this way, which is worse than a
    // reset.
    const canReplicateConsumers =
      durables.length > 0 && durables.every((consumer) => consumer.config.num_replicas !== 1);
    if (info.config.num_replicas === 1 && canReplicateConsumers) return moveByReplica(context, info);
  }
  const subject = `ACCOUNT.STREAM.MOVE.${account}.${stream}`;
  return {
    evidence: [await sendStepRequest(systemApi(context), subject, { server, cluster: "", domain: "", tags: [] })],
  };
}

/**
 * Moves a stream with one replica and keeps its consumers. The server's own move may reset them: seen on 2.10.26 and
 * 2.10.27, mostly from a stream's second move on, when the new server is elected before it has the old one's state. So
 * the stream gets a second replica, which becomes the leader once it is current, and then the first one is removed.
 *
 * Throws STEP_UNVERIFIED, and what the API throws. The stream then has one replica again, on its leader. It keeps both
 * if that would lose messages.
 */
async function moveByReplica(context: StepContext, { config, state }: StreamInfo): Promise<CarriedOut> {
  const { api } = accountOf(context);
  const { server } = context.step.target;
  const updateSubject = `STREAM.UPDATE.${config.name}`;
  const evidence = [
    "the stream was moved via a temporary second replica to preserve its consumers",
    await sendStepRequest(api, updateSubject, { ...config, num_replicas: 2 }),
  ];
  try {
    await pollUntilResolved(context, () => describeSecondReplicaLag(api, config.name));
    await pollUntilResolved(context, async () => {
      const leader = (await api.streamInfo(config.name)).cluster?.leader;
      if (leader === server) await sendStepRequest(api, `STREAM.LEADER.STEPDOWN.${config.name}`);
      if (!leader) return `${config.name} has no leader`;
      return leader === server ? `${leader} is still the leader of ${config.name}` : "";
    });
  } finally {
    // Scaling back completes the move or rolls it back, so it also runs after a cancellation.
    await awaitUpToDateLeader({ ...context, signal: undefined }, state.last_seq);
    evidence.push(await sendStepRequest(api, updateSubject, { ...config, num_replicas: 1 }));
  }
  await pollUntilResolved(context, async () => {
    const { num_replicas } = (await api.streamInfo(config.name)).config;
    return num_replicas === 1 ? "" : `${config.name} still has num_replicas ${num_replicas}`;
  });
  return { evidence };
}

/**
 * Forces elections until the leader has reached `lastSequence`. Scaling down keeps only the leader's replica, and a new
 * replica can be elected before it has the messages. Throws STEP_UNVERIFIED if the leader stays behind.
 */
async function awaitUpToDateLeader(context: StepContext, lastSequence: number): Promise<void> {
  const { api } = accountOf(context);
  const stream = streamOf(context);
  let problem = `keeping two replicas of ${stream} because no leader has responded`;
  await pollUntilResolved(context, async () => {
    const info = await api.streamInfo(stream).catch(ignoring());
    // Without a response from a leader, the last finding stands.
    if (!info || !isLeaderResponse(info)) return problem;
    problem =
      info.state.last_seq < lastSequence
        ? `keeping two replicas of ${stream} because its leader is missing messages`
        : "";
    if (problem !== "") await sendStepRequest(api, `STREAM.LEADER.STEPDOWN.${stream}`).catch(ignoring());
    return problem;
  });
}

/** What the second replicas of a stream and its consumers still lack. Empty if they are current. */
async function describeSecondReplicaLag(api: JetStreamApi, stream: string): Promise<string> {
  const { cluster } = await api.streamInfo(stream);
  const durables = await durablesOf(api, stream);
  const problems = [
    describeLag(stream, cluster),
    ...durables.map((consumer) => describeLag(`consumer ${consumer.name}`, consumer.cluster)),
  ];
  return problems.filter((problem) => problem !== "").join("; ");
}

/** Only durable consumers can get a second replica. */
async function durablesOf(api: JetStreamApi, stream: string): Promise<readonly ConsumerInfo[]> {
  const { consumers } = await api.consumers(stream);
  return consumers.filter(({ config }) => config.durable_name !== undefined);
}

function describeLag(label: string, cluster: ClusterInfo | null | undefined): string {
  const [follower] = cluster?.replicas ?? [];
  if (!cluster?.leader) return `${label} has no leader`;
  if (follower === undefined) return `${label} has no second replica yet`;
  const { current, lag = 0 } = follower;
  return current && lag === 0 ? "" : `the replica of ${label} on ${follower.name} is ${lag} entries behind`;
}

/**
 * Polls until `findProblem` returns "" twice in a row. A different problem counts as progress. Throws STEP_UNVERIFIED if
 * the same one persists for too long.
 */
async function pollUntilResolved(context: StepContext, findProblem: () => Promise<string>): Promise<void> {
  const { step, say } = context;
  const clock = clockOf(context);
  let lastProblem = "";
  let lastProgressAt = clock.monotonic();
  for (let cleanPolls = 0; cleanPolls < 2;) {
    await pause(context, pollMs);
    const problem = await findProblem().catch((error: unknown) => {
      // A group does not answer during an election.
      if (isRelightError(error, "TIMEOUT", "JETSTREAM_UNAVAILABLE")) return error.message;
      throw error;
    });
    cleanPolls = problem === "" ? cleanPolls + 1 : 0;
    if (problem !== lastProblem) {
      lastProblem = problem;
      lastProgressAt = clock.monotonic();
      if (problem !== "") say(problem);
    } else if (problem !== "" && clock.monotonic() - lastProgressAt > stuckMs) {
      throw new RelightError(
        "STEP_UNVERIFIED",
        `failed to verify step "${stepLabel(step.id)}": no progress for ${Math.round(stuckMs / 1000)} s (${problem})`,
      );
    }
  }
}
