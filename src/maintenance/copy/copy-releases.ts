import { ignoring } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { readReleases } from "../../repository/snapshots/releases.ts";

/**
 * Tells the target which streams were deleted as expected. It would otherwise keep their last backups for ever, and
 * restore them with `latest`. Releases by an operator are not copied, so one mistake cannot empty both repositories.
 * Call it before the snapshots are copied. Throws the errors of both stores.
 */
export async function copyExpectedDeletions(source: Repository, target: Repository): Promise<void> {
  const expected = (await readReleases(source)).filter(({ isExpectedDeletion }) => isExpectedDeletion);
  if (expected.length === 0) return;
  const copied = new Set((await readReleases(target)).map(({ name }) => name));
  for (const { name, writtenAt: _writtenAt, ...release } of expected) {
    if (name && !copied.has(name)) await target.writeNote(name, release).catch(ignoring("OBJECT_EXISTS"));
  }
}
