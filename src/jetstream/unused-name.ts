import { isRelightError, type RelightError } from "../errors.ts";
import type { Context } from "../system/context.ts";
import { pause } from "../system/until.ts";
import { ApiErrorCode } from "./api-error-codes.ts";
import type { StreamInfo } from "./api-types.ts";
import type { JetStreamApi } from "./jetstream-api.ts";
import type { Wire } from "./wire/wire.ts";

export type Answer = StreamInfo | RelightError;

export const isMissing = (answer: Answer): boolean => isRelightError(answer, "STREAM_NOT_FOUND");

const answerMs = 1_500;
const againMs = 250;

/**
 * What the replicas of a stream answer within a short time. Empty if all are silent. Throws no error of the API.
 *
 * A server passes on only the first answer to a request, and that can be from a replica without the stream. So this
 * asks several times, and also for a message that does not exist. Only a leader that has the stream says "no message".
 */
export async function askReplicas(
  api: JetStreamApi<Wire>,
  stream: string,
  context: Context = {},
): Promise<readonly Answer[]> {
  const ask = async (afterMs: number): Promise<readonly Answer[]> => {
    await pause(context, afterMs);
    const request = (subject: string, body?: object): Promise<Answer> =>
      api.request<StreamInfo>(subject, body, { timeoutMs: answerMs - afterMs }).catch((error: RelightError) => error);
    const [info, message] = await Promise.all([
      request(`STREAM.INFO.${stream}`),
      request(`STREAM.MSG.GET.${stream}`, { seq: Number.MAX_SAFE_INTEGER }),
    ]);
    const isFromLeader = isRelightError(message) && message.context.errCode === ApiErrorCode.noMessage;
    return [...(isRelightError(info, "TIMEOUT") ? [] : [info]), ...(isFromLeader ? [message] : [])];
  };
  return (await Promise.all(Array.from({ length: answerMs / againMs }, (_, at) => ask(at * againMs)))).flat();
}

/** Whether no server has a stream of this name. A cluster can keep the name of a restore that was cut off. */
export async function isUnusedName(api: JetStreamApi<Wire>, stream: string, context: Context = {}): Promise<boolean> {
  if (await api.findStream(stream)) return false;
  const answers = await askReplicas(api, stream, context);
  // Somebody may have been creating the stream while they answered.
  return answers.length > 0 && answers.every(isMissing) && !(await api.findStream(stream));
}
