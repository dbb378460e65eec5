import { isRelightError, RelightError } from "../../errors.ts";
import type { Clock } from "../../system/clock.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { connectedAs } from "../connected-as.ts";
import type { ConnectionSettings, Credentials } from "../connection/connection-settings.ts";
import { loadCredentials } from "../connection/load-credentials.ts";
import { accountOfUser, claimsOf } from "./account-jwt.ts";
import { runCredentialsCommand } from "./credentials-command.ts";
import { type Issuer, issuersOf, issueUser } from "./issue-user.ts";
import { logIn } from "./log-in.ts";
import type { SiteWays } from "./logins.ts";
import { findSigningKeys, type SigningKeys } from "./signing-keys.ts";
import type { UserNeeds } from "./user-permissions.ts";

export interface WayOptions extends SiteWays, Pick<Context, "clock"> {
  /** Users that a person has given. The servers say which account each belongs to. */
  readonly users?: readonly ConnectionSettings[] | undefined;
}

interface Wanted {
  readonly id: string;
  readonly name: string;
  readonly jwt: string | undefined;
}

interface Way {
  readonly settings: ConnectionSettings;
  /** Whether its user cannot belong to another account. */
  readonly isCertain: boolean;
}

/** Who a given user is, or why that is not known. */
type Owner = { readonly account: string; readonly domain: string | null } | RelightError;

/** The ways to get a user of an account. */
export class WaysIn {
  readonly #options: WayOptions;
  #keys: SigningKeys = { keys: new Map(), unreadable: [] };
  readonly #owners = new Map<ConnectionSettings, Promise<Owner>>();
  readonly #failures = new Map<ConnectionSettings, RelightError>();

  constructor(options: WayOptions) {
    this.#options = options;
  }

  /** Reads the signing keys again. Throws CREDENTIALS_INVALID, also for the file of a given user. */
  async refresh(): Promise<void> {
    const { signingKeys, users = [] } = this.#options;
    for (const user of users) await loadCredentials(user, process.env);
    if (signingKeys !== undefined) this.#keys = await findSigningKeys(signingKeys);
  }

  /** The settings to try, the best first. */
  async *into(wanted: Wanted, needs: Omit<UserNeeds, "inboxPrefix">): AsyncGenerator<Way> {
    const { base, users = [], credentialsCommand: command } = this.#options;
    const inDomain = { jsDomain: needs.domain ?? undefined, jsApiPrefix: undefined };
    const servers = base.servers.map(({ userInfo: _, ...server }) => server);
    const issued = (issue: (dedicated: boolean) => Promise<Credentials>): ConnectionSettings => ({
      ...base,
      ...inDomain,
      servers,
      token: undefined,
      contextName: undefined,
      warnings: [],
      credentials: { kind: "issued", issue },
    });
    const all = { ...needs, inboxPrefix: base.inboxPrefix };
    const issuers = issuersOf(wanted, this.#keys, all);
    const by = (issuer: Issuer): Way => {
      return {
        settings: issued((dedicated) => issueUser(issuer, all, { dedicated, now: clockOf(this.#options).now() })),
        isCertain: true,
      };
    };
    // Only these are sure to have the permissions that are needed.
    yield* issuers.filter(({ scope }) => !scope).map(by);
    const owners = await Promise.all(users.map((user) => this.#ownerOf(user)));
    const given = users.flatMap((user, at) => {
      const owner = owners[at];
      if (owner === undefined || isRelightError(owner) || owner.account !== wanted.id) return [];
      return [{ user, isThere: owner.domain === needs.domain }];
    });
    for (const { user } of given.sort((a, b) => Number(b.isThere) - Number(a.isThere))) {
      yield { settings: { ...user, ...inDomain }, isCertain: true };
    }
    yield* issuers.filter(({ scope }) => scope).map(by);
    if (command === undefined) return;
    const request = { id: wanted.id, name: wanted.name, purpose: needs.purpose };
    const run = reusing(clockOf(this.#options), () => runCredentialsCommand(this.#options, command, request));
    yield { settings: issued(run), isCertain: wanted.jwt !== undefined };
  }

  /**
   * Whether {@link into} may find a user, also for an account that the servers do not have yet. A given user counts if
   * its JWT names the account, or if it has none.
   */
  async has(wanted: Wanted): Promise<boolean> {
    const { users = [], credentialsCommand } = this.#options;
    if (credentialsCommand !== undefined) return true;
    if (issuersOf(wanted, this.#keys, { purpose: "backup", domain: null }).length > 0) return true;
    for (const user of users) {
      const { jwt } = await loadCredentials(user, process.env);
      const owner = jwt === undefined ? await this.#ownerOf(user) : { account: accountOfUser(jwt) };
      if (!isRelightError(owner) && owner.account === wanted.id) return true;
    }
    return false;
  }

  /** Says why {@link into} had nothing to try. */
  noWayInto({ id, jwt }: Wanted): RelightError {
    const { signingKeys } = this.#options;
    const [unreadable] = this.#keys.unreadable;
    const [failure] = this.#failures.values();
    const isInJwt = jwt !== undefined || /^A[A-Z2-7]{55}$/.test(id);
    const reasons = [
      signingKeys !== undefined && isInJwt
        ? `no key below ${signingKeys} may issue its users`
        : "none of the given users belongs to it",
      ...(unreadable === undefined || !isInJwt ? [] : [`${unreadable} cannot be read`]),
      ...(failure === undefined ? [] : [`one user has no known account: ${failure.message}`]),
    ];
    return new RelightError("NO_CREDENTIALS", reasons.join("; "), {
      context: { account: id },
      hint: isInJwt ? undefined : "Add a user of the account with --account-context, or use --credentials-command.",
    });
  }

  /** A user that was refused is asked again, because a restore may have brought its account back since. */
  async #ownerOf(user: ConnectionSettings): Promise<Owner> {
    const asking = this.#owners.get(user) ?? askOwner(user);
    this.#owners.set(user, asking);
    const owner = await asking;
    if (!isRelightError(owner)) this.#failures.delete(user);
    else this.#failures.set(user, owner);
    if (isRelightError(owner, "AUTH_FAILED", "CONNECT_FAILED", "CREDENTIALS_INVALID")) this.#owners.delete(user);
    return owner;
  }
}

async function askOwner(user: ConnectionSettings): Promise<Owner> {
  try {
    await using session = await logIn({}, { settings: user });
    const { account, server } = await connectedAs(session.api, { timeoutMs: user.timeoutMs });
    if (account !== undefined) return { account, domain: /^\$JS\.([^.]+)\.API$/.exec(server.api)?.[1] ?? null };
    return new RelightError("PERMISSION_DENIED", "it may not publish to $SYS.REQ.USER.INFO");
  } catch (error) {
    if (isRelightError(error)) return error;
    throw error;
  }
}

/** Each large stream has a connection of its own. These share a user while it is new, so the command runs less often. */
function reusing(clock: Clock, run: () => Promise<Credentials>): (dedicated: boolean) => Promise<Credentials> {
  let last: { readonly credentials: Credentials; readonly until: number } | undefined;
  return async (dedicated) => {
    if (dedicated && last && clock.now() < last.until) return last.credentials;
    const credentials = await run();
    const expires = (credentials.kind === "jwt" && claimsOf(credentials.jwt.value).exp) || Number.POSITIVE_INFINITY;
    last = { credentials, until: clock.now() + Math.min(60_000, (expires * 1_000 - clock.now()) / 10) };
    return credentials;
  };
}
