import { ignoring } from "../../errors.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import { unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { type EarlierStream, type KeyLevel, packsToPin } from "../../repository/snapshots/stream-record.ts";
import { throwIfCancelled } from "../../system/context.ts";
import { groupDigits } from "../../text/text.ts";
import { countKeys, hasKeys } from "../loss/count-keys.ts";
import { objectDeletionMoments } from "../loss/deletion-moments.ts";
import { firstLevel, lastLevelOf, type MassDeletion, nextLevel } from "../loss/key-level.ts";
import type { CurrentStream } from "../loss/stream-change.ts";
import type { LastBackup } from "./check-backup.ts";
import type { Loss } from "./find-loss.ts";
import type { StoreContext } from "./store-context.ts";

/** What a backup finds about the keys or objects of a bucket. */
export interface JudgedKeys {
  readonly level?: KeyLevel | undefined;
  /** For the backup that is kept until a mass deletion is undone. */
  readonly deletion?: EarlierStream["deletion"];
  /** Set unless an earlier backup has reported the beginning of that deletion. */
  readonly loss?: Loss | undefined;
  /** Otherwise, what that loss has grown to. */
  readonly reason?: string | undefined;
  /** The backup before the deletion, if that is not the last one. */
  readonly start?: KeptBackup | undefined;
}

export interface KeptBackup extends Pick<EarlierStream, "record" | "packs" | "takenAt"> {
  /** The time that snapshots have for it, which is later if the bucket stayed unchanged. */
  readonly lastSeenAt: string;
}

/** A dry run has no `run`. */
type Context = Pick<StoreContext, "session" | "repository" | "signal" | "expectPurges" | "now" | "restores"> &
  Partial<Pick<StoreContext, "run">>;

/** `last`: the backup that the bucket continues. Throws CANCELLED and the store's errors. */
export async function classifyKeys(
  context: Context,
  last: LastBackup | undefined,
  current: CurrentStream & { readonly through: number; readonly takenAt?: string },
): Promise<JudgedKeys> {
  const { info, through } = current;
  if (!hasKeys(info)) return {};
  // The backup itself is whole, so a failed count must not fail it. The next one counts from the same level.
  const count = await countKeys(context, context.session, last?.record, current).catch((error: unknown) => {
    throwIfCancelled(context);
    return ignoring()(error);
  });
  if (!count) return { level: last?.record.keyLevel };
  const now = { ...count, at: context.now() };
  if (!last || streamMatcher(context.expectPurges)(last.record)) return { level: firstLevel(now) };
  const before = lastLevelOf(last);
  // An undo shows that the fall was an accident, and no level to remember.
  const isUndone = context.restores.since(last.entry).length > 0;
  const { level, deletion } = nextLevel(
    isUndone ? { ...before, level: { ...before.level, fall: undefined } } : before,
    now,
  );
  if (!deletion) return { level: isUndone ? firstLevel(now) : level };
  const isInSteps = deletion.backup.takenAt !== last.entry.takenAt;
  const { deleted: keys, of, isReported } = deletion;
  const things = info.config.name.startsWith("OBJ_") ? "objects" : "keys";
  const text = `${groupDigits(keys)} of ${groupDigits(of)} ${things} were deleted, far more than usual for this bucket`;
  // This backup may be the only one with keys that were deleted between its reading and the count.
  const during = count.through > through ? current.takenAt : isInSteps ? last.entry.takenAt : undefined;
  const found = { keys, upTo: count.through, during };
  if (isReported) return { level, deletion: found, reason: text };
  const start = isInSteps ? await keptBackup(context, last, deletion) : undefined;
  const earlier = isInSteps && !start && context.run ? (before.level.fall?.deleted ?? 0) : 0;
  const lacking =
    earlier > 0 ? `; the first ${groupDigits(earlier)} cannot be restored because their backup no longer exists` : "";
  const loss = { code: "messages-lost", text: text + lacking } as const;
  const moments = count.moments ?? (await objectDeletionMoments(context, context.session, info, last.record.through));
  return { level, deletion: { ...found, keys: keys - earlier, moments }, loss, start };
}

/** Undefined if retention has deleted that backup, or if another loss lies after it. */
async function keptBackup(
  { repository, run }: Context,
  last: LastBackup,
  { backup }: MassDeletion,
): Promise<KeptBackup | undefined> {
  const record = await repository.readRecord(backup.record).catch(unlessUnreadable);
  if (!record || !run || last.record.before.some(({ takenAt }) => takenAt >= record.takenAt)) return undefined;
  const packs = packsToPin(record, last.record);
  if (!(await run.canReuse({ ...last.entry, record: backup.record, packs }))) return undefined;
  return { record: backup.record, packs, takenAt: record.takenAt, lastSeenAt: backup.takenAt };
}
