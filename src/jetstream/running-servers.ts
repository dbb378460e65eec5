import type { Msg, NatsConnection } from "@nats-io/nats-core";
import { ignoring } from "../errors.ts";
import { jsonIn } from "../formats/json/server-json.ts";
import type { Context } from "../system/context.ts";
import { gather } from "./accounts/system-requests.ts";

const answerMs = 2_000;

/** The subject and the body of a ping, by who asks. */
const pings = {
  account: ["$SYS.REQ.ACCOUNT.PING.STATZ", '{"include_unused":true}'],
  system: ["$SYS.REQ.SERVER.PING", ""],
} as const;

/**
 * The ids of the servers that answer a ping, until one of `awaited` has. A cluster with `no_advertise` shows
 * its members in no other way. A server that is slow is missing, and so are all if the user may not ask.
 */
export async function runningServers(
  context: Context,
  connection: NatsConnection,
  asker: keyof typeof pings,
  awaited: readonly string[],
): Promise<readonly string[]> {
  const link = { ...context, system: connection, timeoutMs: answerMs };
  const waitMs = (answers: readonly Msg[]): number =>
    idsIn(answers).some((id) => awaited.includes(id)) ? 0 : answerMs;
  const [subject, body] = pings[asker];
  return idsIn((await gather(link, subject, waitMs, body).catch(ignoring())) ?? []);
}

function idsIn(answers: readonly Msg[]): readonly string[] {
  type Answer = { readonly server?: { readonly id?: string } } | null;
  return answers.flatMap(({ data }) => jsonIn<Answer>(Buffer.from(data).toString())?.server?.id ?? []);
}
