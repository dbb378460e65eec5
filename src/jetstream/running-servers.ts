import type { Msg } from "@nats-io/nats-core";
import { ignoring } from "../errors.ts";
import { jsonIn } from "../formats/json/server-json.ts";
import type { Context } from "../system/context.ts";
import { gather } from "./accounts/system-requests.ts";
import type { JetStreamApi } from "./jetstream-api.ts";

const answerMs = 2_000;

/**
 * The ids of the servers that answer an account's ping, until one of `awaited` has. A cluster with `no_advertise` shows
 * its members in no other way. A server that is slow is missing, and so are all if the user may not ask.
 */
export async function runningServers(
  context: Context,
  { connection }: JetStreamApi,
  awaited: readonly string[],
): Promise<readonly string[]> {
  const link = { ...context, system: connection, timeoutMs: answerMs };
  const waitMs = (answers: readonly Msg[]): number =>
    idsIn(answers).some((id) => awaited.includes(id)) ? 0 : answerMs;
  const asked = gather(link, "$SYS.REQ.ACCOUNT.PING.STATZ", waitMs, '{"include_unused":true}');
  return idsIn((await asked.catch(ignoring())) ?? []);
}

function idsIn(answers: readonly Msg[]): readonly string[] {
  type Answer = { readonly server?: { readonly id?: string } } | null;
  return answers.flatMap(({ data }) => jsonIn<Answer>(Buffer.from(data).toString())?.server?.id ?? []);
}
