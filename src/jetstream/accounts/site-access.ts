import type { NatsConnection } from "@nats-io/nats-core";
import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { announcedServers } from "../connection/announced-servers.ts";
import type { ConnectionSettings } from "../connection/connection-settings.ts";
import type { Session } from "../session.ts";
import type { AccountAccess, AccountList, ChooseAccounts, OpenOptions } from "./account-access.ts";
import { claimsOf, isExpiredJwt } from "./account-jwt.ts";
import { AccountNames } from "./account-names.ts";
import { logIn, logInAsSystem } from "./log-in.ts";
import type { Logins } from "./logins.ts";
import { readJwt } from "./read-jwts.ts";
import { isWholeSurvey, type SiteSurvey, splitIdentity, streamsOfSite } from "./site.ts";
import { surveySite } from "./survey-site.ts";
import type { SystemLink } from "./system-requests.ts";
import { type WayOptions, WaysIn } from "./ways-in.ts";

export interface SiteAccessOptions extends WayOptions, Pick<Logins, "told"> {
  readonly system: ConnectionSettings;
}

/** The way into all accounts of a site. It holds one connection, to the system account. */
export class SiteAccess implements AccountAccess {
  readonly #options: SiteAccessOptions;
  readonly #ways: WaysIn;
  #system: NatsConnection;
  #survey: SiteSurvey | undefined;
  #names = AccountNames.none;

  private constructor(options: SiteAccessOptions, ways: WaysIn, system: NatsConnection) {
    this.#options = options;
    this.#ways = ways;
    this.#system = system;
  }

  /** Throws CONNECT_FAILED, AUTH_FAILED, CREDENTIALS_INVALID, CANCELLED. */
  static async connect(options: SiteAccessOptions, signal?: AbortSignal): Promise<SiteAccess> {
    const ways = new WaysIn(options);
    await ways.refresh();
    const system = await logInAsSystem({ signal }, { settings: options.system, told: options.told });
    return new SiteAccess(options, ways, system);
  }

  /** {@link survey} replaces it if the client has given up on its servers. */
  get system(): NatsConnection {
    return this.#system;
  }

  /** As of the last survey. */
  get names(): AccountNames {
    return this.#names;
  }

  /** Looks at the site and at the signing keys again. Throws what {@link connect} and `surveySite` throw. */
  async survey(signal?: AbortSignal): Promise<SiteSurvey> {
    if (this.#system.isClosed()) this.#system = await logInAsSystem({ signal }, { settings: this.#options.system });
    if (this.#survey) await this.#ways.refresh();
    this.#survey = await surveySite(this.link(signal));
    this.#names = new AccountNames(this.#survey.accounts);
    this.#options.onNames?.(this.#names);
    return this.#survey;
  }

  async list({ signal }: Context, choose: ChooseAccounts = withStreams): Promise<AccountList> {
    const survey = await this.survey(signal);
    const accounts = [...choose(survey, this.#system)].sort();
    const site = { survey, names: this.#names, lacksWayInto: this.lacksWayInto.bind(this) };
    return { accounts, isComplete: isWholeSurvey(survey), site };
  }

  /**
   * Opens one account in one domain, by its `accountIdentity`. The caller closes the session. It tries signing keys,
   * the given users, scoped keys and the credentials command in this order.
   *
   * Throws NO_CREDENTIALS if none of them is for this account, and else why the first one failed.
   */
  async open(identity: string, { purpose, publishes, signal, ...known }: OpenOptions): Promise<Session> {
    const { account: id, domain } = splitIdentity(identity);
    const jwt = known.jwt ?? (await this.#jwtOf(id, signal));
    const name = (jwt && claimsOf(jwt).name) || id;
    let failure: RelightError | undefined;
    for await (const { settings, isCertain } of this.#ways.into({ id, name, jwt }, { purpose, publishes, domain })) {
      try {
        // The given servers may have died since the system account connected.
        const told = announcedServers(this.#system);
        return await logIn(
          { signal },
          { settings: { ...settings, account: isCertain ? id : undefined }, told, identity },
        );
      } catch (error) {
        if (!isRelightError(error) || signal?.aborted) throw error;
        failure ??=
          jwt !== undefined && error.code === "AUTH_FAILED"
            ? refusedByAccount(error, isExpiredJwt(jwt, clockOf(this.#options).now()))
            : error;
      }
    }
    throw failure ?? this.#ways.noWayInto({ id, name, jwt });
  }

  /** Returns why {@link open} would have no user to try for an account. The servers need not have the account. */
  async lacksWayInto(id: string, jwt: string | undefined): Promise<RelightError | undefined> {
    const wanted = { id, name: id, jwt };
    return (await this.#ways.has(wanted)) ? undefined : this.#ways.noWayInto(wanted);
  }

  async #jwtOf(id: string, signal: AbortSignal | undefined): Promise<string | undefined> {
    const seen = this.#survey?.accounts.find((account) => account.id === id)?.jwt;
    if (seen || !/^A[A-Z2-7]{55}$/.test(id)) return seen ?? undefined;
    return await readJwt(this.link(signal), id, [this.#system.info?.server_id ?? ""]).catch(
      ignoring("PERMISSION_DENIED"),
    );
  }

  /** For requests of the system account. */
  link(signal: AbortSignal | undefined): SystemLink {
    return { system: this.#system, timeoutMs: this.#options.system.timeoutMs, signal, clock: this.#options.clock };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#system.close();
  }
}

/** A server gives no reason, and the flags of an ordinary user are not the hint. */
function refusedByAccount(error: RelightError, isExpired: boolean): RelightError {
  const hint = isExpired
    ? "The account's JWT has expired. Issue it again with the operator's key, and push it."
    : "Check the account's signing key or user. If the account was deleted from these servers, restart them, or issue its JWT again and push it.";
  return new RelightError(error.code, error.message, { cause: error, context: error.context, hint });
}

const withStreams: ChooseAccounts = (survey) => streamsOfSite(survey).keys();
