import { isRelightError, type RelightError } from "../errors.ts";
import { readAhead } from "../in-parallel.ts";
import type { Catalogue, SnapshotName } from "./catalogue.ts";
import type { Snapshot } from "./snapshot.ts";

/** Whether the error means that an object is missing or corrupt. */
export const isDamage = (error: unknown): error is RelightError =>
  isRelightError(error, "REPOSITORY_DAMAGED") || isRelightError(error, "OBJECT_MISSING");

/** Returns undefined for a damaged snapshot. Throws OBJECT_MISSING for one that was forgotten since it was listed. */
export function readUndamaged(catalogue: Catalogue, name: SnapshotName): Promise<Snapshot | undefined> {
  return catalogue.readSnapshot(name).catch((error: unknown) => {
    if (isRelightError(error, "REPOSITORY_DAMAGED")) return undefined;
    throw error;
  });
}

/** Reads snapshots in order. Skips those that are damaged, or were forgotten since they were listed. */
export async function* readableSnapshots(
  catalogue: Catalogue,
  names: readonly SnapshotName[],
  onDamaged?: (name: SnapshotName, error: RelightError) => void,
): AsyncGenerator<Snapshot> {
  const read = (name: SnapshotName): Promise<Snapshot | undefined> =>
    catalogue.readSnapshot(name).catch((error: unknown) => {
      if (!isDamage(error)) throw error;
      if (error.code === "REPOSITORY_DAMAGED") onDamaged?.(name, error);
      return undefined;
    });
  for await (const snapshot of readAhead(names, 4, read)) if (snapshot) yield snapshot;
}
