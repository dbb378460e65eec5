import { ignoring } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { readAccountNames, withAccountKeys } from "../../repository/sites/site-records.ts";
import { findSnapshot } from "../../repository/snapshots/find-snapshot.ts";
import { readLastBackups } from "../../repository/snapshots/last-backups.ts";
import { keyOf, readUndamaged } from "../../repository/snapshots/latest-entries.ts";
import { isReleased, readReleases } from "../../repository/snapshots/releases.ts";
import { type StreamEntry, wasMissing, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { timeIn } from "../../repository/snapshots/times.ts";
import { withinSite } from "../../repository/store/site-folder.ts";
import type { Damage } from "../../repository/verify/findings.ts";
import { exclusionMatcher } from "../../source/exclude-streams.ts";
import { isPattern, matchesStreamName } from "../../source/select-streams.ts";
import { findIntactBackups, type SearchOptions, type UsableBackup, type WantedBackup } from "./intact-backups.ts";

/** A restore, a merge or an undo that has failed because of damage. */
export interface FailedRequest {
  readonly purpose: "restore" | "merge" | "undo";
  /** "latest", a snapshot or a time. */
  readonly snapshot: string;
  readonly at?: Date | undefined;
  /** Names or patterns. Empty: all streams. */
  readonly streams: readonly string[];
  /** Names or patterns of the streams that were left out. */
  readonly exclude?: readonly string[] | undefined;
  /** The names of those that have failed. Undefined: all. */
  readonly failed?: readonly string[] | undefined;
  /** The connected account. Undefined in the restore of a site. */
  readonly account?: string | undefined;
}

/** What can be restored in place of a backup that a command needs. */
export interface Fallback extends WantedBackup {
  /** Undefined if the stream has no such backup. */
  readonly usable: UsableBackup | undefined;
  /** The needed backup is itself damaged. Otherwise `usable` is that backup. */
  readonly isDamaged: boolean;
  /** An alarm stays open until the needed backup is restored or released. */
  readonly precedesLoss: boolean;
  /** It is needed only for what a substitute lacks, and is merged after that. */
  readonly completesSubstitute?: true | undefined;
}

type Needed = Pick<Fallback, keyof WantedBackup | "precedesLoss">;

/** Finds the backups with which a failed request can be repeated. Throws CANCELLED and the store's errors. */
export async function planFallback(
  repository: Repository,
  request: FailedRequest,
  options: SearchOptions = {},
): Promise<readonly Fallback[]> {
  const { purpose, snapshot, at = timeIn(snapshot) } = request;
  const isLatest = snapshot === "latest" && !at;
  const until = isLatest ? undefined : (at ?? (await findSnapshot(repository, snapshot)).time);
  const { entries } = await readLastBackups(repository, { until, withSafety: purpose !== "restore" });
  const undoesLosses = isLatest && purpose !== "restore";
  const selected = await selectEntries(repository, [...entries.values()], { ...request, withGone: undoesLosses });
  const needed = selected.flatMap((entry) => (undoesLosses ? withBackupsBeforeLosses(entry) : neededOf(entry)));
  const fallbacks = await findFallbacks(repository, needed, options);
  if (purpose === "restore" && !isLatest) return await withLaterBackups(repository, fallbacks, options);
  // The backup after a loss lacks what an undo is looking for, unless it precedes the next loss of the same incident.
  const damaged = fallbacks.filter(({ isDamaged }) => isDamaged);
  const isNeededByUndo = ({ isDamaged, precedesLoss, takenAt }: Fallback): boolean =>
    isDamaged || (precedesLoss && damaged.some((backup) => backup.takenAt < takenAt));
  const offered = purpose === "undo" && damaged.length > 0 ? fallbacks.filter(isNeededByUndo) : fallbacks;
  return undoesLosses ? [...offered, ...(await findBeforeSubstitutes(repository, offered, options))] : offered;
}

/**
 * A substitute may be from between a loss and its undo. The damaged backup then had the restored messages, the substitute
 * lacks them, and the backup before that loss still has them.
 */
async function findBeforeSubstitutes(
  repository: Repository,
  fallbacks: readonly Fallback[],
  options: SearchOptions,
): Promise<readonly Fallback[]> {
  const idOf = (backup: WantedBackup): string => `${keyOf(backup)} ${backup.takenAt}`;
  const covered = new Set(fallbacks.flatMap((fallback) => [fallback, fallback.usable?.entry ?? fallback]).map(idOf));
  const substitutes = fallbacks.flatMap(({ isDamaged, usable }) => (isDamaged && usable ? usable.entry : []));
  const candidates = substitutes.flatMap(withBackupsBeforeLosses).filter((backup) => !covered.has(idOf(backup)));
  // The operator has accepted a released loss, and may not want its messages back.
  const releases = candidates.length > 0 ? await readReleases(repository) : [];
  const earlier = candidates.filter((backup) => !isReleased(releases, backup));
  // The hint advises no release for them: their losses are closed, or their merge closes them.
  const needed = new Map(earlier.map((backup) => [idOf(backup), { ...backup, precedesLoss: false }]));
  const found = await findFallbacks(repository, [...needed.values()], options);
  return found.filter(({ usable }) => usable).map((fallback) => ({ ...fallback, completesSubstitute: true }));
}

/** The same for the streams whose latest backups need a damaged object. Throws CANCELLED and the store's errors. */
export async function planFallbackOfLatest(
  repository: Repository,
  damages: readonly Pick<Damage, "object">[],
  options: SearchOptions = {},
): Promise<readonly Fallback[]> {
  if (damages.length === 0) return [];
  const { entries } = await readLastBackups(repository, {});
  const newest = (await repository.snapshots({ newest: true })).at(-1);
  // A damaged snapshot does not tell which streams it had.
  if (newest && !(await readUndamaged(repository, newest).catch(ignoring("OBJECT_MISSING"))))
    return await findFallbacks(repository, [...entries.values()].map(neededOf), options);
  const objects = new Set(damages.map(({ object }) => withinSite(object)));
  const affected = [...entries.values()].filter(({ record, packs }) =>
    [record.pack, ...packs].some((pack) => objects.has(`packs/${pack}`)),
  );
  return (await findFallbacks(repository, affected.map(neededOf), options)).filter(({ isDamaged }) => isDamaged);
}

const neededOf = (entry: StreamEntry): Needed => ({
  account: entry.account,
  stream: entry.stream,
  takenAt: entry.takenAt,
  precedesLoss: wasMissing(entry),
});

function withBackupsBeforeLosses(entry: StreamEntry): readonly Needed[] {
  const earlier = (entry.beforeLosses ?? []).filter((takenAt) => takenAt !== entry.takenAt);
  return [...earlier.map((takenAt) => ({ ...neededOf(entry), takenAt, precedesLoss: true })), neededOf(entry)];
}

async function findFallbacks(
  repository: Repository,
  needed: readonly Needed[],
  options: SearchOptions,
): Promise<readonly Fallback[]> {
  const intact = await findIntactBackups(repository, needed, options);
  return needed.map((backup) => {
    const usable = intact.get(backup);
    return { ...backup, usable, isDamaged: usable?.entry.takenAt !== backup.takenAt };
  });
}

/** If all backups up to the requested one are damaged, a later backup may have stored the messages again. */
async function withLaterBackups(
  repository: Repository,
  fallbacks: readonly Fallback[],
  options: SearchOptions,
): Promise<readonly Fallback[]> {
  const { entries } = await readLastBackups(repository, {});
  const latest = fallbacks.map((fallback) => (fallback.usable ? undefined : entries.get(keyOf(fallback))));
  const wanted = latest.filter((entry) => entry !== undefined);
  const intact = await findIntactBackups(repository, wanted, options);
  return fallbacks.map((fallback, index) => {
    const entry = latest[index];
    return entry ? { ...fallback, usable: intact.get(entry) } : fallback;
  });
}

/**
 * The streams that the request means. The selection of a restore cannot tell, because it fails at a damaged snapshot.
 * A name without an account never selects streams of several accounts for one connection.
 */
async function selectEntries(
  repository: Repository,
  entries: readonly StreamEntry[],
  { streams, exclude, failed, account, withGone }: FailedRequest & { readonly withGone: boolean },
): Promise<readonly StreamEntry[]> {
  const names = streams.length > 0 ? await withAccountKeys(repository, streams, entries) : ["*"];
  const selected = names.flatMap((name) => {
    const matches = entries.filter((entry) => matchesStreamName(entry, name));
    const byAccount = Map.groupBy(matches, (entry) => entry.account);
    const isAmbiguous = account !== undefined && byAccount.size > 1;
    const groups = isAmbiguous ? [byAccount.get(account) ?? []] : [...byAccount.values()];
    return groups.flatMap((group) => {
      const present = group.filter(wasPresent);
      // If all streams are gone, the servers have lost their disks.
      return withGone || failed || !isPattern(name) || present.length === 0 ? group : present;
    });
  });
  const failedNames = new Set(failed);
  const isExcluded = exclude && exclusionMatcher(exclude, await readAccountNames(repository), entries);
  return [...new Set(selected)]
    .filter((entry) => !isExcluded?.(entry))
    .filter((entry) => !failed || failedNames.has(entry.stream) || failedNames.has(keyOf(entry)));
}
