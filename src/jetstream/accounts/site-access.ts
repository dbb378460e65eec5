import type { NatsConnection } from "@nats-io/nats-core";
import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { connectedAs } from "../connected-as.ts";
import { announcedServers } from "../connection/announced-servers.ts";
import { connect, openSettingsSession } from "../connection/connect.ts";
import type { ConnectionSettings } from "../connection/connection-settings.ts";
import { orAnnouncedServers } from "../connection/with-announced-servers.ts";
import type { Session } from "../session.ts";
import { claimsOf, isExpiredJwt } from "./account-jwt.ts";
import { AccountNames } from "./account-names.ts";
import { readJwt } from "./read-jwts.ts";
import { accountIdentity, type SiteSurvey, splitIdentity } from "./site.ts";
import { surveySite } from "./survey-site.ts";
import type { SystemLink } from "./system-requests.ts";
import type { Purpose } from "./user-permissions.ts";
import { type WayOptions, WaysIn } from "./ways-in.ts";

export interface SiteAccessOptions extends WayOptions {
  readonly system: ConnectionSettings;
  /** Servers that an earlier connection was told of. They are tried when none of the given ones can be reached. */
  readonly told?: readonly string[] | undefined;
  /** Gets the names of each survey. */
  readonly onNames?: ((names: AccountNames) => void) | undefined;
}

export interface OpenOptions {
  readonly purpose: Purpose;
  /** The account's JWT, which names its signing keys. Default: that of the last survey, else the resolver's. */
  readonly jwt?: string | undefined;
  /** False narrows the user of a restore to JetStream and buckets: see `UserNeeds`. */
  readonly publishes?: boolean | undefined;
  /** Cancels connecting. The session outlasts it. */
  readonly signal?: AbortSignal | undefined;
}

/** Sessions of many accounts. `account` is an `accountIdentity`. */
export interface SiteSessions extends AsyncDisposable {
  readonly sessions: readonly { readonly account: string; readonly session: Session }[];
  readonly unreachable: readonly { readonly account: string; readonly error: RelightError }[];
}

/** The way into all accounts of a site. It holds one connection, to the system account. */
export class SiteAccess implements AsyncDisposable {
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
    return new SiteAccess(
      options,
      ways,
      await orAnnouncedServers(
        options.system,
        () => options.told,
        (to) => connectSystem(to, signal),
      ),
    );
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
    if (this.#system.isClosed()) this.#system = await connectSystem(this.#options.system, signal);
    if (this.#survey) await this.#ways.refresh();
    this.#survey = await surveySite(this.link(signal));
    this.#names = new AccountNames(this.#survey.accounts);
    this.#options.onNames?.(this.#names);
    return this.#survey;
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
        return await orAnnouncedServers(
          { ...settings, account: isCertain ? id : undefined },
          () => announcedServers(this.#system),
          (to) => openInDomain(to, identity, signal),
        );
      } catch (error) {
        if (!isRelightError(error) || signal?.aborted) throw error;
        failure ??= jwt !== undefined && error.code === "AUTH_FAILED" ? refusedByAccount(error, jwt) : error;
      }
    }
    throw failure ?? this.#ways.noWayInto({ id, name, jwt });
  }

  /** Returns why {@link open} would have no user to try for an account. The servers need not have the account. */
  async lacksWayInto(id: string, jwt: string | undefined): Promise<RelightError | undefined> {
    const wanted = { id, name: id, jwt };
    return (await this.#ways.has(wanted)) ? undefined : this.#ways.noWayInto(wanted);
  }

  /** Opens many accounts at once, for work that needs them all the time. Throws CANCELLED. */
  async openAll(identities: Iterable<string>, options: Omit<OpenOptions, "jwt">): Promise<SiteSessions> {
    await using opening = new AsyncDisposableStack();
    const sessions: SiteSessions["sessions"][number][] = [];
    const unreachable: SiteSessions["unreachable"][number][] = [];
    await inParallel([...identities], 8, async (account) => {
      try {
        if (!options.signal?.aborted)
          sessions.push({ account, session: opening.use(await this.open(account, options)) });
      } catch (error) {
        if (!isRelightError(error)) throw error;
        unreachable.push({ account, error });
      }
    });
    if (options.signal?.aborted) throw new RelightError("CANCELLED", "connecting was cancelled");
    for (const list of [sessions, unreachable]) list.sort((a, b) => (a.account < b.account ? -1 : 1));
    const resources = opening.move();
    return { sessions, unreachable, [Symbol.asyncDispose]: () => resources.disposeAsync() };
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
    return { system: this.#system, timeoutMs: this.#options.system.timeoutMs, signal };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#system.close();
  }
}

/** A server gives no reason, and the flags of an ordinary user are not the cure. */
function refusedByAccount(error: RelightError, jwt: string): RelightError {
  const hint = isExpiredJwt(jwt)
    ? "The account's JWT has expired. Issue it again with the operator's key, and push it."
    : "Check the account's signing key or user. If the account was deleted from these servers, restart them, or issue its JWT again and push it.";
  return new RelightError(error.code, error.message, { cause: error, context: error.context, hint });
}

async function connectSystem(settings: ConnectionSettings, signal: AbortSignal | undefined): Promise<NatsConnection> {
  return await connect(settings, { signal }).catch((error: unknown) => {
    if (!isRelightError(error, "AUTH_FAILED")) throw error;
    throw new RelightError("AUTH_FAILED", `the system account's user is ${error.message}`, {
      cause: error,
      context: error.context,
      hint: "Check --system-creds, --system-nkey, --system-user and --system-password, or --system-context.",
    });
  });
}

/** Streams must never be stored under the name of another account or domain, so the session is checked. */
async function openInDomain(settings: ConnectionSettings, identity: string, signal?: AbortSignal): Promise<Session> {
  const { account, domain } = splitIdentity(identity);
  await using opening = new AsyncDisposableStack();
  const session = opening.use(await openSettingsSession(settings, { signal }));
  const { api } = session;
  const reached = accountIdentity(
    settings.account ?? (await connectedAs(api, { timeoutMs: api.timeoutMs })).account ?? account,
    settings.jsDomain ?? (api.connection.info as { readonly domain?: string } | undefined)?.domain ?? null,
  );
  if (reached !== identity) {
    const message =
      splitIdentity(reached).account === account
        ? `its streams are ${domain === null ? "in no domain" : `in the domain ${domain}`}, which this server does not reach`
        : `its credentials belong to the account ${splitIdentity(reached).account}`;
    throw new RelightError("NO_CREDENTIALS", message);
  }
  opening.move();
  return session;
}
