import { ignoring, isRelightError } from "../../errors.ts";
import { silentStream } from "../../jetstream/api-error.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isLeaderResponse } from "../../jetstream/leader-response.ts";
import { holderOf, isUnopened } from "../../jetstream/name-holder.ts";
import { timings } from "../../jetstream/timings.ts";
import { type Answer, askReplicas, isMissing } from "../../jetstream/unused-name.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { until } from "../../system/until.ts";
import { awaitLeaders } from "../send/read-back.ts";

/**
 * A new stream gets its first leader in this time. With `askReplicas` it also outlasts the 5 s after which a cluster
 * gives up a cut-off restore. Before 2.15, that deletes any new stream of the same name.
 */
const firstLeaderMs = 4_500;

/**
 * The stream that has a name in a cluster after a restore failed, or undefined if the name is free.
 *
 * A restore that is cut off can leave a name without a stream. Before 2.12.5, a restore and a creation at the same moment
 * can leave a stream that never gets a leader. Both are deleted, if no server has a message that was published to them.
 * Throws STREAM_OFFLINE if that cannot be shown, and what the API throws.
 */
export async function findOrFree(context: Context, api: JetStreamApi, name: string): Promise<StreamInfo | undefined> {
  const clock = clockOf(context);
  const began = clock.monotonic();
  const ask = async (): Promise<StreamInfo | "free" | undefined> => {
    if (!(await api.streamNames()).includes(name)) return "free";
    const isLeaderOverdue = clock.monotonic() - began > firstLeaderMs;
    if (!isLeaderOverdue) {
      const info = await api.findStream(name).catch(ignoring("TIMEOUT"));
      return info && isLeaderResponse(info) ? info : undefined;
    }
    const answers = await askReplicas(api, name);
    const leaderInfo = answers.find(
      (answer): answer is StreamInfo => !isRelightError(answer) && isLeaderResponse(answer),
    );
    if (leaderInfo) return leaderInfo;
    if (!holdsNothing(answers)) return undefined;
    await api.deleteStream(name);
    return "free";
  };
  const stream = await until(context, timings.election, ask);
  if (stream === undefined) throw silentStream(name, "no stream leader");
  if (stream === "free") return undefined;
  // A controller goes on to create consumers, and a list of them would wait for seconds.
  const consumers = await api.consumerNames(name).catch(ignoring("STREAM_NOT_FOUND"));
  await awaitLeaders(api, name, consumers ?? []);
  return stream;
}

/**
 * Frees the name after a restore request without an answer, if no server answers for the stream. The cluster has then
 * placed its only replica on a server that has just died. Throws what the API throws.
 */
export async function freeIfSilent(api: JetStreamApi, name: string): Promise<boolean> {
  if (!(await api.streamNames()).includes(name) || (await askReplicas(api, name)).length > 0) return false;
  // Only the dead server would confirm it.
  await api.request(`STREAM.DELETE.${name}`, undefined, { timeoutMs: 500 }).catch(ignoring("TIMEOUT"));
  return true;
}

/** Whether the answers show that no publisher got an acknowledgement from a stream without a leader. Pure. */
export function holdsNothing(answers: readonly Answer[]): boolean {
  const isUntouched = (answer: Answer): boolean => {
    if (isRelightError(answer)) return isMissing(answer);
    // All replicas have one configuration. If one is still closed, the silent ones took no messages either.
    return isUnopened(holderOf(answer)) || ((answer.config.num_replicas ?? 1) === 1 && answer.state.last_seq === 0);
  };
  return answers.length > 0 && answers.every(isUntouched);
}
