import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Appended } from "../../repository/restores/appended.ts";
import { restoredState } from "../../repository/restores/restore-records.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { isSetAside, repositoryStates } from "../../source/repository-source.ts";
import type { LoggedStream } from "../job/restore-log.ts";
import { sourceText } from "../job/restored-stream.ts";
import type { SwapJournal } from "../journal/swap-journal.ts";
import type { Choices } from "../plan/choices.ts";
import { countDisplaced } from "../plan/count-displaced.ts";
import type { PlannedMerge } from "./planned-merge.ts";

export interface MergeEnd {
  readonly info: StreamInfo;
  readonly safetySnapshot?: string | undefined;
  readonly appended?: readonly Appended[] | undefined;
}

/**
 * Whether a merge of these backups is recorded although it brings nothing back. Only that record ends the warning about
 * a set-aside backup, also if the site lacks nothing. Pure.
 */
export const endsLoss = (choices: Choices, backups: readonly BackupSource[]): boolean =>
  choices.endsLoss ??
  (repositoryStates(backups).some(({ relation }) => relation === "before") || backups.some(isSetAside));

/** Whether all that a merge leaves out would be gone without the accident too. Throws what its backups throw. */
export async function lacksOnlyExpired(
  { prepared: { plan }, backups }: PlannedMerge,
  choices: Choices,
): Promise<boolean> {
  const limits = plan.merge?.removedAgain.map(({ limit }) => limit);
  if (!limits?.every((limit) => limit === "ttl" || limit === "max_age")) return false;
  // An undo fails then, and suggests --lift-max-age. That command needs the loss to be open.
  if (choices.endsLoss && limits.includes("max_age")) return false;
  const described = limits.includes("max_age") ? await Array.fromAsync(backups, (one) => one.describe()) : [];
  // A lowered max_age may be the accident.
  return described.every(({ config }) => config.max_age && config.max_age <= (plan.config.max_age ?? 0));
}

/** What a merge did, for the repository. */
export function mergedStream(
  { backups, prepared, effect, append, reset, moved, merged, live }: PlannedMerge,
  done: MergeEnd,
  journal: Pick<SwapJournal, "savedTimes">,
  { cut, bucket, missed, removals, consumer }: Choices,
): LoggedStream {
  const { stream } = prepared.plan;
  const isIdle = prepared.plan.action === "skip";
  // The consumer lacks nothing, so the record only ends its lost position.
  const inPlace = isIdle && !moved && consumer?.former.length ? [consumer.name] : undefined;
  const isOfConsumers = moved?.isAlone || inPlace;
  // Listing a backup as restored in full resolves the loss that followed it.
  const isPartial = cut || missed || bucket?.keys?.length || isOfConsumers || countDisplaced(prepared.plan) > 0;
  const whole = isPartial ? [] : backups.flatMap(({ whole }) => whole ?? []);
  const { restoredSkipping = [], skipping = [] } = merged.description;
  return {
    stream,
    // Without work, it records an append that was killed at its end. Like an append, a reset changes no earlier message.
    action: append || reset || ((done.appended || missed || inPlace) && isIdle) ? "append" : "merge",
    ...(append ? { returned: append.sequences.count } : effect),
    appended: done.appended,
    source: backups[0] && !isOfConsumers ? sourceText(backups[0], stream) : undefined,
    movedConsumers: moved?.moves.map(({ name }) => name) ?? inPlace,
    skipping: append || isIdle || isOfConsumers ? undefined : [...restoredSkipping, ...(live ? [] : skipping)],
    delivered: missed && { consumer: missed.consumer, ranges: missed.ranges, from: missed.from },
    removals: isPartial ? undefined : removals,
    backups: whole.map(({ takenAt }) => takenAt),
    backupsOf: whole[0]?.account,
    // The last one is the stream's last backup, which an undo takes anyway.
    saved: journal.savedTimes(stream).slice(0, -1),
    safety: done.safetySnapshot,
    after: restoredState(done.info),
  };
}
