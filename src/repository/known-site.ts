import type { SeenServer } from "../jetstream/seen-server.ts";
import type { SitePlace } from "./store/site-store.ts";

/** One site of a repository. See docs/design/sites.md. */
export interface KnownSite extends SitePlace {
  /** Random. A site has the same one in every copy of the repository. */
  readonly id: string;
  readonly name: string;
  /** A person has chosen the name. */
  readonly isNamed?: true | undefined;
  /** The number of its newest note. 0: it has none, so all that is known comes from its snapshots. */
  readonly version: number;
  /** The servers that it was found on, oldest first. */
  readonly stays: readonly Stay[];
  /** Servers that it has moved away from. */
  readonly left?: readonly SeenServer[] | undefined;
  /** `moved-in`: another site has taken its servers. `removed`: somebody has deleted its backups. */
  readonly ended?: "moved-in" | "removed" | undefined;
}

/** A time in which a site was on the same servers. A restart begins a new one, because it looks like other servers. */
export interface Stay {
  /** By the store's clock; RFC 3339. */
  readonly since: string;
  readonly servers: readonly SeenServer[];
  /** A restore was the first to meet these servers, so they may hold a mere copy of the site. */
  readonly isRestored?: true | undefined;
  /** Set if the site got its name from somebody who meant these servers. */
  readonly formerName?: string | undefined;
  /** Only snapshots tell of it, and no backup has continued them yet. */
  readonly isGuessed?: true | undefined;
}

/** All servers that a site was found on, the latest first. Pure. */
export const serversOf = ({ stays }: Pick<KnownSite, "stays">): readonly SeenServer[] =>
  stays.toReversed().flatMap(({ servers }) => servers);

/** A name stands in commands, and must not be taken for a flag. */
export const isSiteName = (name: string): boolean => /^\w[\w.-]{0,62}$/.test(name);

/** Whether an agent has made it for servers that it could not reach. Only their addresses are known. Pure. */
export const isUnseen = ({ stays }: Pick<KnownSite, "stays">): boolean =>
  stays.length > 0 && stays.every(({ servers, isGuessed }) => !isGuessed && servers.every(({ id }) => id === ""));
