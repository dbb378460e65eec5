import { bucketKind } from "../../archive/read/bucket-content.ts";
import type { MessageSelection } from "../../formats/edit/message-filter.ts";
import type { Session } from "../../jetstream/session.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { RestoredPart } from "../../repository/restores/restore-records.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { type History, openHistory } from "../../source/merge/history.ts";
import { findMerge, type MergeOptions, mergeHistories } from "../../source/merge/merge-histories.ts";
import { sumDisplaced } from "../../source/merge/within-limits.ts";
import { repositoryStates } from "../../source/repository-source.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { prepareKeys } from "../merge/keys/prepare-keys.ts";
import { inParts } from "../merge/left-out.ts";
import { liveHistory } from "../merge/live-history.ts";
import { deletionsIn } from "../merge/plan-bucket.ts";
import { entryWord } from "../plan/keys-plan.ts";
import type { DataUnit } from "../plan/loss-report.ts";

export interface Comparison {
  readonly stream: string;
  /** The last backup before a loss, with the followed states that belong to it. Oldest first. */
  readonly backups: readonly BackupSource[];
  /** Only these messages count. The others were given up. */
  readonly select: MessageSelection | undefined;
  /** These have come back, although a queue or an append may no longer show them under their sequences. */
  readonly parts: readonly RestoredPart[];
  /** The restore has read other backups, whose messages may have taken the sequences of these. */
  readonly comparesAll: boolean;
}

/**
 * Counts what a backup has and the server lacks: all that an undo would bring back. So it leaves out what the stream's
 * limits would remove, and keys that were written again. Throws what reading the backups and the stream throws.
 */
export async function countMissing(
  context: Context,
  session: Session,
  { stream, backups, select, parts, comparesAll }: Comparison,
): Promise<{ readonly count: number; readonly unit: DataUnit }> {
  const { signal } = context;
  const info = await session.api.streamInfo(stream);
  const { config } = info;
  const kind = config.mirror ? undefined : bucketKind(config);
  if (kind) {
    const states = repositoryStates(backups);
    const wanted = { backups: backups.map((source) => ({ source })), deletions: deletionsIn(states), select };
    const { plan } = await prepareKeys(session.api, stream, { ...wanted, signal, dedicate: session.dedicate });
    return { count: plan.keys.filter(({ action }) => action !== "expired").length, unit: entryWord(kind) };
  }
  const histories = await Array.fromAsync(backups, (source) => openHistory(source, signal));
  const older = await mergeHistories(histories as [History, ...History[]], { signal });
  const leaveOut: MergeOptions["leaveOut"] = async (history, lacking) => [
    { why: "gone", sequences: await inParts(context, history, lacking, parts) },
  ];
  const live = await liveHistory(session, info, signal);
  const { returning, removed } = await findMerge(older, live, {
    select,
    leaveOut,
    hasOtherMerge: comparesAll,
    signal,
    limits: { config, now: Date.parse(info.ts ?? "") || clockOf(context).now() },
    mayHaveNewTimes: config.storage === "memory" && !versionRules(session.api.hostVersion).memorySnapshots,
  });
  return { count: returning.count + sumDisplaced(removed), unit: "message" };
}
