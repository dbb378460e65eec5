import { ignoring } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { type Hold, holdSnapshot, placeSafetyHold, readHolds } from "../../repository/retention/holds.ts";

/** An extended safety hold has passed its end, so the copy's retention would delete it at once. Pure. */
export const isCopiedHold = ({ isExtended }: Hold): boolean => !isExtended;

/**
 * Places the source's holds on the snapshots that the target has. It never ends a hold, so one mistaken release cannot
 * empty both repositories: a manual hold lasts until it is released in the target too, and a safety hold expires at the
 * same time in both. Throws the errors of both stores.
 */
export async function copyHolds(source: Repository, target: Repository): Promise<void> {
  const holds = (await readHolds(source)).filter(isCopiedHold);
  if (holds.length === 0) return;
  const copies = new Map((await readHolds(target)).map((hold) => [hold.snapshot, hold]));
  const lacking = holds.filter(({ snapshot, streams }) => {
    const copy = copies.get(snapshot);
    return copy === undefined || (copy.until !== undefined && streams === undefined);
  });
  if (lacking.length === 0) return;
  const present = new Set((await target.snapshots()).map(({ id }) => id));
  for (const { snapshot, streams } of lacking.filter((hold) => present.has(hold.snapshot))) {
    const placing = streams ? placeSafetyHold(target, snapshot, streams.map(splitKey)) : holdSnapshot(target, snapshot);
    // Race with the target's retention. The next copy stores the snapshot again.
    await placing.catch(ignoring("SNAPSHOT_NOT_FOUND"));
  }
}

/** The snapshots with a manual hold in the target, but none in the source. Throws the errors of both stores. */
export async function holdsOnlyInCopy(source: Repository, target: Repository): Promise<readonly string[]> {
  const manualIds = async (repository: Repository): Promise<readonly string[]> =>
    (await readHolds(repository)).flatMap(({ snapshot, until }) => (until === undefined ? snapshot : []));
  const inCopy = await manualIds(target);
  return inCopy.length === 0 ? [] : [...new Set(inCopy).difference(new Set(await manualIds(source)))];
}

function splitKey(key: string): { readonly account: string; readonly stream: string } {
  const slash = key.lastIndexOf("/");
  return { account: key.slice(0, slash), stream: key.slice(slash + 1) };
}
