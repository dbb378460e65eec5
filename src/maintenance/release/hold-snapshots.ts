import { ignoring, RelightError } from "../../errors.ts";
import { isStreamName } from "../../formats/directory/backup-json.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { recordOperation } from "../../repository/history/operation.ts";
import type { Repository } from "../../repository/repository.ts";
import { lastBackups } from "../../repository/retention/backup-histories.ts";
import { heldSnapshots, holdSnapshot, idsToHold, releaseSnapshot } from "../../repository/retention/holds.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isIdPart, isSnapshotId, matchesId } from "../../repository/snapshots/times.ts";
import { matchesStreamName } from "../../source/select-streams.ts";

/** Holds the snapshots that a name stands for, and returns their ids. Throws SNAPSHOT_NOT_FOUND. */
export async function holdSnapshots(
  repository: Repository,
  wanted: string,
  options: { readonly dryRun: boolean },
): Promise<readonly string[]> {
  const ids = await idsToHold(repository, wanted);
  return await recordOperation({ repository, kind: "hold" }, (operation) =>
    Array.fromAsync(ids, async (name) => {
      const id = await holdSnapshot(repository, name, options);
      if (!options.dryRun) operation.add({ summary: "Placed a hold", snapshots: [id] });
      return id;
    }),
  );
}

/** Ends the holds that a name stands for, and returns their ids. Throws SNAPSHOT_NOT_FOUND if none is held. */
export async function releaseSnapshots(
  repository: Repository,
  wanted: string,
  options: { readonly dryRun: boolean },
): Promise<readonly string[]> {
  const held = await heldSnapshots(repository);
  const named = (await idsToHold(repository, wanted)).filter((id) => held.has(id));
  return await recordOperation({ repository, kind: "release" }, (operation) =>
    Array.fromAsync(named.length > 0 ? named : [wanted], async (name) => {
      const id = await releaseSnapshot(repository, name, options);
      if (!options.dryRun) operation.add({ summary: "Removed a hold", snapshots: [id] });
      return id;
    }),
  );
}

/**
 * Whether `release` was given a snapshot rather than a stream. A stream may be named "2027", "feed" or "1d", so the
 * repository decides, and not the spelling. Throws USAGE if the name stands for both.
 */
export async function namesSnapshot(repository: Repository, name: string): Promise<boolean> {
  if (isSnapshotId(name) && !isIdPart(name)) return false;
  const last = isStreamName(name) ? await lastBackups(repository, await repository.snapshots()) : undefined;
  const stream = last?.values().find(({ entry }) => matchesStreamName(entry, name))?.entry;
  const [id] = await findCandidates(repository, name);
  if (stream && id !== undefined) {
    throw new RelightError("USAGE", `"${name}" is both a stream and snapshot ${id}; nothing was released`, {
      hint: hintWith`To remove the snapshot's hold, run: ${suggested`relight release ${id}`}\n         To accept the stream's data loss, run: ${suggested`relight release ${keyOf(stream)}`}`,
    });
  }
  // If neither exists, a word such as "feed" gets the error for a stream, with its suggestion.
  return id !== undefined || (!stream && !/^[a-f]+$/.test(name));
}

/** The ids that a name could stand for in `release`. A time always has a snapshot, so there only held ones count. */
async function findCandidates(repository: Repository, name: string): Promise<readonly string[]> {
  if (isSnapshotId(name))
    return (await repository.withSetAside.snapshots()).map(({ id }) => id).filter((id) => matchesId(id, name));
  const held = await heldSnapshots(repository);
  const ids = (await idsToHold(repository, name).catch(ignoring("SNAPSHOT_NOT_FOUND"))) ?? [];
  return ids.filter((id) => held.has(id));
}
