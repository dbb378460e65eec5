import { randomBytes } from "node:crypto";
import { ignoring, isRelightError } from "../../errors.ts";
import { normalizeServerAddress, type SeenServer } from "../../jetstream/seen-server.ts";
import { isOtherSite } from "../../jetstream/site-of.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { isSiteName, type KnownSite, type Stay } from "../known-site.ts";
import type { Repository } from "../repository.ts";
import { perStreamMarker } from "../snapshots/expiry-notes.ts";
import { lastRuns, unlessUnreadable } from "../snapshots/latest-entries.ts";
import { type Snapshot, timeOf } from "../snapshots/snapshot.ts";
import { listOwn, listOwnEnds } from "../store/object-names.ts";
import { siteListPrefix } from "../store/site-folder.ts";
import { objectExists, unlessWithheld } from "../store/store.ts";

const concurrency = 8;

/** What the names of a site's notes begin with. */
export const notePrefix = ({ number }: Pick<KnownSite, "number">): string =>
  `${siteListPrefix}${String(number).padStart(6, "0")}-`;

export const noteName = (site: Pick<KnownSite, "number" | "version">): string =>
  notePrefix(site) + String(site.version).padStart(8, "0");

/**
 * All sites by number, also those that have ended. The first one is always there. A note that cannot be read stops no
 * command: the one before it counts, or else what the snapshots tell. Throws WRONG_KEY and the store's errors.
 */
export async function readSites(repository: Repository): Promise<readonly KnownSite[]> {
  const versions = new Map<number, number[]>([[1, []]]);
  for (const { name } of (await listOwn(repository.store, siteListPrefix).catch(unlessWithheld)) ?? []) {
    const [number = 0, version = 0] = name.slice(siteListPrefix.length).split("-").map(Number);
    versions.set(number, [version, ...(versions.get(number) ?? [])]);
  }
  // Without the first site's notes, those of others may be lost too.
  for (let number = 2; versions.get(1)?.length === 0 && (await hasBackups(repository, { number })); number++) {
    if (!versions.has(number)) versions.set(number, []);
  }
  const read = async ([number, own]: readonly [number, readonly number[]]): Promise<KnownSite> => {
    const [newest = 0] = own;
    for (const version of own) {
      const note = await repository.readNote(noteName({ number, version })).catch(unlessUnreadable);
      if (note) return { ...(note as { readonly site: KnownSite }).site, number, version: newest };
    }
    return { ...(await guessSite(repository, number)), version: newest };
  };
  return await Array.fromAsync(
    readAhead(
      [...versions].sort(([a], [b]) => a - b),
      concurrency,
      read,
    ),
  );
}

/**
 * Stores a changed site, and returns it with its new version. Throws OBJECT_EXISTS if somebody else has changed it
 * since it was read, and the store's errors.
 */
export async function writeSite(repository: Repository, site: KnownSite): Promise<KnownSite> {
  const { number: _number, version: last, ...content } = site;
  const next = { ...site, version: last + 1 };
  await repository.writeNote(noteName(next), { format: "relight-site-note", formatVersion: 1, site: content });
  // The last note stays, in case that the new one is damaged.
  if (last > 1) await repository.store.delete(noteName({ ...site, version: last - 1 })).catch(ignoring());
  return next;
}

/**
 * Call it before `site` gets its first note. What the snapshots of the others tell must not change when those are
 * forgotten, or when an earlier release adds some. Throws what {@link writeSite} throws.
 */
export async function noteGuessedSites(
  repository: Repository,
  sites: readonly KnownSite[],
  site: KnownSite,
): Promise<void> {
  const guessed = sites.filter(({ number, version }) => version === 0 && number !== site.number);
  for (const one of site.version === 0 ? guessed.toReversed() : []) await writeSite(repository, one);
}

/** Each attempt fails only because another process has succeeded. */
const attempts = 20;

/** Reads the sites and does the work, and both again while others change the list at the same time. */
export async function withSites<Result>(
  repository: Repository,
  work: (sites: readonly KnownSite[]) => Promise<Result>,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work(await readSites(repository));
    } catch (error) {
      if (attempt === attempts || !isRelightError(error, "OBJECT_EXISTS")) throw error;
    }
  }
}

/** Throws the store's errors. */
export async function hasBackups(repository: Repository, site: Pick<KnownSite, "number">): Promise<boolean> {
  const { objects } = await listOwnEnds(repository.ofSite(blankSite(site.number)).store, "snapshots/");
  return objects.some(({ name }) => name !== perStreamMarker && timeOf(name.slice("snapshots/".length)) !== undefined);
}

/**
 * A site that is not stored yet. Its name is the wanted one, unless that is taken or unfit. The first one gets the top
 * of the repository. Call it in {@link withSites}. Throws the store's errors.
 */
export async function newSite(
  repository: Repository,
  sites: readonly KnownSite[],
  wanted = "",
  given?: number,
): Promise<KnownSite> {
  const number = given ?? (await freeNumber(repository, sites));
  const others = sites.filter((one) => one.number !== number && one.ended !== "removed");
  const isFit = (name: string): boolean => isSiteName(name) && others.every((one) => one.name !== name);
  const site = blankSite(number);
  return { ...site, name: [wanted, `${wanted}-${number}`, site.name].find(isFit) ?? site.id };
}

async function freeNumber(repository: Repository, sites: readonly KnownSite[]): Promise<number> {
  const [first] = sites;
  let number = first?.version === 0 && first.stays.length === 0 ? 1 : Math.max(...sites.map((one) => one.number)) + 1;
  for (; await hasBackups(repository, { number }); number++) {
    // Somebody has made this site meanwhile, and it may be ours. Only one whose notes are lost is skipped.
    if ((await listOwn(repository.store, notePrefix({ number }))).length > 0) {
      throw objectExists(repository.store, notePrefix({ number }));
    }
  }
  return number;
}

const blankSite = (number: number): KnownSite => ({
  number,
  id: randomBytes(8).toString("hex"),
  name: `site-${number}`,
  version: 0,
  stays: [],
});

/** What the last snapshots tell of a site without a note, such as one that earlier releases have backed up. */
async function guessSite(repository: Repository, number: number): Promise<KnownSite> {
  // It must be the same for all who guess.
  const blank = { ...blankSite(number), id: `${repository.config.id.slice(0, 16)}-${number}` };
  const runs = (await lastRuns(repository.ofSite(blank)).catch(ignoring())) ?? [];
  const named = runs.filter(({ site }) => site?.length);
  const stays: Stay[] = [];
  for (const [at, run] of named.entries()) {
    if (at > 0 && !isOtherSite(named[at - 1]?.site, run.site)) continue;
    stays.push({ since: at === 0 ? beginning : run.started, servers: [serverOf(run)], isGuessed: true });
  }
  if (named.length === 0 && runs.length > 0) stays.push({ since: beginning, servers: [], isGuessed: true });
  const name = stays[0]?.servers[0]?.name ?? "";
  return { ...blank, name: isSiteName(name) ? name : blank.name, stays };
}

const beginning = new Date(0).toISOString();

/** A snapshot has the name of a cluster or a server. For a server without one, it has its id and where it listened. */
function serverOf({ site: [first = "", listened] = [] }: Snapshot): SeenServer {
  if (listened === undefined) return { id: "", name: first, cluster: first, addresses: [] };
  return { id: first, addresses: /^(?:0\.0\.0\.0|::):/.test(listened) ? [] : [normalizeServerAddress(listened)] };
}
