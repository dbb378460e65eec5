import type { Repository } from "../../repository/repository.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { findSnapshots } from "../../repository/snapshots/find-snapshots.ts";
import { newestCover, shardKey } from "../../repository/snapshots/shard-cover.ts";
import type { Snapshot } from "../../repository/snapshots/snapshot.ts";
import { lastVerification } from "../../repository/verify/verification-reports.ts";
import type { PartialCopies } from "./partial-copies.ts";

export interface ChosenSnapshots {
  /** Snapshots that the target lacks, oldest first. */
  readonly missing: readonly SnapshotName[];
  readonly there: readonly SnapshotName[];
  /**
   * Snapshots next to a missing one that the target has, in full or as a partial copy. They share the most data with
   * it. Oldest first.
   */
  readonly near: readonly { readonly name: SnapshotName; readonly partial?: Snapshot }[];
  /** The ids of snapshots with accepted damage. Their intact streams are copied, and the others are no failure. */
  readonly accepted: ReadonlySet<string>;
  /** How many of those are not tried again. They are not in `missing`. */
  readonly leftOut: number;
}

interface Repositories {
  readonly source: Repository;
  /** The target's snapshots. */
  readonly inTarget: readonly SnapshotName[];
  readonly partials: PartialCopies;
}

/** `kept`: the snapshots that the copy's policy wants. Throws SNAPSHOT_NOT_FOUND and the errors of both stores. */
export async function chooseSnapshots(
  { source, inTarget, partials }: Repositories,
  {
    snapshots: wanted,
    dryRun,
  }: { readonly snapshots?: readonly string[] | undefined; readonly dryRun?: boolean | undefined },
  kept: ReadonlySet<string> | undefined,
): Promise<ChosenSnapshots> {
  const all = await source.snapshots();
  const copies = new Set(inTarget.map(({ id }) => id));
  const named =
    wanted && new Set((await Promise.all(wanted.map((one) => findSnapshots(source, one)))).flat().map(({ id }) => id));
  const chosen = all.filter(({ id }) => (named?.has(id) ?? true) && (kept?.has(id) ?? true));
  const lacking = chosen.filter(({ id }) => !copies.has(id));

  const partlyCopied = new Map<SnapshotName, readonly Snapshot[]>();
  for (const name of all.filter(({ id }) => !copies.has(id))) {
    const partialCopies = await partials.of(name);
    if (partialCopies.length > 0) partlyCopied.set(name, partialCopies);
  }
  const accepted = named ? new Set<string>() : await findAcceptedDamage(source, lacking, newestCover(all).items);
  // A dry run reads no messages, so it would promise to copy the damaged ones.
  const missing = lacking.filter((name) => !accepted.has(name.id) || !(dryRun || partlyCopied.has(name)));

  const inBoth = all.filter(({ id }) => copies.has(id));
  const neighbours = new Set([
    ...findNeighbours(missing, inBoth),
    ...findNeighbours(missing, [...partlyCopied.keys()]),
  ]);
  const near = all
    .filter((name) => neighbours.has(name))
    .flatMap((name) => partlyCopied.get(name)?.map((partial) => ({ name, partial })) ?? [{ name }]);
  const there = chosen.filter(({ id }) => copies.has(id));
  return { missing, there, near, accepted, leftOut: lacking.length - missing.length };
}

/** The last of the `candidates` up to each name, and the first one after it. Both lists are oldest first. Pure. */
function findNeighbours(names: readonly SnapshotName[], candidates: readonly SnapshotName[]): readonly SnapshotName[] {
  const neighboursByGap = new Map<string, readonly SnapshotName[]>();
  let gap = 0;
  for (const name of names) {
    while ((candidates[gap]?.time ?? Number.POSITIVE_INFINITY) <= name.time) gap++;
    neighboursByGap.getOrInsertComputed(`${gap} ${shardKey(name)}`, () => [
      ...newestCover(candidates.slice(0, gap), name.shard).items,
      ...newestCover(candidates.slice(gap).reverse(), name.shard).items,
    ]);
  }
  return [...neighboursByGap.values()].flat();
}

/** The `newest` snapshots never count, because a copy that lacks the last backup is no success. */
async function findAcceptedDamage(
  source: Repository,
  names: readonly SnapshotName[],
  newest: readonly SnapshotName[],
): Promise<ReadonlySet<string>> {
  const older = names.filter((name) => !newest.includes(name)).map(({ id }) => id);
  if (older.length === 0) return new Set();
  const damaged = new Set((await lastVerification(source))?.accepted?.flatMap(({ snapshots }) => snapshots));
  return new Set(older.filter((id) => damaged.has(id)));
}
