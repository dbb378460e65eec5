import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { compareNames, serversText, shareProcess } from "../../jetstream/seen-server.ts";
import { currentServers, type KnownSite, type Stay, serversOf } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { newSite, noteGuessedSites, readSites, withSites, writeSite } from "../../repository/sites/site-list.ts";
import { lastRuns } from "../../repository/snapshots/latest-entries.ts";
import { isSnapshotId, matchesId } from "../../repository/snapshots/times.ts";
import { copyHistory } from "./copy-history.ts";
import { type CopyOptions, type CopyResult, copySnapshots } from "./copy-snapshots.ts";
import { refuseToHideBackups } from "./missed-backups.ts";

/**
 * Copies the snapshots of the source's site into the target's site with the same id, which it makes if need be. So a
 * copy mixes no histories, and tells a restore which servers are whose. Returns that site's view of the target too.
 * Throws SITE_MISMATCH if the site has other servers in the target, and what `copySnapshots` and `writeSite` throw.
 */
export async function copySite(
  source: Repository,
  whole: Repository,
  options: CopyOptions & { /** Of the copy in the configuration file. */ readonly name?: string | undefined },
): Promise<CopyResult & { readonly target: Repository }> {
  const result = await copyBackups(source, whole, options);
  if (!options.dryRun) await copyHistory(source, result.target, options);
  return result;
}

async function copyBackups(
  given: Repository,
  whole: Repository,
  options: CopyOptions,
): Promise<CopyResult & { readonly target: Repository }> {
  if (given.site === undefined || given.config.id === whole.config.id) {
    return { ...(await copySnapshots(given, whole, options)), target: whole };
  }
  // An agent has opened its site long ago.
  const originals = await readSites(given);
  const site = originals.find(({ number }) => number === given.site?.number) ?? given.site;
  const source = given.ofSite(site);
  const target = whole.ofSite(
    await withSites(whole, (sites) => noteSites({ source, site, originals }, whole, sites, options)),
  );
  const setAside = await setAsideIds(source, options.snapshots);
  const isWanted = (wanted: string): boolean => !setAside.some((id) => matchesId(id, wanted));
  const current = await copySnapshots(source, target, { ...options, snapshots: options.snapshots?.filter(isWanted) });
  if (setAside.length === 0) return { ...current, target };
  const request = { ...options, snapshots: setAside, policy: undefined, areSetAside: true };
  const aside = await copySnapshots(source.withSetAside, target.withSetAside, request);
  return { ...current, results: [...current.results, ...aside.results], there: current.there + aside.there, target };
}

async function setAsideIds(source: Repository, wanted: readonly string[] | undefined): Promise<readonly string[]> {
  const ids = (await source.setAsideSnapshots()).map(({ id }) => id);
  return ids.filter((id) => wanted?.some((part) => matchesId(id, part)) ?? true);
}

interface Original {
  readonly source: Repository;
  readonly site: KnownSite;
  /** All sites of the source. */
  readonly originals: readonly KnownSite[];
}

/** Brings the target's notes up to date, so that a name means the same site in both. Returns the copy of `site`. */
async function noteSites(
  original: Original,
  target: Repository,
  stored: readonly KnownSite[],
  { dryRun, snapshots = [] }: CopyOptions,
): Promise<KnownSite> {
  const { site, originals } = original;
  const open = stored.filter(({ ended }) => ended !== "removed");
  const found = open.find(({ id }) => id === site.id) ?? (await earlierCopy(original, target, open));
  if (found && (await hasMovedAway(target, found, original))) throw movedAway(found, site, target);
  if (found) await refuseToHideBackups(original.source, target.ofSite(found));
  // Snapshots that are fetched back from a copy must not bring old names and decisions along.
  if (
    found?.id === site.id &&
    (snapshots.some(isSnapshotId) || (await hasNewer(target.ofSite(found), original.source)))
  )
    return found;
  const own = found ?? (await newSite(target, stored, site.name));
  const updated = [...open.filter((one) => one !== found), own].map((copy) => {
    const from = copy === own ? site : originals.find(({ id }) => id === copy.id);
    // What is set aside here says nothing of the backups that other servers have made there.
    const isUpdated = from && (copy === own || foreignStays(copy, from).length === 0);
    return { copy, from, next: isUpdated ? updatedCopy(copy, from) : copy };
  });
  // A site that only the target has keeps its name. One that was removed from the source gives it up.
  const rankOf = ({ from }: (typeof updated)[number]): number => {
    if (!from) return 0;
    return from.ended === "removed" ? 2 : 1;
  };
  const taken = new Set<string>();
  let result = own;
  for (const { copy, from, next } of updated.toSorted((a, b) => rankOf(a) - rankOf(b))) {
    let wanted = { ...next, name: taken.has(next.name) ? `${next.name}-${next.number}` : next.name };
    if (wanted.version > 0 || from) taken.add(wanted.name);
    const isNews = wanted.version === 0 || JSON.stringify(wanted) !== JSON.stringify(copy);
    if (from && isNews && !dryRun) {
      await noteGuessedSites(target, stored, wanted);
      wanted = await writeSite(target, wanted);
    }
    if (copy === own) result = wanted;
  }
  return result;
}

