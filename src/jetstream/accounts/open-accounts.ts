import type { NatsConnection } from "@nats-io/nats-core";
import type { Context } from "../../system/context.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import type { Session } from "../session.ts";
import type { AccountAccess, ChooseAccounts, ListedSite, SessionNeeds } from "./account-access.ts";
import { connectAccounts } from "./connect-accounts.ts";
import { type FailedAccount, inEachAccount } from "./in-each-account.ts";
import { KeptSessions } from "./kept-sessions.ts";
import type { Logins } from "./logins.ts";

export interface AccountsRequest extends SessionNeeds {
  readonly choose?: ChooseAccounts | undefined;
}

const concurrency = 8;

/** A session of each account, for work that needs them all the time. Accounts are called as `AccountAccess` does. */
export class OpenAccounts implements AsyncDisposable {
  readonly #access: AccountAccess;
  readonly #kept: KeptSessions<AccountAccess>;
  readonly #request: AccountsRequest;
  /** In the order of the list. */
  sessions: readonly { readonly account: string; readonly session: Session }[] = [];
  unreachable: readonly FailedAccount[] = [];
  site: ListedSite | undefined;

  private constructor(access: AccountAccess, request: AccountsRequest) {
    this.#access = access;
    this.#kept = new KeptSessions(access);
    this.#request = request;
  }

  /** Throws what `connectAccounts` and {@link refresh} throw. */
  static async open(context: Context, logins: Logins, request: AccountsRequest): Promise<OpenAccounts> {
    await using opening = new ResourceStack();
    const accounts = opening.use(new OpenAccounts(await connectAccounts(context, logins), request));
    await accounts.refresh(context);
    opening.move();
    return accounts;
  }

  get system(): NatsConnection | undefined {
    return this.#access.system;
  }

  /** Lists the accounts again, and opens those that have no session. Throws what a survey throws, and CANCELLED. */
  async refresh(context: Context): Promise<void> {
    const { choose, purpose, publishes } = this.#request;
    const { accounts: listed, isComplete, site } = await this.#access.list(context, choose);
    // An account that is missing from an incomplete list may only be out of sight.
    const wanted = new Set([...listed, ...(isComplete ? [] : this.#kept.accounts)]);
    await this.#kept.keepOnly((account) => wanted.has(account));
    const { done, failed } = await inEachAccount(context, { accounts: [...wanted], concurrency }, async (account) => {
      return { account, session: await this.#kept.open(account, { ...context, purpose, publishes }) };
    });
    this.sessions = done;
    this.unreachable = failed;
    this.site = site;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#kept[Symbol.asyncDispose]();
    await this.#access[Symbol.asyncDispose]();
  }
}
