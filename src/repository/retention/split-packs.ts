import { ignoring } from "../../errors.ts";
import { pendingPacks } from "../runs/prune-notes.ts";
import type { Catalogue, PackObject, SnapshotName } from "../snapshots/catalogue.ts";
import { scanSnapshots } from "../snapshots/scan-snapshots.ts";
import { packsOf, type Snapshot } from "../snapshots/snapshot.ts";

/** Reports progress: first snapshots read, then packs deleted. */
export type PruneListener = (what: "snapshots" | "packs", done: number, total: number) => void;

interface SplitOptions {
  readonly onProgress?: PruneListener | undefined;
  /** The object names of the snapshots that a `forget` could not delete. */
  readonly unwanted?: ReadonlySet<string>;
  /** Gets each snapshot, oldest first, so that the caller need not read them again. */
  readonly onSnapshot?: (snapshot: Snapshot) => void;
}

/**
 * Separates the packs that snapshots or runs need from the rest. `now` must be read before the call. Throws if reading
 * the repository fails.
 */
export async function splitPacks(
  { withSetAside: repository }: Catalogue,
  now: Date,
  options: SplitOptions = {},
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
  const { wanted, others, siteRecords: named } = await readNeeds(repository, options);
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
  { unwanted, onProgress, onSnapshot }: SplitOptions,
): Promise<Record<"wanted" | "others" | "siteRecords", ReadonlySet<string>>> {
  const wanted = new Set<string>();
  const others = new Set<string>();
  const siteRecords = new Set<string>();
  const names = await repository.snapshots();
  let done = 0;
  // A snapshot may have been forgotten since it was listed.
  const read = (name: SnapshotName) => repository.readSnapshot(name).catch(ignoring("OBJECT_MISSING"));
  for await (const [{ name }, snapshot] of scanSnapshots(names, read)) {
    onProgress?.("snapshots", done++, names.length);
    if (snapshot === undefined) continue;
    packsOf(snapshot, unwanted?.has(name) ? others : wanted);
    if (snapshot.siteRecord !== undefined) siteRecords.add(snapshot.siteRecord);
    onSnapshot?.(snapshot);
  }
  return { wanted, others, siteRecords };
}
