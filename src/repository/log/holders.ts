import { ignoring } from "../../errors.ts";
import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { keyOf, unlessUnreadable } from "../snapshots/latest-entries.ts";

/**
 * Whether the snapshot in a change's `heldBy` still has the backup of a stream. `key`: "ACCOUNT/STREAM". A damaged
 * snapshot counts as present, so that whoever reads it reports the damage. Throws the store's errors.
 */
export type HolderCheck = (snapshotId: string, key: string) => Promise<boolean>;

/** The check lists the snapshots at its first call, and reads each holder once. */
export function holderCheck(catalogue: Pick<Catalogue, "snapshots" | "readSnapshot">): HolderCheck {
  let listing: Promise<readonly SnapshotName[]> | undefined;
  const expiredBySnapshot = new Map<string, Promise<ReadonlySet<string> | "deleted">>();
  const readExpired = async (snapshotId: string): Promise<ReadonlySet<string> | "deleted"> => {
    listing ??= catalogue.snapshots();
    const name = (await listing).find(({ id }) => id === snapshotId);
    if (name === undefined) return "deleted";
    const reading = catalogue.readSnapshot(name).then(({ expired = [] }) => new Set(expired.map(keyOf)));
    const expired = await reading
      .catch(ignoring("OBJECT_MISSING"))
      .catch((error: unknown) => unlessUnreadable(error) ?? new Set<string>());
    return expired ?? "deleted";
  };
  return async (snapshotId, key) => {
    const reading = expiredBySnapshot.get(snapshotId) ?? readExpired(snapshotId);
    expiredBySnapshot.set(snapshotId, reading);
    const expired = await reading;
    return expired !== "deleted" && !expired.has(key);
  };
}
