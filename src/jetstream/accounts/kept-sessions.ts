import { SharedWork } from "../../system/shared-work.ts";
import type { Session } from "../session.ts";
import type { AccountAccess, OpenOptions } from "./account-access.ts";
import { isWholeSurvey, type SiteSurvey, splitIdentity } from "./site.ts";
import type { SiteAccess } from "./site-access.ts";

/** Keeps one session of each account open, and replaces one that its client has given up. It does not close the access. */
export class KeptSessions<Access extends Pick<AccountAccess, "system" | "open"> = SiteAccess>
  implements AsyncDisposable
{
  readonly #access: Access;
  readonly #opening = new SharedWork<Session>();
  readonly #open = new Map<string, Session>();

  constructor(access: Access) {
    this.#access = access;
  }

  get system(): Access["system"] {
    return this.#access.system;
  }

  /** The accounts whose sessions are open. */
  get accounts(): readonly string[] {
    return [...this.#open.keys()].filter((account) => this.current(account));
  }

  get sessions(): readonly Session[] {
    return this.accounts.flatMap((account) => this.current(account) ?? []);
  }

  /** Undefined if none is open. */
  current(account: string): Session | undefined {
    const session = this.#open.get(account);
    return session?.api.connection.isClosed() ? undefined : session;
  }

  /**
   * Connects unless a session is open. Disposing of the result does nothing. Use it for one purpose only. Throws what
   * `AccountAccess.open` throws.
   */
  async open(account: string, options: OpenOptions): Promise<Session> {
    return (
      this.current(account) ?? (await this.#opening.run(account, options.signal, () => this.#connect(account, options)))
    );
  }

  /** Opens the sessions again that their clients have given up. Those that cannot be opened stay closed. */
  async reopen(signal: AbortSignal): Promise<void> {
    const closed = [...this.#open.keys()].filter((account) => !this.current(account));
    await Promise.allSettled(closed.map((account) => this.open(account, { purpose: "backup", signal })));
  }

  async #connect(account: string, options: OpenOptions): Promise<Session> {
    const session = { ...(await this.#access.open(account, options)), [Symbol.asyncDispose]: async () => {} };
    this.#open.set(account, session);
    return session;
  }

  /** Closes the sessions of all other accounts. Those of a deleted account would keep trying to reconnect. */
  async keepOnly(isWanted: (account: string) => boolean): Promise<void> {
    const dropped = [...this.#open].filter(([account]) => !isWanted(account));
    for (const [account] of dropped) this.#open.delete(account);
    await Promise.allSettled(dropped.map(([, { api }]) => api.connection.close()));
  }

  /** As `SiteAccess.survey`. It also closes the sessions of accounts that no longer exist. */
  async survey(this: KeptSessions<SiteAccess>, signal?: AbortSignal): Promise<SiteSurvey> {
    const survey = await this.#access.survey(signal);
    const ids = new Set(survey.accounts.map(({ id }) => id));
    if (isWholeSurvey(survey)) await this.keepOnly((account) => ids.has(splitIdentity(account).account));
    return survey;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#opening.settled();
    await this.keepOnly(() => false);
  }
}
