import { bucketKind } from "../../archive/read/bucket-content.ts";
import type { MessageSelection } from "../../formats/edit/message-filter.ts";
import { headerFields, headerValues } from "../../formats/header-block.ts";
import type { Message } from "../../formats/message-batches.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import type { Session } from "../../jetstream/session.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { RestoredPart } from "../../repository/restores/restore-records.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { type ComparedBackup, countMessages } from "../../source/compare/count-messages.ts";
import { openHistory } from "../../source/merge/history.ts";
import { repositoryStates } from "../../source/repository-source.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { type PreparedKeys, prepareKeys } from "../merge/keys/prepare-keys.ts";
import { inParts } from "../merge/left-out.ts";
import { liveHistory } from "../merge/live-history.ts";
import { deletionsIn } from "../merge/plan-bucket.ts";
import { entryWord } from "../plan/keys-plan.ts";
import type { DataInBackup } from "../plan/loss-report.ts";
import { RoomCounter } from "./count-room.ts";

export interface Missing extends Pick<DataInBackup, "count" | "unit"> {
  /** Some of the messages are older than `max_age`. */
  readonly hasExpired?: true | undefined;
  /** The bucket has all its keys, and lacks earlier values. */
  readonly isRevisions?: true | undefined;
}

export interface Comparison {
  readonly stream: string;
  /** The last backup before a loss, with the followed states that belong to it. Oldest first. */
  readonly backups: readonly BackupSource[];
  /** Only these messages count. The others were given up. */
  readonly select: MessageSelection | undefined;
  /** These have come back, although a queue may no longer show them. */
  readonly parts: readonly RestoredPart[];
}

/**
 * Counts what a backup has and the server lacks. It leaves out keys that were written again, and what the stream's limits
 * would remove, except for a backlog that has expired. Throws what reading the backups and the stream throws.
 */
export async function countMissing(context: Context, session: Session, comparison: Comparison): Promise<Missing> {
  const { stream, backups, select } = comparison;
  const info = await session.api.streamInfo(stream);
  const { config } = info;
  const kind = config.mirror ? undefined : bucketKind(config);
  if (!kind) {
    const ignoresTimes = config.storage === "memory" && !versionRules(session.api.hostVersion).memorySnapshots;
    const { lost, absent } = await compare(context, session, { ...comparison, info, ignoresTimes });
    const expired = absent.expired.unprocessed;
    return {
      count: lost + expired + absent.ttl.unprocessed,
      unit: "message",
      ...(expired > 0 && { hasExpired: true }),
    };
  }
  const states = repositoryStates(backups);
  const wanted = { backups: backups.map((source) => ({ source })), deletions: deletionsIn(states), select };
  const { signal } = context;
  const prepare = (countsAll: boolean): Promise<PreparedKeys> =>
    prepareKeys(session.api, stream, { ...wanted, isCountOnly: true, countsAll, signal, dedicate: session.dedicate });
  // Uncounted chunks are assumed to exist. That cannot shorten the list, so an empty one holds without reading them.
  const assumed = await prepare(false);
  const isInDoubt = assumed.plan.keys.length > 0 && assumed.sources.keys().some((backup) => backup.hasUncountedChunks);
  const { plan } = isInDoubt ? await prepare(true) : assumed;
  const count = plan.keys.filter(({ action }) => action !== "expired").length;
  const revisions = count === 0 ? await countLostRevisions(context, session, comparison) : 0;
  return revisions > 0 ? { count: revisions, unit: "message", isRevisions: true } : { count, unit: entryWord(kind) };
}

/**
 * Counts the values that a bucket's history has room for and lacks. A merge into a live bucket writes only the last value
 * of each key. Throws what reading the backups and the bucket throws.
 */
export async function countLostRevisions(context: Context, session: Session, comparison: Comparison): Promise<number> {
  const info = await session.api.streamInfo(comparison.stream);
  const { config } = info;
  const keepsHistory = bucketKind(config) === "key-value" && limitOf(config.max_msgs_per_subject) > 1;
  if (!keepsHistory || config.mirror) return 0;
  const isValue = ({ headers }: Message): boolean =>
    ["KV-Operation", "Nats-Marker-Reason"].every((name) => headerValues(headerFields(headers), name).length === 0);
  return (await compare(context, session, { ...comparison, info, ignoresTimes: true, isWanted: isValue })).lost;
}

interface StreamComparison extends Comparison {
  readonly info: StreamInfo;
  readonly ignoresTimes: boolean;
  readonly isWanted?: (message: Message) => boolean;
}

async function compare(context: Context, session: Session, comparison: StreamComparison) {
  const { signal } = context;
  const { info, select, parts, ignoresTimes, isWanted } = comparison;
  const { config } = info;
  const backups = await Array.fromAsync(comparison.backups, (source) => openHistory(source, signal));
  const wanted = new Map<ComparedBackup, ComparedBackup["sequences"]>();
  for (const backup of backups) {
    const selected = backup.sequences
      .above((select?.firstSequence ?? 1) - 1)
      .upTo(select?.lastSequence ?? backup.lastSequence);
    wanted.set(backup, selected.difference(await inParts(context, backup, selected, parts)));
  }
  const live = await liveHistory(session, info, signal);
  const room = new RoomCounter(config);
  const { absent } = await countMessages(live, {
    backups,
    config,
    select,
    ignoresTimes,
    signal,
    planned: live,
    now: Date.parse(info.ts ?? "") || clockOf(context).now(),
    onAbsent: (message, reason, backup) => {
      if (!wanted.get(backup)?.has(message.sequence) || isWanted?.(message) === false) return false;
      if (reason === "missing") room.add(message);
      return true;
    },
  });
  return { absent, lost: await room.countLost(live, ignoresTimes, signal) };
}
