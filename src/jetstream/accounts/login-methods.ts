import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { Clock } from "../../system/clock.ts";
import { type Context, clockOf } from "../../system/context.ts";
import type { ConnectionSettings, Credentials } from "../connection/connection-settings.ts";
import { loadCredentials } from "../connection/load-credentials.ts";
import { isPostQuantum, unsupportedKey } from "../connection/post-quantum.ts";
import type { Witness } from "../landing.ts";
import { accountOfUser, calloutOf, claimsOf } from "./account-jwt.ts";
import { isAccountKey } from "./account-key.ts";
import { type CredentialsRequest, commandFailed, runCredentialsCommand } from "./credentials-command.ts";
import { calloutHint } from "./explain-refusal.ts";
import { type Issuer, issuersOf, issueUser } from "./issue-user.ts";
import { signersOf } from "./jwt-signers.ts";
import type { SiteWays } from "./logins.ts";
import { findSigningKeys, type SigningKeys } from "./signing-keys.ts";
import { type Owner, UserOwners } from "./user-owners.ts";
import { isEnough, type UserNeeds } from "./user-permissions.ts";

export interface WayOptions extends SiteWays, Pick<Context, "clock"> {
  /** Users that a person has given. The servers say which account each belongs to. */
  readonly users?: readonly ConnectionSettings[] | undefined;
}

interface Wanted {
  readonly id: string;
  readonly name: string;
  readonly jwt: string | undefined;
}

/** What the system account knows. */
export interface SiteKnowledge {
  readonly witness: Witness;
  jwtOf(account: string): Promise<string | undefined>;
}

/** A given user that leads into an account, or should. */
interface Candidate {
  readonly user: ConnectionSettings;
  /** Undefined if the servers have not put it there so far. */
  readonly owner?: Owner;
}

const configuredHint = `Add a user for this account with ${Flag.accountContext}, or use ${Flag.credentialsCommand}. With auth callout, the user must be assigned to this account.`;

/** The ways to get a user of an account. */
export class LoginMethods {
  readonly #options: WayOptions;
  readonly #site: SiteKnowledge;
  readonly #owners: UserOwners;
  #keys: SigningKeys = { keys: new Map(), unreadable: [] };
  /** The account in the JWT of each given user that has one. */
  readonly #issuedIn = new Map<ConnectionSettings, string | undefined>();
  readonly #failures = new Map<ConnectionSettings, RelightError>();

  constructor(options: WayOptions, site: SiteKnowledge) {
    this.#options = options;
    this.#site = site;
    this.#owners = new UserOwners(site.witness);
  }

  /** Reads the signing keys again. Throws CREDENTIALS_INVALID, also for the file of a given user. */
  async refresh(): Promise<void> {
    const { signingKeys, users = [] } = this.#options;
    for (const user of users) {
      const { jwt } = (await loadCredentials(user, process.env).catch(ignoring("KEY_UNSUPPORTED"))) ?? {};
      this.#issuedIn.set(user, jwt && accountOfUser(jwt));
    }
    if (signingKeys !== undefined) this.#keys = await findSigningKeys(signingKeys);
  }

