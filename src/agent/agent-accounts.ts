import type { NamedSession } from "../backup/repository/named-accounts.ts";
import { backupObstacles } from "../cluster/observe/backup-obstacles.ts";
import { isRelightError, RelightError } from "../errors.ts";
import type { AccountAccess } from "../jetstream/accounts/account-access.ts";
import { accountName } from "../jetstream/accounts/account-name.ts";
import { GivenUsers } from "../jetstream/accounts/given-users.ts";
import { KeptSessions } from "../jetstream/accounts/kept-sessions.ts";
import { type KnownStreams, listReachableStreams, type ReachableStreams } from "../jetstream/reachable-streams.ts";
import type { Session } from "../jetstream/session.ts";
import { inShard, type Shard } from "../repository/snapshots/shard.ts";
import type { Context } from "../system/context.ts";
import { configuredSystemLogin, userOf } from "./agent-logins.ts";
import type { Connections } from "./configuration/site.ts";

/** An account that the agent backs up. */
export interface AgentAccount {
  /** What its `AccountAccess` calls it. */
  readonly label: string;
  /** What the account calls itself; null: it was never reached. */
  name: string | null;
  /** When this process began its last backup of the account, even if that stored nothing; RFC 3339. */
  triedAt?: string | undefined;
}

/** What an account looks like before a backup. */
export interface AccountProbe extends NamedSession {
  readonly list: ReachableStreams;
  /** Why a backup should wait a little. */
  readonly obstacles: readonly string[];
}

const isUnnamed = (name: string): boolean => name === "" || name.startsWith("@");

/** The accounts that the agent backs up. Their sessions stay open from one backup to the next. */
export class AgentAccounts implements AsyncDisposable {
  all: readonly AgentAccount[];
  #access: AccountAccess;
  readonly #kept = new KeptSessions({
    system: undefined,
    open: (label, options) => this.#access.open(label, options),
  } satisfies Pick<AccountAccess, "system" | "open">);
  /** Sessions whose account has told its name. */
  readonly #named = new WeakSet<Session>();

  /** With `all_accounts` there is none until {@link follow} is called. */
  constructor({ accounts, site }: Connections) {
    const users = site?.allAccounts ? [] : accounts.map(userOf);
    this.#access = new GivenUsers({ users, systemOnDemand: configuredSystemLogin({ site }) });
    this.all = users.map(({ label }) => ({ label, name: null }));
  }

  /** Takes these accounts of a site instead of the earlier ones, and returns those that are new. */
  async follow(site: AccountAccess, identities: ReadonlySet<string>): Promise<readonly string[]> {
    const kept = this.all.filter(({ label }) => identities.has(label));
    const known = new Set(kept.map(({ label }) => label));
    const added = [...identities].filter((label) => !known.has(label));
    this.#access = site;
    this.all = [...kept, ...added.map((label) => ({ label, name: label }))];
    await this.#kept.keepOnly((label) => identities.has(label));
    return added;
  }

  /** The open sessions of these accounts. */
  connected(accounts = this.all): readonly NamedSession[] {
    return accounts.flatMap(({ label, name }) => {
      const session = this.#kept.current(label);
      return session && name !== null ? [{ session, account: name }] : [];
    });
  }

  /** Connects where there is no connection. Throws what `AccountAccess.open` throws. */
  async session(context: Context, account: AgentAccount): Promise<Session> {
    const session = await this.#kept.open(account.label, { ...context, purpose: "backup" });
    if (!this.#named.has(session)) {
      const name = await accountName(session.api);
      // A server lets a user in during the second of its expiry, and closes the connection before it answers.
      if (isUnnamed(name) && !isUnnamed(account.name ?? "")) {
        const hint = "Check that the NATS user has not expired and has permission to publish to $SYS.REQ.USER.INFO.";
        throw new RelightError(
          "CONNECTION_LOST",
          `the server did not report an account name (expected ${account.name})`,
          {
            hint,
          },
        );
      }
      account.name = name;
      this.#named.add(session);
    }
    return session;
  }

  /**
   * Of the streams of other shards, it may list only the names. `knownStreams`: what to request if the account cannot be
   * listed. Throws what connecting and listing throw.
   */
  async probe(
    context: Context,
    account: AgentAccount,
    shard?: Shard,
    knownStreams: (account: string) => KnownStreams = () => ({ expected: [] }),
  ): Promise<AccountProbe> {
    const session = await this.session(context, account);
    const name = account.name ?? "";
    const list = await listReachableStreams(session.api, knownStreams(name), inShard(name, shard)).catch(
      async (error: unknown) => {
        // The client hides a dead server while it reconnects. A new connection fails with the real cause.
        if (isRelightError(error, "TIMEOUT", "CONNECTION_LOST")) {
          await using _fresh = await this.#access.open(account.label, { ...context, purpose: "backup" });
        }
        throw error;
      },
    );
    // Without a meta leader, the streams that still respond are at the greatest risk, so their backup does not wait.
    return { session, account: name, list, obstacles: list.listError ? [] : backupObstacles(list) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#kept[Symbol.asyncDispose]();
  }
}
