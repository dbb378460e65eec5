import type { NatsConnection } from "@nats-io/nats-core";
import type { RelightError } from "../../errors.ts";
import type { Context } from "../../system/context.ts";
import type { Session } from "../session.ts";
import type { AccountNames } from "./account-names.ts";
import type { SiteSurvey } from "./site.ts";
import type { Purpose } from "./user-permissions.ts";

/**
 * Lists accounts and opens them. `SiteAccess` has those that the system account sees, and calls each by its
 * `accountIdentity`. `GivenUsers` has one for each user, and calls it by the user's label.
 */
export interface AccountAccess extends AsyncDisposable {
  /** Undefined without a user of the system account. */
  readonly system: NatsConnection | undefined;
  /** `choose` picks the accounts of a site; default: those with streams. Throws what a survey throws. */
  list(context: Context, choose?: ChooseAccounts): Promise<AccountList>;
  /** The caller closes the session. Throws what `logIn` throws. */
  open(account: string, options: OpenOptions): Promise<Session>;
}

/** Returns values of `accountIdentity`. */
export type ChooseAccounts = (survey: SiteSurvey, system: NatsConnection) => Iterable<string>;

export interface AccountList {
  readonly accounts: readonly string[];
  /** False if an account may be missing from the list although it exists. */
  readonly isComplete: boolean;
  /** Set if the system account has listed them. */
  readonly site?: ListedSite | undefined;
}

export interface ListedSite {
  readonly survey: SiteSurvey;
  readonly names: AccountNames;
  /** Returns why there would be no user to try for an account. */
  readonly lacksWayInto: (id: string, jwt: string | undefined) => Promise<RelightError | undefined>;
}

/** What a user that Relight issues must be allowed to do. */
export interface SessionNeeds {
  readonly purpose: Purpose;
  /** False narrows the user of a restore to JetStream and buckets: see `UserNeeds`. */
  readonly publishes?: boolean | undefined;
}

/** The signal cancels connecting. The session outlasts it. */
export interface OpenOptions extends Context, SessionNeeds {
  /** The account's JWT, which names its signing keys. Default: that of the last survey, else the resolver's. */
  readonly jwt?: string | undefined;
}
