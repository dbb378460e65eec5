import { setTimeout as sleep } from "node:timers/promises";
import { createInbox } from "@nats-io/nats-core";
import { jsonIn } from "../formats/json/server-json.ts";
import { ApiErrorCode } from "./api-error-codes.ts";
import type { ApiErrorBody, StreamInfo } from "./api-types.ts";
import type { JetStreamApi } from "./jetstream-api.ts";
import type { Wire } from "./wire/wire.ts";

type Refusal = { readonly error: ApiErrorBody };
export type Answer = StreamInfo | Refusal;

export const isRefusal = (answer: Answer): answer is Refusal => "error" in answer;

export const isMissing = (answer: Answer): boolean =>
  isRefusal(answer) && answer.error.err_code === ApiErrorCode.streamNotFound;

const answerMs = 1_500;

/** All answers to one request for a stream's state. Without a leader, every replica answers with what it has. */
export async function askReplicas(api: JetStreamApi<Wire>, stream: string): Promise<readonly Answer[]> {
  const { connection, prefix } = api;
  const answers: Answer[] = [];
  const reply = createInbox(api.inboxPrefix);
  const subscription = connection.subscribe(reply, {
    callback: (error, message) => {
      const answer = error ? undefined : jsonIn<Answer>(Buffer.from(message.data).toString());
      if (answer) answers.push(answer);
    },
  });
  connection.publish(`${prefix}.STREAM.INFO.${stream}`, new Uint8Array(), { reply });
  await sleep(answerMs);
  if (!connection.isClosed()) subscription.unsubscribe();
  return answers;
}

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
