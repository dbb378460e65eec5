import { setTimeout as sleep } from "node:timers/promises";
import { createInbox } from "@nats-io/nats-core";
import { jsonIn } from "../formats/json/server-json.ts";
import type { ApiErrorBody } from "./api-types.ts";
import type { JetStreamApi } from "./jetstream-api.ts";
import type { Wire } from "./wire/wire.ts";

export type Refusal = { readonly error: ApiErrorBody };

/** All answers that one request without a body gets in so many ms. `subject` is below the API's prefix. */
export async function allAnswers<Answer>(
  api: JetStreamApi<Wire>,
  subject: string,
  ms: number,
): Promise<readonly (Answer | Refusal)[]> {
  const { connection, prefix } = api;
  const answers: (Answer | Refusal)[] = [];
  const reply = createInbox(api.inboxPrefix);
  const subscription = connection.subscribe(reply, {
    callback: (error, message) => {
      const answer = error ? undefined : jsonIn<Answer | Refusal>(Buffer.from(message.data).toString());
      if (answer) answers.push(answer);
    },
  });
  connection.publish(`${prefix}.${subject}`, new Uint8Array(), { reply });
  await sleep(ms);
  if (!connection.isClosed()) subscription.unsubscribe();
  return answers;
}