  /** The settings to try, the best first. Any of them may land in another account. Throws CANCELLED. */
  async into(context: Context, wanted: Wanted, needs: Omit<UserNeeds, "inboxPrefix">): Promise<ConnectionSettings[]> {
    const { base, credentialsCommand: command } = this.#options;
    const clock = clockOf(this.#options);
    const inDomain = { jsDomain: needs.domain ?? undefined, jsApiPrefix: undefined };
    const servers = base.servers.map(({ userInfo: _, ...server }) => server);
    const issued = (issue: Issue): ConnectionSettings => ({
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
    const by = (issuer: Issuer): ConnectionSettings =>
      issued((dedicated) => issueUser(issuer, all, { dedicated, now: clock.now() }));
    const plain = issuers.filter(({ scope }) => !scope).map(by);
    const scoped = issuers.filter(({ scope }) => scope).map(by);
    const request = { id: wanted.id, name: wanted.name, purpose: needs.purpose };
    const printed = command ? [issued(reusing(clock, (signal) => this.#run({ clock, signal }, command, request)))] : [];
    const rank = ({ owner }: Candidate): number => (owner ? Number(owner.domain !== needs.domain) : 2);
    const candidates = (await this.#candidates(context, wanted)).sort((a, b) => rank(a) - rank(b));
    const given = (isWanted: (candidate: Candidate) => boolean): ConnectionSettings[] =>
      candidates.filter(isWanted).map(({ user }) => ({ ...user, ...inDomain }));
    // A callout does not know the users that Relight issues, and replaces their permissions.
    if (calloutOf(wanted.jwt)) return [...given(() => true), ...printed, ...plain, ...scoped];
    const isAble = ({ owner }: Candidate): boolean => !!owner?.told && isEnough(owner.told.permissions?.publish, all);
    return [...given(isAble), ...plain, ...given((one) => !isAble(one)), ...scoped, ...printed];
  }

  /** Whether {@link into} may find a user, also for an account that the servers do not have yet. */
  async has(wanted: Wanted): Promise<boolean> {
    if (this.#options.credentialsCommand !== undefined) return true;
    if (issuersOf(wanted, this.#keys, { purpose: "backup", domain: null }).length > 0) return true;
    return [...this.#issuedIn.values()].includes(wanted.id) || (await this.#candidates({}, wanted)).length > 0;
  }

  /** Says why {@link into} had nothing to try. */
  noWayInto({ id, jwt }: Wanted): RelightError {
    const { signingKeys } = this.#options;
    const [unreadable] = this.#keys.unreadable;
    const [failure] = this.#failures.values();
    const isInJwt = jwt !== undefined || isAccountKey(id);
    if (this.#keys.hasPostQuantum && (jwt ? signersOf(jwt) : [id]).some(isPostQuantum)) {
      const { message, hint } = unsupportedKey("the account uses");
      return new RelightError(
        "NO_CREDENTIALS",
        `${message}, and ${signingKeys} contains no other key for the account`,
        {
          context: { account: id },
          hint,
        },
      );
    }
    const reasons = [
      signingKeys !== undefined && isInJwt
        ? `no signing key for this account was found in ${signingKeys}`
        : "none of the specified users belongs to this account",
      ...(unreadable === undefined || !isInJwt ? [] : [`cannot read ${unreadable}`]),
      ...(failure === undefined
        ? []
        : [`one of the specified users could not be matched to an account: ${failure.message}`]),
    ];
    const defaultHint = isInJwt ? undefined : configuredHint;
    return new RelightError("NO_CREDENTIALS", reasons.join(". Also, "), {
      context: { account: id },
      hint: calloutOf(jwt) ? calloutHint : defaultHint,
    });
  }

  /** Throws CREDENTIALS_INVALID, also for a user that no callout can bring into the account. */
  async #run(context: Context, command: string, request: CredentialsRequest): Promise<Credentials> {
    const credentials = await runCredentialsCommand(context, command, request);
    const issuedIn = credentials.kind === "jwt" ? accountOfUser(credentials.jwt.value) : undefined;
    const other = issuedIn === undefined || issuedIn === request.id ? undefined : await this.#site.jwtOf(issuedIn);
    if (other !== undefined && !calloutOf(other))
      throw commandFailed(`returned a user from a different account (${issuedIn})`);
    return credentials;
  }

  async #candidates({ signal }: Context, { id }: Wanted): Promise<Candidate[]> {
    const { users = [], clock } = this.#options;
    const look = async (user: ConnectionSettings): Promise<Candidate[]> => {
      const issuedIn = this.#issuedIn.get(user);
      const owner = await this.#owners.of({ signal, clock }, user, issuedIn === id);
      if (isRelightError(owner)) this.#failures.set(user, owner);
      else this.#failures.delete(user);
      if (!isRelightError(owner) && owner.account === id) return [{ user, owner }];
      if (issuedIn === id) return [{ user }];
      // The callout of another account may put it here, once that account and its service are back.
      const callout = isRelightError(owner) && issuedIn ? calloutOf(await this.#site.jwtOf(issuedIn)) : undefined;
      return callout?.allowed_accounts?.some((one) => one === id || one === "*") ? [{ user }] : [];
    };
    return (await Promise.all(users.map(look))).flat();
  }
}

type Issue = Extract<Credentials, { kind: "issued" }>["issue"];

/** Each large stream has a connection of its own. These share a user while it is new, so the command runs less often. */
function reusing(clock: Clock, run: (signal: AbortSignal | undefined) => Promise<Credentials>): Issue {
  let last: { readonly credentials: Credentials; readonly until: number } | undefined;
  return async (dedicated, signal) => {
    if (dedicated && last && clock.now() < last.until) return last.credentials;
    const credentials = await run(signal);
    const expires = (credentials.kind === "jwt" && claimsOf(credentials.jwt.value).exp) || Number.POSITIVE_INFINITY;
    last = { credentials, until: clock.now() + Math.min(60_000, (expires * 1_000 - clock.now()) / 10) };
    return credentials;
  };
}
