import { randomBytes } from "node:crypto";
import { readNotes } from "../runs/prune-notes.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";

/** A person no longer needs the last backup of a stream that is gone. */
export interface Release {
  readonly account: string;
  readonly stream: string;
  /** The release covers backups up to this time (RFC 3339), and not a later stream of the same name. */
  readonly until: string;
}

const prefix = "snapshots/release-";

/** List the snapshots first: that finds the times which a wrong clock gave. */
export function readReleases(catalogue: Catalogue): Promise<readonly Release[]> {
  const corrected = (_: unknown, release: Release): Release => {
    return { ...release, until: catalogue.timeline?.corrections.ofTime(release.until) ?? release.until };
  };
  // A release that cannot be read only keeps a backup for longer.
  return readNotes(catalogue, prefix, corrected, () => {});
}

export async function writeRelease(catalogue: Catalogue, release: Release): Promise<void> {
  await catalogue.writeNote(`${prefix}${randomBytes(8).toString("hex")}`, release);
}

export const isReleased = (releases: readonly Release[], { account, stream, takenAt }: StreamEntry): boolean =>
  releases.some((one) => one.account === account && one.stream === stream && takenAt <= one.until);
