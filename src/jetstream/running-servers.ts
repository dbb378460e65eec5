import { ignoring } from "../errors.ts";
import { jsonIn } from "../formats/json/server-json.ts";
import type { Context } from "../system/context.ts";
import { gather } from "./accounts/system-requests.ts";
import type { JetStreamApi } from "./jetstream-api.ts";

/** The servers of a cluster answer at about the same time. */
const [firstAnswerMs, nextAnswerMs] = [2_000, 500];

/**
 * The ids of the servers that answer an account's ping. A cluster with `no_advertise` shows its members in no other way.
 * A server that is slow is missing, and so are all if the user may not ask.
 */
export async function runningServers(context: Context, { connection }: JetStreamApi): Promise<readonly string[]> {
  const link = { ...context, system: connection, timeoutMs: firstAnswerMs };
  const asked = gather(link, "$SYS.REQ.ACCOUNT.PING.STATZ", () => nextAnswerMs, '{"include_unused":true}');
  const answers = (await asked.catch(ignoring())) ?? [];
  type Answer = { readonly server?: { readonly id?: string } } | null;
  return answers.flatMap(({ data }) => jsonIn<Answer>(Buffer.from(data).toString())?.server?.id ?? []);
}
