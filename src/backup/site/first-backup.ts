// Notices for the operator when a backup starts a new site, or finds that a site has moved to other servers.

import { RelightError } from "../../errors.ts";
import { type Hint, hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { type SeenServer, serversText } from "../../jetstream/seen-server.ts";
import { currentServers, type KnownSite } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { isInService, sitesWithBackups } from "../../repository/sites/pick-sites.ts";
import { hasBackups } from "../../repository/sites/site-list.ts";
import { latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { shortNameList } from "../../text/text.ts";

/** A site without backups, in a repository that has those of others. */
export interface NewSite {
  readonly name: string;
  /** "cluster east at 10.0.0.1:4222". */
  readonly servers: string;
  readonly others: readonly string[];
  /** The site that may have moved to these servers. */
  readonly formerSite: string | undefined;
}

/** The result of `identifySite`. */
interface IdentifiedSite {
  readonly site: KnownSite;
  readonly servers: readonly SeenServer[];
  readonly sites: readonly KnownSite[];
  readonly refuted: readonly KnownSite[];
}

/** Undefined unless the next backup is the first of an additional site. Throws the store's errors. */
export async function newSiteOf(repository: Repository, identified: IdentifiedSite): Promise<NewSite | undefined> {
  const { site, sites, servers } = identified;
  const rest = sites.filter(({ number }) => number !== site.number);
  if (rest.length === 0 || (await hasBackups(repository, site))) return undefined;
  const others = (await sitesWithBackups(repository, rest)).filter(({ ended, stays }) => !ended && stays.length > 0);
  if (others.length === 0) return undefined;
  const couldHaveMoved = await Array.fromAsync(others, (other) => mayHaveMoved(repository, other, identified));
  const possible = others.filter((other, index) => couldHaveMoved[index] && isInService(other, sites));
  const restored = possible.filter(({ number }) => site.restoredFrom?.includes(number));
  const candidates = restored.length > 0 ? restored : possible;
  // An operator who names a new site knows that it is new, and needs no hint about a move.
  const suggestsMove = !site.isNamed && candidates.length === 1;
  return {
    name: site.name,
    servers: serversText(servers),
    others: others.map(({ name }) => name),
    formerSite: suggestsMove ? candidates[0]?.name : undefined,
  };
}

/**
 * Whether `other` may have moved to the servers of `site`. That is ruled out if its backups contradict their streams,
 * or if it was still backed up after `site` was first seen.
 */
export async function mayHaveMoved(
  repository: Repository,
  other: KnownSite,
  { site, refuted }: Pick<IdentifiedSite, "site" | "refuted">,
): Promise<boolean> {
  if (refuted.some(({ number }) => number === other.number)) return false;
  const entries = await latestEntries(repository.ofSite(other));
  const since = site.stays[0]?.since ?? "";
  return !since || [...entries.values()].every(({ takenAt }) => takenAt <= since);
}

export const newSiteText = ({ name, servers, others }: NewSite): string =>
  `First backup of new site ${name} (${servers}).\nBackups of ${name} are stored separately from the backups of ${shortNameList(others)}`;

export const newSiteHint = ({ formerSite }: NewSite): Hint | undefined =>
  formerSite === undefined
    ? undefined
    : hintWith`If these servers have replaced site ${formerSite}, record the move: ${suggested`relight site move ${formerSite}`}`;

/** The notice that servers at another address have taken over the site, if they have. Pure. */
export function movedText({
  site,
  servers,
  before,
}: IdentifiedSite & { readonly before: KnownSite | undefined }): string | undefined {
  if (before === undefined || before.movedAt === site.movedAt) return undefined;
  const former = currentServers(before);
  return `Site ${site.name} has moved to ${serversText(servers)}.\nPrevious location: ${serversText(former)}.\nIf the previous servers are still in use, back them up now. If both sets of servers claim to be site ${site.name}, Relight will ask you to choose`;
}

/** For a command that needs backups of the servers. */
export const noBackupsOf = (newSite: NewSite): RelightError =>
  new RelightError(
    "SITE_MISMATCH",
    `no backups found for ${newSite.servers}. The repository only contains backups of ${shortNameList(newSite.others)}`,
    {
      hint: hintWith`Check the server URL and the repository location.${newSite.formerSite ? " " : ""}${newSiteHint(newSite) ?? ""}`,
    },
  );
