import type { NatsConnection } from "@nats-io/nats-core";
import { RelightError } from "../../errors.ts";
import type { Context } from "../../system/context.ts";
import type { Session } from "../session.ts";
import type { AccountAccess, AccountList } from "./account-access.ts";
import { logIn } from "./log-in.ts";
import type { Logins } from "./logins.ts";

/** The accounts of the users that a person has named. A single user makes a list of one. */
export class GivenUsers implements AccountAccess {
  readonly #logins: Pick<Logins, "users" | "told">;
  readonly system: NatsConnection | undefined;

  /** It closes `system` in the end. */
  constructor(logins: Pick<Logins, "users" | "told">, system?: NatsConnection) {
    this.#logins = logins;
    this.system = system;
  }

  async list(): Promise<AccountList> {
    return { accounts: this.#logins.users.map(({ label }) => label), isComplete: true };
  }

  async open(account: string, context: Context): Promise<Session> {
    const { users, told } = this.#logins;
    const user = users.find(({ label }) => label === account);
    if (user === undefined) throw new RelightError("INTERNAL", `no user has the label ${account}`);
    return await logIn(context, { settings: user.settings(), told });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.system?.close();
  }
}
