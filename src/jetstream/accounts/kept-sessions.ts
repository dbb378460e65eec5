import type { Session } from "../session.ts";
import type { SiteSurvey } from "./site.ts";
import type { OpenOptions, SiteAccess } from "./site-access.ts";

/** A `SiteAccess` whose sessions stay open for the next use, as following needs. It closes them, but not the access. */
export class KeptSessions implements AsyncDisposable {
  readonly #access: SiteAccess;
  readonly #opening = new Map<string, Promise<Session>>();
  readonly #open = new Map<string, Session>();

  constructor(access: SiteAccess) {
    this.#access = access;
  }

  get system(): SiteAccess["system"] {
    return this.#access.system;
  }

  /** Those that have been opened, and that their client has not given up. */
  get sessions(): readonly Session[] {
    return [...this.#open.values()].filter(({ api }) => !api.connection.isClosed());
  }

  /** Also closes the sessions of accounts that no longer exist, which would try to reconnect. */
  async survey(signal?: AbortSignal): Promise<SiteSurvey> {
    const survey = await this.#access.survey(signal);
    const ids = new Set(survey.accounts.map(({ id }) => id));
    for (const { api } of survey.listsAll && survey.gaps.length === 0 ? this.sessions : []) {
      if (api.account !== undefined && !ids.has(api.account)) await api.connection.close();
    }
    return survey;
  }

  /** As `SiteAccess.open`, but disposing of the result does nothing. Use it for one purpose only. */
  async open(identity: string, options: OpenOptions): Promise<Session> {
    let session = this.#open.get(identity);
    if (session === undefined || session.api.connection.isClosed()) {
      const opening = this.#opening.get(identity) ?? this.#access.open(identity, options);
      this.#opening.set(identity, opening);
      session = await opening.finally(() => this.#opening.delete(identity));
      this.#open.set(identity, session);
    }
    return { ...session, [Symbol.asyncDispose]: async () => {} };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.#opening.values());
    await Promise.all(this.sessions.map((session) => session[Symbol.asyncDispose]()));
  }
}
