/** What the system account sees of a site. It has nothing that changes with each message, and no secret. */
export interface Site {
  /** The JWTs of the operators that the servers trust. Empty if the accounts are in a configuration file. */
  readonly operators: readonly string[];
  readonly systemAccount: string | null;
  readonly servers: readonly SiteServer[];
  readonly accounts: readonly SiteAccount[];
}

export interface SiteServer {
  /** Its address, if the server has no name in its configuration. */
  readonly name: string;
  readonly version: string;
  readonly cluster: string | null;
  readonly domain: string | null;
  readonly tags: readonly string[];
  /** Null if JetStream is off. */
  readonly jetstream: { readonly maxMemory: number; readonly maxStorage: number } | null;
  /** Further settings under the names that VARZ has for them: ports, limits, routes and gateways. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** The leaf nodes at it that do not share the system account, once for each of their accounts. */
  readonly leaves?: readonly SiteLeaf[] | undefined;
}

/** What a hub sees of a leaf node's connection. */
export interface SiteLeaf {
  /** Null if it has none in its configuration. */
  readonly name: string | null;
  readonly domain: string | null;
  /** The id of the hub's account. */
  readonly account: string;
}

export interface SiteAccount {
  /** What the servers call it: its public key in operator mode, else its name. */
  readonly id: string;
  /** The name in its JWT, else its id. Several accounts may have the same one. */
  readonly name: string;
  readonly jwt: string | null;
  /** The JetStreams that serve the account, each with the names of its streams there. */
  readonly domains: readonly { readonly domain: string | null; readonly streams: readonly string[] }[];
}

/** A part of the site that could not be seen, so accounts or streams may be missing. */
export interface SiteGap {
  /** "server n2", or the id of an account. */
  readonly about: string;
  readonly text: string;
}

export interface SiteSurvey extends Site {
  /** Empty if all that is known to exist has answered. */
  readonly gaps: readonly SiteGap[];
  /** Whether every account was listed. Memory, cache and URL resolvers only show those that a server has loaded. */
  readonly listsAll: boolean;
  /** The ids of accounts with a valid JWT that no full resolver has, although there is one. */
  readonly unlisted?: readonly string[] | undefined;
}

/** Whether a server connects to a hub. */
export const isLeaf = ({ settings }: Pick<SiteServer, "settings">): boolean =>
  Boolean((settings.leaf as { readonly remotes?: unknown } | undefined)?.remotes);

/** Whether an account that the survey lacks does not exist. */
export const isWholeSurvey = ({ listsAll, gaps }: SiteSurvey): boolean => listsAll && gaps.length === 0;

/** An account in one JetStream domain as repositories name it: "APP", "APP@hub", or the same with a public key. */
export const accountIdentity = (account: string, domain: string | null): string =>
  domain === null ? account : `${account}@${domain}`;

/** The parts of an {@link accountIdentity}. */
export function splitIdentity(identity: string): { readonly account: string; readonly domain: string | null } {
  const at = identity.lastIndexOf("@");
  return at < 0
    ? { account: identity, domain: null }
    : { account: identity.slice(0, at), domain: identity.slice(at + 1) };
}

/** The names of the streams by {@link accountIdentity}. It has only accounts with streams. */
export function streamsOfSite({ accounts }: Pick<Site, "accounts">): ReadonlyMap<string, readonly string[]> {
  return new Map(
    accounts.flatMap(({ id, domains }) =>
      domains.flatMap(({ domain, streams }) => (streams.length > 0 ? [[accountIdentity(id, domain), streams]] : [])),
    ),
  );
}
