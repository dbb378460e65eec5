import type { NatsConnection } from "@nats-io/nats-core";
import { RelightError } from "../../errors.ts";
import type { Context } from "../../system/context.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import { landingOf } from "../account-guard.ts";
import type { ConnectionSettings } from "../connection/connection-settings.ts";
import { loadCredentials } from "../connection/load-credentials.ts";
import type { Session } from "../session.ts";
import type { AccountAccess, AccountList } from "./account-access.ts";
import { logIn } from "./log-in.ts";
import type { Logins } from "./logins.ts";
import { systemLoginOf, withSystemAccount } from "./with-system-account.ts";

type Given = Pick<Logins, "users" | "told" | "homes" | "system" | "systemOnDemand">;

/** The accounts of the users that a person has named. A single user makes a list of one. */
export class GivenUsers implements AccountAccess {
  readonly #logins: Given;
  readonly #homes: Map<string, string>;
  readonly system: NatsConnection | undefined;

  /** It closes `system` in the end. */
  constructor(logins: Given, system?: NatsConnection) {
    this.#logins = logins;
    this.#homes = logins.homes ?? new Map();
    this.system = system;
  }

  async list(): Promise<AccountList> {
    return { accounts: this.#logins.users.map(({ label }) => label), isComplete: true };
  }

  async open(account: string, context: Context): Promise<Session> {
    const { users, told } = this.#logins;
    const user = users.find(({ label }) => label === account);
    if (user === undefined) throw new RelightError("INTERNAL", `no user has the label ${account}`);
    const settings = user.settings();
    await using opening = new ResourceStack();
    const session = opening.use(await logIn(context, { settings, told }));
    await this.#requireHome(settings, landingOf(session.api.connection)?.account);
    opening.move();
    return withSystemAccount(session, systemLoginOf(this.#logins, this.system));
  }

  /** Otherwise a follower or an agent would go on in another account, and say that all is well. */
  async #requireHome(settings: ConnectionSettings, landed: string | undefined): Promise<void> {
    if (landed === undefined) return;
    // A person who changes the credentials may mean another account.
    const { jwt } = await loadCredentials(settings, process.env);
    const key = JSON.stringify([settings.servers, settings.credentials, settings.token, jwt]);
    const home = this.#homes.get(key) ?? landed;
    this.#homes.set(key, home);
    if (home === landed) return;
    throw new RelightError("NO_CREDENTIALS", `the user's account changed from ${home} to ${landed}`, {
      context: { reached: landed },
      hint: "If the servers use auth callout, check which account it assigns to this user. If the change is intended, restart Relight.",
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.system?.close();
  }
}
