import { accountName } from "../backup/repository/account-name.ts";
import type { NamedSession } from "../backup/repository/named-accounts.ts";
import { backupObstacles } from "../cluster/observe/backup-obstacles.ts";
import { isRelightError } from "../errors.ts";
import type { StreamList } from "../jetstream/jetstream-api.ts";
import type { Session } from "../jetstream/session.ts";
import { inShard, type Shard } from "../repository/snapshots/shard.ts";
import { openAccount } from "./agent-host.ts";
import type { AccountSettings } from "./configuration/accounts.ts";

/** What an account looks like before a backup. */
export interface AccountProbe {
  readonly session: Session;
  readonly account: string;
  readonly list: StreamList;
  /** Why a backup should wait a little. */
  readonly obstacles: readonly string[];
}

/** The connection to one account. It stays open from one backup to the next. */
export class AccountLine implements AsyncDisposable {
  readonly settings: AccountSettings;
  /** What the account calls itself; null: it was never reached. */
  name: string | null = null;
  /** When this process began its last backup of the account, even if that stored nothing; RFC 3339. */
  triedAt: string | undefined;
  #session: Session | undefined;

  readonly #open: (signal: AbortSignal) => Promise<Session>;

  constructor(settings: AccountSettings, open = (signal: AbortSignal) => openAccount(settings, signal)) {
    this.settings = settings;
    this.#open = open;
  }

  /** The line to an account that the system account has named. */
  static ofSite(account: string, open: (signal: AbortSignal) => Promise<Session>): AccountLine {
    const line = new AccountLine({ label: account, connection: {} }, open);
    line.name = account;
    return line;
  }

  /** The connection that the last backup has used. */
  get connected(): readonly NamedSession[] {
    return this.#session && this.name !== null ? [{ session: this.#session, account: this.name }] : [];
  }

  /** Connects where there is no connection. Throws what `openAccount` throws. */
  async session(signal: AbortSignal): Promise<Session> {
    if (this.#session && !this.#session.api.connection.isClosed()) return this.#session;
    this.#session = await this.#open(signal);
    this.name = await accountName(this.#session.api);
    return this.#session;
  }

  /** Of the streams of other shards, it may list only the names. Throws what connecting and listing throw. */
  async probe(signal: AbortSignal, shard?: Shard): Promise<AccountProbe> {
    const session = await this.session(signal);
    const list = await session.api.streams(inShard(this.name ?? "", shard)).catch(async (error: unknown) => {
      // The client hides a dead server while it reconnects. A new connection fails with the real cause.
      if (isRelightError(error, "TIMEOUT", "CONNECTION_LOST")) {
        await using _fresh = await this.#open(signal);
      }
      throw error;
    });
    return { session, account: this.name ?? "", list, obstacles: backupObstacles(list) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#session?.api.connection.close().catch(() => {});
  }
}
