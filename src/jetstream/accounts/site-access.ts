import type { NatsConnection } from "@nats-io/nats-core";
import { ignoring, isRelightError, type RelightError } from "../../errors.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import { announcedServers } from "../connection/announced-servers.ts";
import type { ConnectionSettings } from "../connection/connection-settings.ts";
import type { Asked, Witness } from "../landing.ts";
import type { Session } from "../session.ts";
import type { AccountAccess, AccountList, ChooseAccounts, OpenOptions } from "./account-access.ts";
import { accountOfUser, claimsOf } from "./account-jwt.ts";
import { isAccountKey } from "./account-key.ts";
import { AccountNames } from "./account-names.ts";
import { explainRefusal } from "./explain-refusal.ts";
import { logIn, logInAsSystem } from "./log-in.ts";
import { LoginMethods, type WayOptions } from "./login-methods.ts";
import type { Logins } from "./logins.ts";
import { readJwt } from "./read-jwts.ts";
import { isWholeSurvey, type SiteSurvey, splitIdentity, streamsOfSite } from "./site.ts";
import { surveySite } from "./survey-site.ts";
import type { SystemLink } from "./system-requests.ts";
import { accountByJwt, accountSeenBySystem, requireSameServers } from "./system-witness.ts";
import { withSystemAccount } from "./with-system-account.ts";

export interface SiteAccessOptions extends WayOptions, Pick<Logins, "told"> {
  readonly system: ConnectionSettings;
}

/** The way into all accounts of a site. It holds one connection, to the system account. */
export class SiteAccess implements AccountAccess {
  readonly #options: SiteAccessOptions;
  readonly #ways: LoginMethods;
  #system: NatsConnection;
  #survey: SiteSurvey | undefined;
  #names = AccountNames.none;
  #expected: ReadonlyMap<string, string | null> = new Map();

  private constructor(options: SiteAccessOptions, ways: LoginMethods, system: NatsConnection) {
    this.#options = options;
    this.#ways = ways;
    this.#system = system;
  }

  /** Throws CONNECT_FAILED, AUTH_FAILED, CREDENTIALS_INVALID, CANCELLED. */
  static async connect(options: SiteAccessOptions, signal?: AbortSignal): Promise<SiteAccess> {
    const ways = new LoginMethods(options, {
      witness: (connection, jwt) => access.#witness(connection, jwt),
      jwtOf: async (id) =>
        (await access.#jwtOf(id, undefined).catch(ignoring())) ?? access.#expected.get(id) ?? undefined,
    });
    await ways.refresh();
    const system = await logInAsSystem({ signal }, { settings: options.system, told: options.told });
    const access: SiteAccess = new SiteAccess(options, ways, system);
    return access;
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
   * Opens one account in one domain, by its `accountIdentity`. The caller closes the session. It takes the first way
   * in whose user the server puts into that account.
   *
   * Throws NO_CREDENTIALS if there is no way to try, and else why the first one failed.
   */
  async open(identity: string, { purpose, publishes, signal, ...known }: OpenOptions): Promise<Session> {
    const { account: id, domain } = splitIdentity(identity);
    const jwt = known.jwt ?? (await this.#jwtOf(id, signal));
    const wanted = { id, name: (jwt && claimsOf(jwt).name) || id, jwt };
    const witness: Witness = (connection, userJwt) => this.#witness(connection, userJwt);
    let failure: RelightError | undefined;
    for (const settings of await this.#ways.into({ signal }, wanted, { purpose, publishes, domain })) {
      try {
        // The given servers may have died since the system account connected.
        const told = announcedServers(this.#system);
        await using opening = new ResourceStack();
        const session = opening.use(
          await logIn({ signal }, { settings: { ...settings, account: id }, told, identity, witness }),
        );
        await requireSameServers(this.link(signal), session.api.connection);
        opening.move();
        return withSystemAccount(session, { settings: () => this.#options.system, shared: () => this.#system });
      } catch (error) {
        if (!isRelightError(error) || signal?.aborted) throw error;
        failure ??= explainRefusal(error, wanted, clockOf(this.#options).now());
      }
    }
    throw failure ?? this.#ways.noWayInto(wanted);
  }

  /** Tells the JWTs of accounts that the servers may not have yet. Their auth callouts may lead into other accounts. */
  expect(jwts: ReadonlyMap<string, string | null>): void {
    this.#expected = jwts;
  }

  /** Returns why {@link open} would have no user to try for an account. The servers need not have the account. */
  async lacksWayInto(id: string, jwt: string | undefined): Promise<RelightError | undefined> {
    const wanted = { id, name: id, jwt };
    return (await this.#ways.has(wanted)) ? undefined : this.#ways.noWayInto(wanted);
  }

  async #witness(connection: Asked, userJwt: string | undefined): Promise<string | undefined> {
    // A session may outlast this access.
    const login = { settings: this.#options.system, told: announcedServers(this.#system) };
    const own = this.#system.isClosed() ? await logInAsSystem({}, login) : undefined;
    await using _ = own && { [Symbol.asyncDispose]: () => own.close() };
    const link = { ...this.link(undefined), system: own ?? this.#system };
    const seen = await accountSeenBySystem(link, connection);
    const issuedIn = userJwt && accountOfUser(userJwt);
    if (seen !== undefined || !issuedIn) return seen;
    // The account may have got a callout since the last survey.
    const accountJwt = await readJwt(link, issuedIn, [connection.info?.server_id ?? ""]).catch(ignoring());
    return accountByJwt(connection, userJwt, accountJwt);
  }

  async #jwtOf(id: string, signal: AbortSignal | undefined): Promise<string | undefined> {
    const seen = this.#survey?.accounts.find((account) => account.id === id)?.jwt;
    if (seen || !isAccountKey(id)) return seen ?? undefined;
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

const withStreams: ChooseAccounts = (survey) => streamsOfSite(survey).keys();