async function hasNewer(one: Repository, other: Repository): Promise<boolean> {
  const newestOf = async (repository: Repository): Promise<number> =>
    (await repository.withSetAside.snapshots({ newest: true })).at(-1)?.time.getTime() ?? 0;
  return (await newestOf(one)) > (await newestOf(other));
}

/**
 * The stays of a site in the target since other servers took it over there: by a move, after a restore, or under other
 * names. Empty if the source has seen those servers, or remembers nothing of that time. Pure.
 */
function foreignStays({ stays, movedAt }: KnownSite, original: KnownSite): readonly Stay[] {
  const remembered = original.stays[0]?.since ?? "";
  const known = serversOf(original);
  const isTakeover = ({ since, isRestored, servers }: Stay): boolean =>
    isRestored || since === movedAt || compareNames(servers, known) === "different";
  // A move clears the stays, and keeps their servers as those that it has left.
  const at = stays.findLastIndex((stay) => (stay.since > remembered || original.left?.length) && isTakeover(stay));
  const later = at < 0 ? [] : stays.slice(at);
  const seen = (later[0]?.since ?? "") > remembered ? known : [...known, ...(original.left ?? [])];
  return shareProcess(serversOf({ stays: later }), seen) ? [] : later;
}

/** Whether other servers are the site in the target. A restore alone may be a rehearsal. Throws the store's errors. */
async function hasMovedAway(target: Repository, copy: KnownSite, { source, site }: Original): Promise<boolean> {
  const stays = foreignStays(copy, site);
  const [first] = stays;
  if (first === undefined) return false;
  if (first.since === copy.movedAt && copy.left?.length) return true;
  // Backups from before the servers got new names still belong to the site.
  const newest = (await source.snapshots()).at(-1)?.time.toISOString() ?? "";
  if (!first.isRestored && first.since !== copy.movedAt && newest < first.since) return false;
  const ids = new Set(serversOf({ stays }).map(({ id }) => id));
  const runs = await lastRuns(target.ofSite(copy), {});
  return runs.some(({ serverIds = [] }) => serverIds.some((id) => ids.has(id)));
}

const movedAway = (copy: KnownSite, original: KnownSite, target: Repository): RelightError =>
  new RelightError(
    "SITE_MISMATCH",
    `site ${copy.name} in ${target.store.address} has moved to ${serversText(currentServers(copy))}, but the backups to copy are from ${serversText(currentServers(original))}`,
    {
      context: { site: original.name },
      hint: hintWith`Copy the backups to a different repository. Or connect to the current servers of site ${original.name} and record the move in the source repository: ${suggested`relight site move ${original.name}`}`,
    },
  );

/** For a copy that has stored a site under another name, because the target has a site of that name. Pure. */
export const otherNameText = ({ site }: Repository, { site: copy, store }: Repository): string | undefined =>
  site && copy?.name === `${site.name}-${copy?.number}`
    ? `${store.address} already contains a different site named ${site.name}, so the backups are stored as site ${copy.name}. Restore them with ${Flag.site} ${copy.name}`
    : undefined;

/** Pure. */
function updatedCopy(copy: KnownSite, original: KnownSite): KnownSite {
  const { id, name, isNamed, stays, left, movedAt, ended, successor, question, isDormant, isConfirmed } = original;
  const spans = new Map([...(copy.setAside ?? []), ...(original.setAside ?? [])].map((span) => [span.from, span]));
  const setAside = spans.size > 0 ? [...spans.values()] : undefined;
  // The target may be backed up to as well, and then knows better where the site is.
  const isAhead = copy.version > 0 && (copy.stays.at(-1)?.since ?? "") > (stays.at(-1)?.since ?? "");
  // A person has answered there what is still open here.
  const isAnswered =
    question &&
    !copy.question &&
    copy.stays.at(-1)?.since === stays.at(-1)?.since &&
    (copy.ended || (copy.isConfirmed && !isConfirmed));
  if (isAhead || isAnswered || foreignStays(copy, original).length > 0) return { ...copy, id, setAside };
  // A copy deletes nothing, so the backups of a removed site stay listed in it.
  const end = ended && "moved-in";
  return {
    ...copy,
    id,
    name,
    isNamed,
    stays,
    left,
    movedAt,
    ended: end,
    successor,
    takeover: original.takeover,
    question,
    isDormant,
    isConfirmed,
    setAside,
  };
}

/** The site into which earlier releases have copied this one without giving it its id. */
async function earlierCopy(
  { source, site, originals }: Original,
  target: Repository,
  sites: readonly KnownSite[],
): Promise<KnownSite | undefined> {
  const candidates = sites.filter((one) => !originals.some(({ id }) => id === one.id));
  const ids = new Set(candidates.length > 0 ? (await source.snapshots()).map(({ id }) => id) : []);
  for (const candidate of candidates) {
    const there = await target.ofSite(candidate).snapshots();
    if (there.some(({ id }) => ids.has(id))) return candidate;
    if (candidate.number !== 1 || candidate.version > 0) continue;
    // Releases without sites copied from the top of one repository to the top of the other.
    const isAlike = site.number === 1 && compareNames(serversOf(candidate), serversOf(site)) !== "different";
    if (there.length === 0 || isAlike) return candidate;
  }
  return undefined;
}
