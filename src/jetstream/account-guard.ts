import type { NatsConnection } from "@nats-io/nats-core";
import { RelightError } from "../errors.ts";
import { type Asked, findLanding, type Landing, type LandingSearch } from "./landing.ts";
import { LoginGate, loginOf } from "./login-gate.ts";

const guards = new WeakMap<object, AccountGuard>();

/** Where the server has put a connection at its last login. Undefined if it has no guard. */
export const landingOf = (connection: object): Landing | undefined => guards.get(connection)?.landing;

/** How often a login is asked about if an answer may have been lost. */
const maxSearches = 3;

/** Keeps all logins of one user in the account of the first: its reconnects, and its further connections. */
export class AccountGuard {
  landing: Landing;
  readonly #connection: NatsConnection;
  readonly #search: LandingSearch;
  readonly #gate: LoginGate;

  private constructor(connection: NatsConnection, search: LandingSearch, login: string, landing: Landing) {
    this.landing = landing;
    this.#connection = connection;
    this.#search = search;
    this.#gate = new LoginGate(connection, login);
    guards.set(connection, this);
    if (!connection.isClosed()) void this.#watch();
  }

  /** Finds out where a new connection has landed. `search.jwt` is read anew for each login. */
  static async of(connection: NatsConnection, search: LandingSearch): Promise<AccountGuard> {
    for (let searches = 1; ; searches++) {
      const login = loginOf(connection);
      const landing = await findLanding(connection, search);
      const isLast = login === loginOf(connection) || connection.isClosed() || searches === maxSearches;
      if (isLast) return new AccountGuard(connection, search, login, landing);
    }
  }

  /** Throws NO_CREDENTIALS unless a further connection has landed in the same account. `jwt`: that of its user. */
  async requireSame(further: Asked, jwt: string | undefined): Promise<void> {
    const greeted = further.info?.remote_account;
    if (greeted !== undefined && greeted === this.landing.account) return;
    const landing = await this.#find(further, { ...this.#search, jwt });
    // The user may have been allowed to ask since.
    if (landing.account !== undefined && this.landing.account === undefined) {
      this.landing = await findLanding(this.#connection, this.#search);
    }
    const refusal = this.#judge(landing, "an additional connection");
    if (refusal) throw refusal;
  }

  async #watch(): Promise<void> {
    const statuses = this.#connection.status();
    if (!this.#gate.isOpen) void this.#checkLogin();
    for await (const { type } of statuses) {
      if (type === "reconnecting") this.#gate.lose();
      if (type === "reconnect") void this.#checkLogin();
    }
  }

  async #checkLogin(): Promise<void> {
    const { direct } = this.#gate;
    const login = loginOf(direct);
    const landing = await this.#find(direct, this.#search);
    if (direct.info === undefined || login !== loginOf(direct)) return;
    const refusal = this.#judge(landing, "the reconnected user");
    if (refusal) return this.#gate.refuse(refusal);
    if (landing.account !== undefined) this.landing = landing;
    this.#gate.admit(login);
  }

  /** A server that has just started may be too busy for the first question. */
  async #find(connection: Asked, search: LandingSearch): Promise<Landing> {
    const login = loginOf(connection);
    for (let searches = 1; ; searches++) {
      const landing = await findLanding(connection, search);
      const isLast = this.landing.account === undefined || login !== loginOf(connection) || searches === maxSearches;
      if (landing.account !== undefined || isLast) return landing;
    }
  }

  #judge(next: Landing, what: string): RelightError | undefined {
    const first = this.landing;
    if (next.account === first.account) return undefined;
    // In a cluster of mixed versions, only some servers name the account of an ordinary user.
    const unnamed = [first, next].find(({ account }) => account === undefined);
    if (unnamed && !unnamed.mayHaveCallout && !this.#search.witness) return undefined;
    const place = ({ account }: Landing): string =>
      account === undefined ? "an unknown account" : `account ${account}`;
    return new RelightError("NO_CREDENTIALS", `${what} was assigned to ${place(next)} instead of ${place(first)}`, {
      context: { reached: next.account },
      hint: "If the servers use auth callout, make sure that it always assigns this user to the same account.",
    });
  }
}
