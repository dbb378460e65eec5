import type { Repository } from "../../repository/repository.ts";
import { heldSnapshots, holdSnapshot, idsToHold, releaseSnapshot } from "../../repository/retention/holds.ts";
import { exactEntries, keyOf } from "../../repository/snapshots/latest-entries.ts";
import { timeIn } from "../../repository/snapshots/times.ts";

/** Holds the snapshots that a name stands for, and returns their ids. Throws SNAPSHOT_NOT_FOUND. */
export async function holdSnapshots(
  repository: Repository,
  wanted: string,
  options: { readonly dryRun: boolean },
): Promise<readonly string[]> {
  return await Array.fromAsync(await idsToHold(repository, wanted), (id) => holdSnapshot(repository, id, options));
}

/** Ends the holds that a name stands for, and returns their ids. Throws SNAPSHOT_NOT_FOUND if none is held. */
export async function releaseSnapshots(
  repository: Repository,
  wanted: string,
  options: { readonly dryRun: boolean },
): Promise<readonly string[]> {
  const held = await heldSnapshots(repository);
  const named = (await idsToHold(repository, wanted)).filter((id) => held.has(id));
  return await Array.fromAsync(named.length > 0 ? named : [wanted], (id) => releaseSnapshot(repository, id, options));
}

/** A stream's name can look like a snapshot's id, unless it includes its account. A stream named "today" wins. */
export async function namesSnapshot(repository: Repository, name: string): Promise<boolean> {
  if (/^(?:latest|\d[0-9a-fTZ.-]*)$/.test(name)) return true;
  if (!timeIn(name)) return false;
  const entries = await exactEntries(repository);
  return ![...entries.values()].some((entry) => entry.stream === name || keyOf(entry) === name);
}
