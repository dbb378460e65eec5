import { allAnswers, type Refusal } from "./all-answers.ts";
import { ApiErrorCode } from "./api-error-codes.ts";
import type { StreamInfo } from "./api-types.ts";
import type { JetStreamApi } from "./jetstream-api.ts";
import type { Wire } from "./wire/wire.ts";

export type Answer = StreamInfo | Refusal;

export const isRefusal = (answer: Answer): answer is Refusal => "error" in answer;

export const isMissing = (answer: Answer): boolean =>
  isRefusal(answer) && answer.error.err_code === ApiErrorCode.streamNotFound;

const answerMs = 1_500;

/** All answers to one request for a stream's state. Without a leader, every replica answers with what it has. */
export const askReplicas = (api: JetStreamApi<Wire>, stream: string): Promise<readonly Answer[]> =>
  allAnswers<StreamInfo>(api, `STREAM.INFO.${stream}`, answerMs);

/**
 * Whether no server of a cluster has a stream of this name. A restore that is cut off can leave such a name assigned.
 * The first answer does not show that: it may be from a replica that lags behind somebody's new stream.
 */
export async function isUnusedName(api: JetStreamApi<Wire>, stream: string): Promise<boolean> {
  if (await api.findStream(stream)) return false;
  const answers = await askReplicas(api, stream);
  // Somebody may have been creating the stream while they answered.
  return answers.length > 0 && answers.every(isMissing) && !(await api.findStream(stream));
}
