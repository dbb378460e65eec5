import { isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { Context } from "../../system/context.ts";
import type { Session } from "../session.ts";
import { connectSite } from "./connect-accounts.ts";
import { logIn } from "./log-in.ts";
import type { Logins } from "./logins.ts";
import { splitIdentity } from "./site.ts";
import type { SiteAccess } from "./site-access.ts";

/** Opens accounts by their `accountIdentity` when they are first needed, and keeps the sessions until it is disposed. */
export class SessionsByIdentity implements AsyncDisposable {
  readonly #context: Context;
  readonly #logins: (() => Promise<Logins>) | undefined;
  readonly #sessions = new Map<string, Promise<Session>>();
  #site: Promise<SiteAccess> | undefined;

  constructor(context: Context, logins: (() => Promise<Logins>) | undefined) {
    this.#context = context;
    this.#logins = logins;
  }

  /** Throws NO_CREDENTIALS, and what connecting throws. */
  open(identity: string): Promise<Session> {
    const session = this.#sessions.get(identity) ?? this.#connect(identity);
    this.#sessions.set(identity, session);
    return session;
  }

  async #connect(identity: string): Promise<Session> {
    const logins = await this.#logins?.();
    if (logins?.site) {
      this.#site ??= connectSite(this.#context, logins);
      return await (await this.#site).open(identity, { ...this.#context, purpose: "restore" });
    }
    const { account, domain } = splitIdentity(identity);
    for (const user of logins?.users ?? []) {
      // A user reaches its own account in every domain that is linked to its server.
      const settings = { ...user.settings(), account, jsDomain: domain ?? undefined, jsApiPrefix: undefined };
      try {
        return await logIn(this.#context, { settings, identity });
      } catch (error) {
        if (!isRelightError(error) || error.code === "CANCELLED") throw error;
      }
    }
    throw new RelightError("NO_CREDENTIALS", `no user was specified for this account with ${Flag.accountContext}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const opening of [...this.#sessions.values(), this.#site]) {
      const opened = await opening?.catch(() => undefined);
      await opened?.[Symbol.asyncDispose]();
    }
  }
}
