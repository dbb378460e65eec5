import { type SeenServer, shareProcess } from "../jetstream/seen-server.ts";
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
  /** When it last went over to other servers, by a move or by their backup; RFC 3339. */
  readonly movedAt?: string | undefined;
  /** The id of the site that has moved onto its servers. */
  readonly successor?: string | undefined;
  /** What its successor has yet to settle. Undefined once the operator has released these backups. */
  readonly takeover?: Takeover | undefined;
  /** What a person has to decide about its servers. */
  readonly question?: Question | undefined;
  /** A person has said that it is a site of its own. */
  readonly isConfirmed?: true | undefined;
  /** A person has dismissed its claim to another site, and it has had no backup since. */
  readonly isDormant?: true | undefined;
}

/** The streams of an ended site whose last backups may have messages that its successor lacks, as "ACCOUNT/STREAM". */
export interface Takeover {
  /** No backup of the successor has compared them with the servers yet. */
  readonly uncompared: readonly string[];
  /** That comparison has found a loss. */
  readonly lacking: readonly string[];
}

export interface Question {
  /**
   * `claim`: its servers look like another site, or were given that site's name. `new`: an agent has begun to back them
   * up as this site. `name`: an agent's file calls them otherwise.
   */
  readonly kind: "claim" | "new" | "name";
  /** RFC 3339. */
  readonly since: string;
  /** The id of the site that they claim to be, or may have replaced. */
  readonly site?: string | undefined;
  /** Set if they were that site until this time, and other servers have been backed up as it since; RFC 3339. */
  readonly displacedAt?: string | undefined;
  /** They have not even been restarted since, so those others did not replace lost servers. */
  readonly hasRunAllAlong?: true | undefined;
  /** The name in the agent's file. */
  readonly name?: string | undefined;
}

/** A time in which a site was on the same servers. A restart begins a new one, because it looks like other servers. */
export interface Stay {
  /** By the store's clock; RFC 3339. */
  readonly since: string;
  readonly servers: readonly SeenServer[];
  /** A restore was the first to meet these servers, so they may hold a mere copy of the site. */
  readonly isRestored?: true | undefined;
  /** Only snapshots tell of it, and no backup has continued them yet. */
  readonly isGuessed?: true | undefined;
}

/** All servers that a site was found on, the latest first. Pure. */
export const serversOf = ({ stays }: Pick<KnownSite, "stays">): readonly SeenServer[] =>
  stays.toReversed().flatMap(({ servers }) => servers);

/** The servers that a site was found on last. Pure. */
export const currentServers = ({ stays }: Pick<KnownSite, "stays">): readonly SeenServer[] =>
  stays.at(-1)?.servers ?? [];

/** Whether a site was last found on one of these very processes. Pure. */
export const isStillThere = (site: Pick<KnownSite, "stays">, live: readonly SeenServer[]): boolean =>
  shareProcess(currentServers(site), live);

/** When `site move` last moved the site, unless a backup has found it elsewhere since. A move resets the stays. Pure. */
export const operatorMoveTime = ({ stays, movedAt }: KnownSite): string | undefined =>
  stays[0]?.since === movedAt ? movedAt : undefined;

/** The ended sites whose servers a site has taken over, also by way of others. Pure. */
export function predecessorsOf(sites: readonly KnownSite[], { id }: Pick<KnownSite, "id">): readonly KnownSite[] {
  const others = sites.filter((site) => site.id !== id);
  const direct = others.filter(({ ended, successor }) => ended !== undefined && successor === id);
  return direct.flatMap((site) => [site, ...predecessorsOf(others, site)]).filter(({ ended }) => ended === "moved-in");
}

/** A name stands in commands, and must not be taken for a flag. */
export const isSiteName = (name: string): boolean => /^\w[\w.-]{0,62}$/.test(name);

/** Whether an agent has made it for servers that it could not reach. Only their addresses are known. Pure. */
export const isUnseen = ({ stays }: Pick<KnownSite, "stays">): boolean =>
  stays.length > 0 && stays.every(({ servers, isGuessed }) => !isGuessed && servers.every(({ id }) => id === ""));
