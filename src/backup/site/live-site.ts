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

/** Access to the servers. A bare connection provides their names and ids, but no streams. */
export type SiteServers = AccountSource | { readonly connection: NatsConnection };

export interface LiveAccount {
  readonly account: string;
  readonly session: Session;
  readonly streams: readonly StreamInfo[];
  /** All stream names, including those of streams that do not respond. */
  readonly names: ReadonlySet<string>;
  /** Set if the account could not be listed, so that only known streams were requested. */
  readonly listError?: RelightError | undefined;
}

/** A small sample of accounts is enough to identify a site. */
const maxAccounts = 3;

/** The servers that a command is connected to. Their streams are listed lazily, and cached. */
export class LiveSite implements AsyncDisposable {
  readonly servers: readonly SeenServer[];
  readonly #context: Context;
  readonly #source: SiteServers;
  readonly #opened = new ResourceStack();
  readonly #listed = new Map<string, Promise<LiveAccount>>();
  #sessionOpeners: Promise<ReadonlyMap<string, () => Promise<Session>>> | undefined;

  constructor(context: Context, source: SiteServers) {
    this.#context = context;
    this.#source = source;
    this.servers = connectedServers(source);
  }

  /** Whether one of `servers` is no longer connected, so that the streams may be those of another process. */
  get isOutdated(): boolean {
    const connected = connectedServers(this.#source);
    return this.servers.some(({ id }) => !connected.some((server) => server.id === id));
  }

  /**
   * Lists a sample of accounts. Those in `preferred`, which maps accounts to their backed-up streams, come first.
   * Throws if no account responds.
   */
  async accounts(
    preferred: ReadonlyMap<string, readonly { readonly stream: string }[]>,
  ): Promise<readonly LiveAccount[]> {
    this.#sessionOpeners ??= this.#findSessionOpeners();
    const openers = await this.#sessionOpeners;
    const ordered = [...openers].sort(([a], [b]) => Number(preferred.has(b)) - Number(preferred.has(a)));
    const sample: LiveAccount[] = [];
    let failure: RelightError | undefined;
    for (const [account, open] of ordered.slice(0, 2 * maxAccounts)) {
      const knownStreams = (preferred.get(account) ?? []).map(({ stream }) => stream);
      if (!this.#listed.has(account)) this.#listed.set(account, listAccount(account, open, knownStreams));
      try {
        const live = await (this.#listed.get(account) as Promise<LiveAccount>);
        // Do not cache a partial list. It has only the requested streams, which differ from site to site.
        if (live.listError) this.#listed.delete(account);
        sample.push(live);
        if (sample.length === maxAccounts) break;
      } catch (error) {
        this.#context.signal?.throwIfAborted();
        if (isRelightError(error, "STREAM_OFFLINE")) this.#listed.delete(account);
        failure ??= asRelightError(error);
      }
    }
    if (failure && sample.length === 0) throw failure;
    return sample;
  }

  /** The ids of the servers that respond. It asks through the system account if the source has one. */
  async runningServers(awaited: readonly string[]): Promise<readonly string[]> {
    const source = this.#source;
    const [connection] = connectionsOf(source);
    if (connection === undefined || "connection" in source) return [];
    return await runningServers(this.#context, connection, "survey" in source ? "system" : "account", awaited);
  }

  async #findSessionOpeners(): Promise<ReadonlyMap<string, () => Promise<Session>>> {
    const source = this.#source;
    const { signal } = this.#context;
    if ("connection" in source) return new Map();
    if ("survey" in source) {
      const open = async (account: string): Promise<Session> =>
        this.#opened.use(await source.open(account, { purpose: "backup", signal }));
      const accounts = [...streamsOfSite(await source.survey(signal)).keys()];
      return new Map(accounts.map((account) => [account, () => open(account)]));
    }
    const openers = [source]
      .flat()
      .map(async (session) => [await accountName(session.api), async () => session] as const);
    return new Map(await Promise.all(openers));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#opened.disposeAsync();
  }
}

function connectedServers(source: SiteServers): readonly SeenServer[] {
  const connected = connectionsOf(source).flatMap((connection) => seenServer(connection) ?? []);
  return [...new Map(connected.map((server) => [server.id, server])).values()];
}

function connectionsOf(source: SiteServers): readonly NatsConnection[] {
  if ("connection" in source) return [source.connection];
  return "survey" in source ? [source.system] : [source].flat().map(({ api }) => api.connection);
}

async function listAccount(
  account: string,
  open: () => Promise<Session>,
  expected: readonly string[],
): Promise<LiveAccount> {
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
