import type { ConnectionSettings } from "../connection/connection-settings.ts";
import type { AccountNames } from "./account-names.ts";

/** All that flags or an agent's file say about getting into accounts. */
export interface Logins {
  readonly users: readonly GivenUser[];
  /** The user of the system account. */
  readonly system?: ConnectionSettings | undefined;
  /** Instead of `system`, for work that rarely needs that user and must not fail without it. */
  readonly systemOnDemand?: (() => ConnectionSettings) | undefined;
  /** Set if the system account lists the accounts. Otherwise each user stands for one. */
  readonly site?: SiteWays | undefined;
  /** Servers that an earlier connection was told of. They are tried when none of the given ones can be reached. */
  readonly told?: readonly string[] | undefined;
  /** Where given users have landed so far. Work that connects again and again passes the same map each time. */
  readonly homes?: Map<string, string> | undefined;
}

export interface GivenUser {
  /** What a person has named it by: "context prod". No two users have the same one: see {@link withOwnLabels}. */
  readonly label: string;
  /** Called for each connection, because a context may have changed. Throws USAGE, CONTEXT_INVALID. */
  readonly settings: () => ConnectionSettings;
}

/** The ways into the accounts of a site, besides the given users. */
export interface SiteWays {
  /** Servers, TLS and timeouts for the users that are issued or printed. Its own credentials are not used. */
  readonly base: ConnectionSettings;
  /** A directory with seeds of accounts. */
  readonly signingKeys?: string | undefined;
  readonly credentialsCommand?: string | undefined;
  /** Gets the names of each survey. */
  readonly onNames?: ((names: AccountNames) => void) | undefined;
}

/** Numbers a label that comes again: "context prod (2)". Pure. */
export function withOwnLabels<User extends Pick<GivenUser, "label">>(users: readonly User[]): readonly User[] {
  const counts = new Map<string, number>();
  return users.map((user) => {
    const count = (counts.get(user.label) ?? 0) + 1;
    counts.set(user.label, count);
    return count === 1 ? user : { ...user, label: `${user.label} (${count})` };
  });
}
