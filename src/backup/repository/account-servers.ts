import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { learnClustering } from "../../jetstream/clustering.ts";
import { findStreamServer, type StreamServer, serverOfDomain } from "../../jetstream/stream-server.ts";
import type { Snapshot } from "../../repository/snapshots/snapshot.ts";
import type { AccountsOfRun, NamedSession } from "./named-accounts.ts";

/** The connected server, if it runs the JetStream of the account's domain. */
export const serverOfAccount = (connection: AccountsOfRun["connection"], account: string): StreamServer | undefined =>
  serverOfDomain(connection, splitIdentity(account).domain ?? undefined);

/** Tracks which server process had each account's streams during a run. Accounts can be on different servers. */
export class AccountServers {
  readonly #connection: AccountsOfRun["connection"];
  readonly #servers = new Map<string, StreamServer | undefined>();

  /** `connection` is used for the accounts that the run cannot log in to. */
  constructor(connection: AccountsOfRun["connection"]) {
    this.#connection = connection;
  }

  /** Runs a part of an account's work. If a standalone server has restarted since the first part began, the account's server is unknown. */
  async track<Result>({ account, session }: NamedSession, work: () => Promise<Result>): Promise<Result> {
    await learnClustering(session.api);
    const isFirstPart = !this.#servers.has(account);
    const initialServer = isFirstPart ? findStreamServer(session.api) : this.#servers.get(account);
    // The server counts as unknown until it is confirmed below, so also if the work throws.
    this.#servers.set(account, undefined);
    const result = await work();
    const isConfirmed = initialServer?.isClustered || initialServer?.id === findStreamServer(session.api)?.id;
    if (isConfirmed) this.#servers.set(account, initialServer);
    return result;
  }

  readonly find = (account: string): StreamServer | undefined => {
    if (this.#servers.has(account)) return this.#servers.get(account);
    return serverOfAccount(this.#connection, account);
  };

  get standaloneIds(): Snapshot["streamServers"] {
    const ids = [...this.#servers].flatMap(([account, server]) =>
      server && !server.isClustered ? [[account, server.id] as const] : [],
    );
    return Object.fromEntries(ids);
  }
}
