import { randomBytes } from "node:crypto";
import { isRelightError } from "../../errors.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { withoutWithdrawn } from "../store/deletions.ts";
import { listOwn } from "../store/object-names.ts";
import { isWithheld, type StoredObject } from "../store/store.ts";
import type { Catalogue } from "./catalogue.ts";
import { mayHaveLoss, type Snapshot, type StreamEntry, wasMissing } from "./snapshot.ts";

/** Accepts the losses of a stream, so that retention may delete the backups before them. */
export interface Release {
  readonly account: string;
  readonly stream: string;
  /** The release covers backups up to this time (RFC 3339), and not a later stream of the same name. */
  readonly until: string;
  /** When it was written, by the store's clock; RFC 3339. It is not stored. */
  readonly writtenAt?: string;
  /** The name of its object. It is not stored. */
  readonly name?: string;
  /** A backup wrote it, because the stream was deleted as expected. */
  readonly isExpectedDeletion?: true | undefined;
}

const prefix = "snapshots/release-";

/** List the snapshots first: that loads the clock corrections, which apply to `until`. */
export async function readReleases(
  catalogue: Pick<Catalogue, "store" | "readNote" | "timeline">,
  writtenSince = new Date(0),
): Promise<readonly Release[]> {
  const read = async ({ name, modified }: StoredObject): Promise<Release | []> => {
    try {
      const release = (await catalogue.readNote(name)) as Release;
      const until = catalogue.timeline?.corrections.ofTime(release.until) ?? release.until;
      return { ...release, until, name, writtenAt: modified.toISOString() };
    } catch (error) {
      // A release that cannot be read only keeps a backup for longer.
      if (isRelightError(error, "REPOSITORY_DAMAGED", "OBJECT_MISSING") || isWithheld(error)) return [];
      throw error;
    }
  };
  const objects = withoutWithdrawn(await listOwn(catalogue.store, prefix)).filter(
    ({ modified }) => modified >= writtenSince,
  );
  return (await Array.fromAsync(readAhead(objects, 16, read))).flat();
}

export async function writeRelease(catalogue: Catalogue, release: Release): Promise<void> {
  await catalogue.writeNote(`${prefix}${randomBytes(8).toString("hex")}`, release);
}

export const isReleased = (
  releases: readonly Release[],
  { account, stream, takenAt }: Pick<StreamEntry, "account" | "stream" | "takenAt">,
): boolean =>
  releases.some((release) => release.account === account && release.stream === stream && takenAt <= release.until);

/**
 * Removes released losses from snapshots. This happens on every read because of a race: a backup that overlaps a release
 * writes the released losses again. It asks the store only if a loss is open. Throws the store's errors.
 */
export async function withoutReleased(
  catalogue: Catalogue,
  snapshots: readonly Snapshot[],
): Promise<readonly Snapshot[]> {
  const releases = snapshots.some(({ streams }) => streams.some(mayHaveLoss)) ? await readReleases(catalogue) : [];
  if (releases.length === 0) return snapshots;
  const dropReleasedLosses = (entry: StreamEntry): StreamEntry | [] => {
    if (!mayHaveLoss(entry)) return entry;
    if (wasMissing(entry) && isReleased(releases, entry)) return [];
    const unreleased = entry.beforeLosses?.filter((takenAt) => !isReleased(releases, { ...entry, takenAt }));
    return { ...entry, beforeLosses: unreleased?.length ? unreleased : undefined };
  };
  return snapshots.map((snapshot) => ({ ...snapshot, streams: snapshot.streams.flatMap(dropReleasedLosses) }));
}
