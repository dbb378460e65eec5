import { ignoring } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { type Release, readReleases } from "../../repository/snapshots/releases.ts";

/**
 * Returns the releases of the streams that the source no longer lists. The target's new snapshots must not repeat those
 * streams, or its `latest` would restore them for ever.
 *
 * Only the releases of expected deletions are stored in the target. After any other, the target keeps the stream's last
 * backup until it is released there too, so one mistake cannot empty both repositories. Throws the errors of both stores.
 */
export async function copyReleases(source: Repository, target: Repository): Promise<readonly Release[]> {
  const releases = await readReleases(source);
  if (releases.length === 0) return [];
  const copied = new Set((await readReleases(target)).map(({ name }) => name));
  for (const { name, writtenAt: _writtenAt, ...release } of releases) {
    if (name && release.isExpectedDeletion && !copied.has(name))
      await target.writeNote(name, release).catch(ignoring("OBJECT_EXISTS"));
  }
  const listed = await latestEntries(source);
  return releases.filter((release) => release.isExpectedDeletion || !listed.has(keyOf(release)));
}
