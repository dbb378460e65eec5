import { ignoring, isRelightError, RelightError } from "../../../errors.ts";
import type { ClusterInfo, ConsumerInfo, StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { isLeaderResponse } from "../../../jetstream/leader-response.ts";
import { clockOf } from "../../../system/context.ts";
import { pause } from "../../../system/until.ts";
import { stepLabel } from "../../plan/step-label.ts";
import { accountOf, type CarriedOut, type StepContext, sendStepRequest, streamOf, systemApi } from "./step-context.ts";

const pauseMs = 500;
/** How long the second replica may go without progress, in ms. */
const stuckMs = 60_000;

/** Moves a stream off a living server. The meta leader chooses the new one. */
export async function moveStream(context: StepContext): Promise<CarriedOut> {
  const { account, server } = context.step.target;
  const stream = streamOf(context);
  if (context.view.rules.movesResetConsumers && context.account !== undefined) {
    const { api } = context.account;
    const info = await api.streamInfo(stream);
    const durables = await durablesOf(api, stream);
    // A consumer that must have one replica would lose its unacknowledged messages this way, which is worse than a
    // reset.
    const follow = durables.length > 0 && durables.every((consumer) => consumer.config.num_replicas !== 1);
    if (info.config.num_replicas === 1 && follow) return moveByReplica(context, info);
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
  const update = `STREAM.UPDATE.${config.name}`;
  const evidence = [
    "the stream was moved via a temporary second replica to preserve its consumers",
    await sendStepRequest(api, update, { ...config, num_replicas: 2 }),
  ];
  try {
    await untilNothingLacks(context, () => whatSecondLacks(api, config.name));
    await untilNothingLacks(context, async () => {
      const leader = (await api.streamInfo(config.name)).cluster?.leader;
      if (leader === server) await sendStepRequest(api, `STREAM.LEADER.STEPDOWN.${config.name}`);
      return leader && leader !== server
        ? ""
        : leader
          ? `${leader} is still the leader of ${config.name}`
          : `${config.name} has no leader`;
    });
  } finally {
    await awaitWholeLeader({ ...context, signal: undefined }, state.last_seq);
    evidence.push(await sendStepRequest(api, update, { ...config, num_replicas: 1 }));
  }
  await untilNothingLacks(context, async () => {
    const { num_replicas } = (await api.streamInfo(config.name)).config;
    return num_replicas === 1 ? "" : `${config.name} still has num_replicas ${num_replicas}`;
  });
  return { evidence };
}

/**
 * Makes a leader step down that ends before `lastSequence`, because going back to one replica keeps only the leader's.
 * A new replica can be elected before it has the messages. Throws STEP_UNVERIFIED if no better one follows it.
 */
async function awaitWholeLeader(context: StepContext, lastSequence: number): Promise<void> {
  const { api } = accountOf(context);
  const stream = streamOf(context);
  let lack = "";
  await untilNothingLacks(context, async () => {
    const info = await api.streamInfo(stream).catch(ignoring());
    if (!info || !isLeaderResponse(info)) return lack;
    lack =
      info.state.last_seq < lastSequence
        ? `keeping two replicas of ${stream} because its leader is missing messages`
        : "";
    if (lack !== "") await sendStepRequest(api, `STREAM.LEADER.STEPDOWN.${stream}`).catch(ignoring());
    return lack;
  });
}

/** What the second replicas of a stream and its consumers still lack. Empty if they are current. */
async function whatSecondLacks(api: JetStreamApi, stream: string): Promise<string> {
  const { cluster } = await api.streamInfo(stream);
  const durables = await durablesOf(api, stream);
  const lacks = [
    behind(stream, cluster),
    ...durables.map((consumer) => behind(`consumer ${consumer.name}`, consumer.cluster)),
  ];
  return lacks.filter((lack) => lack !== "").join("; ");
}

/** Only durable consumers can get a second replica. */
async function durablesOf(api: JetStreamApi, stream: string): Promise<readonly ConsumerInfo[]> {
  const { consumers } = await api.consumers(stream);
  return consumers.filter(({ config }) => config.durable_name !== undefined);
}

function behind(what: string, cluster: ClusterInfo | null | undefined): string {
  const [follower] = cluster?.replicas ?? [];
  if (!cluster?.leader) return `${what} has no leader`;
  if (follower === undefined) return `${what} has no second replica yet`;
  const { current, lag = 0 } = follower;
  return current && lag === 0 ? "" : `the replica of ${what} on ${follower.name} is ${lag} entries behind`;
}

/**
 * Waits until two probes in a row show that nothing is missing. Throws STEP_UNVERIFIED if there is no progress for too
 * long.
 */
async function untilNothingLacks(context: StepContext, lacking: () => Promise<string>): Promise<void> {
  const { step, say } = context;
  const clock = clockOf(context);
  let last = "";
  let since = clock.monotonic();
  for (let row = 0; row < 2; ) {
    await pause(context, pauseMs);
    const lack = await lacking().catch((error: unknown) => {
      // A group does not answer during an election.
      if (isRelightError(error, "TIMEOUT", "JETSTREAM_UNAVAILABLE")) return error.message;
      throw error;
    });
    row = lack === "" ? row + 1 : 0;
    if (lack === last) {
      if (lack !== "" && clock.monotonic() - since > stuckMs) {
        throw new RelightError(
          "STEP_UNVERIFIED",
          `failed to verify step "${stepLabel(step.id)}": no progress for ${Math.round(stuckMs / 1000)} s (${lack})`,
        );
      }
    } else {
      last = lack;
      since = clock.monotonic();
      if (lack !== "") say(lack);
    }
  }
}
