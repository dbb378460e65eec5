// Detects mass deletions in key-value buckets and object stores. Deleting a key publishes a marker, so message counts
// do not show it. Each record therefore stores a level: the number of keys, and how many are usually deleted.

import { ignoring } from "../../errors.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import { unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { type EarlierStream, type KeyLevel, packsToPin } from "../../repository/snapshots/stream-record.ts";
import { throwIfCancelled } from "../../system/context.ts";
import { groupDigits } from "../../text/text.ts";
import { countKeys, hasKeys, type KeyCount } from "../loss/count-keys.ts";
import { objectDeletionMoments } from "../loss/deletion-moments.ts";
import { firstLevel, lastLevelOf, type MassDeletion, nextLevel } from "../loss/key-level.ts";
import type { CurrentStream } from "../loss/stream-change.ts";
import type { LastBackup } from "./check-backup.ts";
import type { Loss } from "./find-loss.ts";
import type { StoreContext } from "./store-context.ts";

/** What a backup finds about the keys or objects of a bucket. */
export interface KeyFindings {
  readonly level?: KeyLevel | undefined;
  /** For the backup that is kept until a mass deletion is undone. */
  readonly deletion?: EarlierStream["deletion"];
  /** Set unless an earlier backup has reported the beginning of that deletion. */
  readonly loss?: Loss | undefined;
  /** The updated description of a loss that was reported earlier. */
  readonly reason?: string | undefined;
  /** The backup before the deletion, if that is not the last one. */
  readonly start?: KeptBackup | undefined;
}

export interface KeptBackup extends Pick<EarlierStream, "record" | "packs" | "takenAt"> {
  /** The time that snapshots have for it, which is later if the bucket stayed unchanged. */
  readonly lastSeenAt: string;
}

type CurrentBucket = CurrentStream & { readonly through: number; readonly takenAt?: string };

/** A dry run has no `run`. */
export type CountContext = Pick<StoreContext, "repository" | "signal" | "expectPurges" | "now" | "restores"> &
  Partial<Pick<StoreContext, "run">>;

type CountedBackup = Pick<CurrentBucket, "through" | "takenAt">;

/** `last`: the backup that the bucket continues. Throws CANCELLED and the store's errors. */
export async function classifyKeys(
  context: CountContext & Pick<StoreContext, "session">,
  last: LastBackup | undefined,
  current: CurrentBucket,
): Promise<KeyFindings> {
  if (!hasKeys(current.info)) return {};
  // The backup itself is whole, so a failed count must not fail it. The next one counts from the same level.
  const count = await countKeys(context, context.session, last?.record, current).catch((error: unknown) => {
    throwIfCancelled(context);
    return ignoring()(error);
  });
  if (!count) return { level: last?.record.keyLevel };
  const findings = await classifyCount(context, last, current, count);
  const { deletion, loss } = findings;
  if (!last || !loss || !deletion || deletion.moments) return findings;
  const moments = await objectDeletionMoments(context, context.session, current.info, last.record.through);
  return { ...findings, deletion: { ...deletion, moments } };
}

/** Compares a bucket's key count with its last backup. Throws the store's errors. */
export async function classifyCount(
  context: CountContext,
  last: LastBackup | undefined,
  current: CountedBackup,
  count: KeyCount,
): Promise<KeyFindings> {
  const currentCount = { ...count, at: context.now() };
  if (!last || streamMatcher(context.expectPurges)(last.record)) return { level: firstLevel(currentCount) };
  // `level.fall` tracks a drop in the key count that is still in progress, across backups.
  const previous = lastLevelOf(last);
  // An undo shows that the drop was an accident, so it must not become the bucket's usual level.
  const restores = context.restores.since(last.entry);
  const isUndone = restores.length > 0;
  const baseline = isUndone ? { ...previous, level: { ...previous.level, fall: undefined } } : previous;
  const deletions = restores.reduce((left, { deletedKeys = 0 }) => left - deletedKeys, count.deletions);
  const { level, deletion } = nextLevel(baseline, { ...currentCount, deletions });
  if (!deletion) return { level: isUndone ? firstLevel(currentCount) : level };

  const deletedEarlier = previous.level.fall?.deleted ?? 0;
  return { level, ...(await describeDeletion(context, last, current, { deletion, count, deletedEarlier })) };
}

interface DetectedDeletion {
  readonly deletion: MassDeletion;
  readonly count: KeyCount;
  /** How many of the keys were already gone at the last backup. */
  readonly deletedEarlier: number;
}

async function describeDeletion(
  context: CountContext,
  last: LastBackup,
  current: CountedBackup,
  { deletion, count, deletedEarlier }: DetectedDeletion,
): Promise<KeyFindings> {
  const noun = last.entry.stream.startsWith("OBJ_") ? "objects" : "keys";
  const text = `${groupDigits(deletion.deleted)} of ${groupDigits(deletion.of)} ${noun} were deleted, far more than usual for this bucket`;
  const spansBackups = deletion.backup.takenAt !== last.entry.takenAt;
  // A backup taken during the deletion may be the only one with some keys. The keys are counted after the messages are
  // stored, so if the count has seen later sequences, the current backup is such a backup.
  let backupDuringDeletion: string | undefined;
  if (count.through > current.through) backupDuringDeletion = current.takenAt;
  else if (spansBackups) backupDuringDeletion = last.entry.takenAt;
  const extent = { keys: deletion.deleted, upTo: count.through, during: backupDuringDeletion };
  if (deletion.isReported) return { deletion: extent, reason: text };

  const start = spansBackups ? await findBackupBeforeDeletion(context, last, deletion) : undefined;
  const isStartGone = spansBackups && !start && context.run !== undefined;
  const unrecoverable = isStartGone ? deletedEarlier : 0;
  const caveat =
    unrecoverable > 0
      ? `; the first ${groupDigits(unrecoverable)} cannot be restored because their backup no longer exists`
      : "";
  const loss = { code: "messages-lost", text: text + caveat } as const;
  return { deletion: { ...extent, keys: extent.keys - unrecoverable, moments: count.moments }, loss, start };
}

/**
 * The backup from before the deletion began. Undefined if retention has deleted it, or another loss came after it.
 */
async function findBackupBeforeDeletion(
  { repository, run }: CountContext,
  last: LastBackup,
  { backup }: MassDeletion,
): Promise<KeptBackup | undefined> {
  const record = await repository.readRecord(backup.record).catch(unlessUnreadable);
  if (!record || !run || last.record.before.some(({ takenAt }) => takenAt >= record.takenAt)) return undefined;
  const packs = packsToPin(record);
  if (!(await run.canPin({ ...last.entry, record: backup.record, packs }))) return undefined;
  return { record: backup.record, packs, takenAt: record.takenAt, lastSeenAt: backup.takenAt };
}

/** A mass deletion of keys can span several backups. It stays one loss, whose pin is updated. Pure. */
export function extendMassDeletion(pins: readonly EarlierStream[], keys: KeyFindings): readonly EarlierStream[] {
  const [newest, ...older] = pins;
  if (!keys.deletion || !newest?.deletion) return pins;
  const deletion = { ...newest.deletion, ...keys.deletion };
  return [{ ...newest, deletion, reason: keys.reason ?? newest.reason }, ...older];
}
