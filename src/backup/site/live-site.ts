import type { NatsConnection } from "@nats-io/nats-core";
import { asRelightError, isRelightError, type RelightError } from "../../errors.ts";
import { accountName } from "../../jetstream/accounts/account-name.ts";
import { streamsOfSite } from "../../jetstream/accounts/site.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { listReachableStreams } from "../../jetstream/reachable-streams.ts";
import { isTemporary } from "../../jetstream/restore-leftovers.ts";
import { runningServers } from "../../jetstream/running-servers.ts";
import { type SeenServer, seenServer } from "../../jetstream/seen-server.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Context } from "../../system/context.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import type { AccountSource } from "../repository/accounts-of-run.ts";

/** The way to some servers. A bare connection tells only what they are called. */
export type SiteServers = AccountSource | { readonly connection: NatsConnection };

export interface LiveAccount {
  readonly account: string;
  readonly session: Session;
  readonly streams: readonly StreamInfo[];
  /** Also those that do not answer. */
  readonly names: ReadonlySet<string>;
  /** Set if the account could not be listed, so that only known streams were requested. */
  readonly listError?: RelightError | undefined;
}

/** A few accounts tell as much as hundreds. */
const maxAccounts = 3;

/** The servers that a command is connected to. It asks them nothing until their streams are needed, and then once. */
export class LiveSite implements AsyncDisposable {
  readonly servers: readonly SeenServer[];
  readonly #context: Context;
  readonly #source: SiteServers;
  readonly #opened = new ResourceStack();
  readonly #listed = new Map<string, Promise<LiveAccount>>();
  #ways: Promise<ReadonlyMap<string, () => Promise<Session>>> | undefined;

  constructor(context: Context, source: SiteServers) {
    this.#context = context;
    this.#source = source;
    const seen = connectionsOf(source).flatMap((connection) => seenServer(connection) ?? []);
    this.servers = [...new Map(seen.map((server) => [server.id, server])).values()];
  }

  /**
   * Some accounts with their streams, those in `preferred` first. It has the known streams of each account. Throws if no
   * account responds.
   */
  async accounts(
    preferred: ReadonlyMap<string, readonly { readonly stream: string }[]>,
  ): Promise<readonly LiveAccount[]> {
    this.#ways ??= this.#findWays();
    const ways = await this.#ways;
    const ordered = [...ways].sort(([a], [b]) => Number(preferred.has(b)) - Number(preferred.has(a)));
    const found: LiveAccount[] = [];
    let failure: RelightError | undefined;
    for (const [account, open] of ordered.slice(0, 2 * maxAccounts)) {
      const knownStreams = (preferred.get(account) ?? []).map(({ stream }) => stream);
      if (!this.#listed.has(account)) this.#listed.set(account, list(account, open, knownStreams));
      try {
        const live = await (this.#listed.get(account) as Promise<LiveAccount>);
        // The result then depends on the known streams, and the next site has other ones.
        if (live.listError) this.#listed.delete(account);
        if (found.push(live) === maxAccounts) break;
      } catch (error) {
        this.#context.signal?.throwIfAborted();
        if (isRelightError(error, "STREAM_OFFLINE")) this.#listed.delete(account);
        failure ??= asRelightError(error);
      }
    }
    if (failure && found.length === 0) throw failure;
    return found;
  }

  /** See `runningServers`. The system account asks if there is one: a site may have no account with a stream. */
  async runningServers(awaited: readonly string[]): Promise<readonly string[]> {
    const source = this.#source;
    const [connection] = connectionsOf(source);
    if (connection === undefined || "connection" in source) return [];
    return await runningServers(this.#context, connection, "survey" in source ? "system" : "account", awaited);
  }

  async #findWays(): Promise<ReadonlyMap<string, () => Promise<Session>>> {
    const source = this.#source;
    const { signal } = this.#context;
    if ("connection" in source) return new Map();
    if ("survey" in source) {
      const open = async (account: string): Promise<Session> =>
        this.#opened.use(await source.open(account, { purpose: "backup", signal }));
      return new Map([...streamsOfSite(await source.survey(signal)).keys()].map((one) => [one, () => open(one)]));
    }
    const named = [source]
      .flat()
      .map(async (session) => [await accountName(session.api), async () => session] as const);
    return new Map(await Promise.all(named));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#opened.disposeAsync();
  }
}

function connectionsOf(source: SiteServers): readonly NatsConnection[] {
  if ("connection" in source) return [source.connection];
  return "survey" in source ? [source.system] : [source].flat().map(({ api }) => api.connection);
}

async function list(account: string, open: () => Promise<Session>, expected: readonly string[]): Promise<LiveAccount> {
  const session = await open();
  const { streams, missing, listError } = await listReachableStreams(session.api, { expected });
  return {
    account,
    session,
    streams: streams.filter(({ config }) => !isTemporary({ stream: config.name })),
    names: new Set([...streams.map(({ config }) => config.name), ...missing]),
    listError,
  };
}
