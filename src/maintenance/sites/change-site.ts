import { ignoring, RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { KnownSite } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { heldSnapshots } from "../../repository/retention/holds.ts";
import { noteUnwanted } from "../../repository/retention/unwanted.ts";
import { siteNamed, sitesWithBackups } from "../../repository/sites/pick-sites.ts";
import { readSites, withSites, writeSite } from "../../repository/sites/site-list.ts";
import { openQuestions, undecided } from "../../repository/sites/site-questions.ts";
import { perStreamMarker } from "../../repository/snapshots/expiry-notes.ts";
import { deleteSnapshots, receiptPrefix } from "../../repository/snapshots/receipts.ts";
import { isWithdrawal, tryDelete } from "../../repository/store/deletions.ts";
import { listOwn } from "../../repository/store/object-names.ts";
import { isOfAllSites } from "../../repository/store/site-folder.ts";
import type { StoredObject } from "../../repository/store/store.ts";
import type { Context } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { countText } from "../../text/text.ts";
import { noteSiteChange } from "./note-site-change.ts";

/** Throws SITE_NOT_FOUND, USAGE if the new name is taken, and the store's errors. */
export async function renameSite(
  repository: Repository,
  { name, newName, dryRun }: { readonly name: string; readonly newName: string; readonly dryRun: boolean },
): Promise<void> {
  await withSites(repository, async (sites) => {
    const site = siteNamed(sites, name);
    if (sites.some((one) => one !== site && one.name === newName && one.ended !== "removed")) {
      throw new RelightError("USAGE", `site "${newName}" already exists in the repository`, {
        hint: "Choose another name.",
      });
    }
    // A name answers whether the site is a new one, and what it is called. It decides no claim.
    const question = site.question?.kind === "claim" ? site.question : undefined;
    if (dryRun) return;
    await writeSite(repository, { ...site, name: newName, isNamed: true, question });
    await noteSiteChange(repository, [site], `Renamed site ${name} to ${newName}`);
  });
}

export interface Removal {
  readonly snapshots: number;
  readonly bytes: number;
  /** Objects that the store has kept. The site stays until they are gone. */
  readonly kept: number;
}

export interface RemoveRequest {
  readonly name: string;
  readonly dryRun: boolean;
  /** Asked before anything is deleted. It throws to refuse. */
  readonly agree: (removal: Removal) => Promise<void>;
}

const concurrency = 8;

const isSnapshot = (name: string): boolean => /^snapshots\/\d/.test(name) && name !== perStreamMarker;

/**
 * Deletes all backups of a site. Throws SITE_NOT_FOUND, WRONG_KEY for a write-only key, USAGE for the last site with
 * backups and for one with held snapshots, SITE_UNDECIDED, and the store's errors.
 */
export async function removeSite(
  { signal }: Context,
  repository: Repository,
  request: RemoveRequest,
): Promise<Removal> {
  const { name, dryRun, agree } = request;
  const sites = await readSites(repository);
  const site = siteNamed(sites, name);
  const own = repository.ofSite({ ...site, aside: undefined, setAside: undefined });
  // Until the site has ended, a withdrawal tells other hosts that its newest snapshot was deleted on purpose.
  const isWithdrawnReceipt = (object: StoredObject): boolean =>
    object.name.startsWith(receiptPrefix) && isWithdrawal(object);
  const list = async (): Promise<readonly StoredObject[]> =>
    (await listOwn(own.store, "")).filter((object) => !isOfAllSites(object.name) && !isWithdrawnReceipt(object));
  const [objects, snapshots] = await Promise.all([list(), own.snapshots()]);
  const claim = openQuestions(sites, site).find(({ asker, displacedAt }) => asker !== site || displacedAt);
  if (claim) throw undecided(claim, `removing ${name}`);
  if (snapshots.length > 0) await refuseLoss(own, site, await sitesWithBackups(repository, sites));
  const removal = { snapshots: snapshots.length, bytes: objects.reduce((sum, one) => sum + one.bytes, 0), kept: 0 };
  if (dryRun) return removal;
  await agree(removal);
  const deleteAll = (some: readonly StoredObject[]): Promise<void> =>
    inParallel(some, concurrency, async (object) => {
      signal?.throwIfAborted();
      await tryDelete(own.deleting, object.name);
    });
  // Neither a kill nor a lock may leave a snapshot without its packs, or without the notes that say which of its
  // backups have expired.
  await deleteSnapshots(
    own,
    snapshots.map(({ id }) => id),
    { deleting: own.deleting, concurrency, signal },
  );
  if ((await own.snapshots()).length === 0) await deleteAll(await list());
  const names = (await list()).map((one) => one.name).filter((name) => isSnapshot(name) || name.startsWith("logs/"));
  // A user who may not delete may not be allowed to write either. The result says what is kept.
  await noteUnwanted(own, { names, by: "person" }).catch(ignoring("STORE_DENIED", "FILE_SYSTEM"));
  const kept = (await list()).length;
  if (kept === 0) {
    await withSites(repository, (now) => writeSite(repository, { ...siteNamed(now, name), ended: "removed" }));
    await deleteAll(await listOwn(own.store, receiptPrefix));
  }
  // The site's own log is deleted with it.
  const others = sites.filter((other) => other !== site && other.ended !== "removed");
  const extent = kept === 0 ? "Removed" : "Partly removed";
  await noteSiteChange(repository, others, `${extent} site ${name} with ${countText(snapshots.length, "snapshot")}`);
  return { ...removal, kept };
}

async function refuseLoss(own: Repository, site: KnownSite, withBackups: readonly KnownSite[]): Promise<void> {
  if (!own.readsMessages) throw new RelightError("WRONG_KEY", "a write-only key cannot remove a site");
  if (withBackups.every(({ number }) => number === site.number)) {
    throw new RelightError("USAGE", `cannot remove ${site.name}: it is the only site with backups`, {
      hint: "To remove all backups, delete the repository itself.",
    });
  }
  const held = [...(await heldSnapshots(own))];
  if (held.length === 0) return;
  throw new RelightError("USAGE", `site ${site.name} has ${countText(held.length, "held snapshot")}`, {
    hint: hintWith`First remove the holds that protect the snapshots from deletion: ${suggested`relight release ${held[0] ?? ""} --site ${site.name}`}`,
  });
}
