import type { NatsConnection } from "@nats-io/nats-core";
import { type Context, clockOf } from "../../system/context.ts";
import { isUnknown, type Known } from "../state/known.ts";
import { askServer, pingServers } from "./ask-servers.ts";
import { type ConnectedServer, serversHere } from "./domain-servers.ts";
import type { AccountDetail, HealthzAnswer, JszAnswer, StatszAnswer } from "./server-answers.ts";

/** Everything that the servers themselves reported in one probe. */
export interface SystemView {
  readonly servers: readonly ServerView[];
  /** Standalone servers that may have answered an account instead of this cluster. */
  readonly alone: readonly string[];
  /** Local times before and after the PING, for estimating clock skew. */
  readonly askedAt: number;
  readonly answeredAt: number;
}

export interface ServerView {
  readonly ping: StatszAnswer;
  readonly jsz: Known<JszAnswer>;
  readonly health: Known<HealthzAnswer>;
}

export interface SystemViewOptions extends Context {
  /** How long to wait for PING answers, in ms. Default 2000. */
  readonly pingMs?: number | undefined;
  /** Servers to wait for; others get only a moment more. Default: all that the servers know of. */
  readonly expected?: ReadonlySet<string> | undefined;
  /** How long one server may take to list its streams, in ms. Default 10000. */
  readonly timeoutMs?: number | undefined;
  /** The domain of the JetStream that answers the account; undefined: it has none, or does not tell. Default: none. */
  readonly askDomain?: (() => Promise<string | undefined>) | undefined;
}

/** Accounts of one page of JSZ; the server's own limit is 1024. */
const accountsPerPage = 200;

/** Asks every server for its identity, then for its replicas and its health. */
export async function probeAsSystem(
  system: NatsConnection,
  {
    pingMs = 2_000,
    timeoutMs = 10_000,
    expected,
    askDomain = async () => undefined,
    ...context
  }: SystemViewOptions = {},
): Promise<Known<SystemView>> {
  const askedAt = clockOf(context).now();
  const pings = await pingServers(system, { longestMs: pingMs, expected, ...context });
  if (isUnknown(pings)) return pings;
  const answeredAt = clockOf(context).now();
  const { here, alone } = await serversHere(pings, (system.info ?? {}) as ConnectedServer, askDomain);
  const servers = here.map(async (ping): Promise<ServerView> => {
    const { id } = ping.server;
    const [jsz, health] = await Promise.all([
      listReplicas(system, id, timeoutMs),
      askServer<HealthzAnswer>(system, id, "HEALTHZ", { body: { details: true }, timeoutMs }),
    ]);
    return { ping, jsz, health };
  });
  const views = await Promise.all(servers);
  // A user that may only send PING sees no replicas. That does not mean that there are none.
  const [first] = views;
  if (first && isUnknown(first.jsz) && views.every(({ jsz }) => isUnknown(jsz) && jsz.unseen === "forbidden")) {
    return first.jsz;
  }
  return { servers: views, alone, askedAt, answeredAt };
}

/** JSZ of one server, all pages of accounts put together. */
async function listReplicas(system: NatsConnection, id: string, timeoutMs: number): Promise<Known<JszAnswer>> {
  const accounts = new Map<string, AccountDetail>();
  const what = { accounts: true, streams: true, consumer: true, config: true, raft: true };
  const ask = (offset: number, limit: number): Promise<Known<JszAnswer>> =>
    askServer<JszAnswer>(system, id, "JSZ", { body: { ...what, offset, limit }, timeoutMs });
  for (let offset = 0; ; offset += accountsPerPage) {
    const page = await ask(offset, accountsPerPage);
    if (isUnknown(page)) return page;
    const details = page.account_details ?? [];
    for (const detail of details) accounts.set(detail.id || detail.name, detail);
    if (details.length >= accountsPerPage) continue;
    // Paging can miss accounts: old servers do not sort the first page, and adding or removing an account shifts the
    // pages. In that case, request everything as one page, with room for new accounts.
    if (offset > 0 && accounts.size < (page.accounts ?? 0)) return await ask(0, 2 * (page.accounts ?? 0));
    return { ...page, account_details: [...accounts.values()] };
  }
}
