import { setTimeout as sleep } from "node:timers/promises";
import { ignoring, isRelightError } from "../../errors.ts";
import { silentStream } from "../../jetstream/api-error.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isLed } from "../../jetstream/is-led.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { type Answer, askReplicas, isMissing } from "../../jetstream/unused-name.ts";
import { awaitLeaders } from "../send/read-back.ts";
import { isUnopened } from "./swap-checks.ts";

/** A new stream gets its first leader in this time. */
const electionMs = 3_000;
const longestMs = 20_000;

/**
 * The stream that has a name in a cluster after a restore failed, or undefined if the name is free.
 *
 * A restore that is cut off can leave a name without a stream. Before 2.12.5, a restore and a creation at the same moment
 * can leave a stream that never gets a leader. Both are deleted, if no server has a message that was published to them.
 * Throws STREAM_OFFLINE if that cannot be shown, and what the API throws.
 */
export async function findOrFree(api: JetStreamApi, name: string): Promise<StreamInfo | undefined> {
  for (const began = Date.now(); Date.now() - began < longestMs; await sleep(100)) {
    if (!(await api.streamNames()).includes(name)) return undefined;
    const isLate = Date.now() - began > electionMs;
    const first = isLate ? undefined : await api.findStream(name).catch(ignoring("TIMEOUT"));
    const answers = isLate ? await askReplicas(api, name) : first ? [first] : [];
    const led = answers.find((one): one is StreamInfo => !isRelightError(one) && isLed(one));
    if (led) {
      // A controller goes on to create consumers, and a list of them would wait for seconds.
      const consumers = await api.consumerNames(name).catch(ignoring("STREAM_NOT_FOUND"));
      await awaitLeaders(api, name, consumers ?? []);
      return led;
    }
    if (isLate && holdsNothing(answers)) {
      await api.deleteStream(name);
      return undefined;
    }
  }
  throw silentStream(name, "it has no leader");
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
  const isUntouched = (one: Answer): boolean => {
    if (isRelightError(one)) return isMissing(one);
    // All replicas have one configuration. If one is still closed, the silent ones took no messages either.
    return isUnopened(one.config) || ((one.config.num_replicas ?? 1) === 1 && one.state.last_seq === 0);
  };
  return answers.length > 0 && answers.every(isUntouched);
}
