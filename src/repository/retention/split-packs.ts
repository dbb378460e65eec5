import { ignoring } from "../../errors.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { pendingPacks } from "../runs/prune-notes.ts";
import type { Catalogue, PackObject } from "../snapshots/catalogue.ts";
import { packsOf } from "../snapshots/snapshot.ts";

/** Reports progress: first snapshots read, then packs deleted. */
export type PruneListener = (what: "snapshots" | "packs", done: number, total: number) => void;

const concurrency = 8;

/**
 * Separates the packs that snapshots or runs need from the rest. `now` must be read before the call. Throws if reading
 * the repository fails.
 */
export async function splitPacks(
  { withSetAside: repository }: Catalogue,
  now: Date,
  onProgress?: PruneListener,
  unwanted: ReadonlySet<string> = new Set(),
): Promise<{
  readonly needed: readonly PackObject[];
  readonly spare: readonly PackObject[];
  /** The needed packs that only the `unwanted` snapshots name. */
  readonly ending: readonly PackObject[];
  /** Those that snapshots name, and when the oldest unfinished run began. */
  readonly siteRecords: { readonly named: ReadonlySet<string>; readonly since: number };
}> {
  const packs = await repository.packs();
  // The order matters: read the clock, then the notes of runs, then the snapshots that replace those notes.
  const pending = await pendingPacks(repository, now);
  const { wanted, others, siteRecords: named } = await readNeeds(repository, unwanted, onProgress);
  const { since } = pending;
  const isWanted = ({ id, modified }: PackObject): boolean =>
    pending.packs.has(id) || wanted.has(id) || modified.getTime() >= since;
  const isNeeded = (pack: PackObject): boolean => isWanted(pack) || others.has(pack.id);
  return {
    needed: packs.filter(isNeeded),
    spare: packs.filter((pack) => !isNeeded(pack)),
    ending: packs.filter((pack) => isNeeded(pack) && !isWanted(pack)),
    siteRecords: { named, since },
  };
}

/** The packs of the wanted snapshots and of the others, and the site records that any of them names. */
async function readNeeds(
  repository: Catalogue,
  unwanted: ReadonlySet<string>,
  onProgress: PruneListener | undefined,
): Promise<Record<"wanted" | "others" | "siteRecords", ReadonlySet<string>>> {
  const wanted = new Set<string>();
  const others = new Set<string>();
  const siteRecords = new Set<string>();
  const names = await repository.snapshots();
  let done = 0;
  await inParallel(names, concurrency, async (name) => {
    onProgress?.("snapshots", done++, names.length);
    // It may have been forgotten since it was listed.
    const snapshot = await repository.readSnapshot(name).catch(ignoring("OBJECT_MISSING"));
    for (const pack of snapshot ? packsOf(snapshot) : []) (unwanted.has(name.name) ? others : wanted).add(pack);
    if (snapshot?.siteRecord !== undefined) siteRecords.add(snapshot.siteRecord);
  });
  return { wanted, others, siteRecords };
}
