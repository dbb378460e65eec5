// Decides the `findings` of a stream's new entry: those of its last entry that are still open, and this run's.

import { consumerAccidents } from "../../repository/losses/consumer-accident.ts";
import type { RestartPin } from "../../repository/losses/loss-status.ts";
import { openFindings } from "../../repository/losses/open-findings.ts";
import { readRestartPins } from "../../repository/losses/read-loss-status.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import { onlyPublishes } from "../../repository/restores/restore-records.ts";
import type { Finding, LostPosition, Removal, Restart } from "../../repository/snapshots/finding.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { addRemoval } from "../loss/add-removal.ts";
import { limitsLowered } from "../loss/limits-lowered.ts";
import { LossesInLog } from "../loss/losses-in-log.ts";
import { type FoundRemovals, readRemovals } from "../loss/read-removals.ts";
import type { CurrentStream } from "../loss/stream-change.ts";
import type { CheckedBackup } from "./check-backup.ts";
import { type Reading, sequenceOfConsumers } from "./decide-backup.ts";
import { lastBackupOf, type StreamInspection, sameStreamBackup } from "./decide-reading.ts";
import { hasBackupWith } from "./remaining-backups.ts";
import type { StoreContext } from "./store-context.ts";

/** The streams of a run share what is read of the log. */
const logs = new WeakMap<StoreContext["run"], LossesInLog>();

export interface ChangedState {
  readonly stream: CurrentStream;
  readonly checked: CheckedBackup | undefined;
  /** The last state that continuous backup has added to the previous backup. */
  readonly followed: StreamEntry | undefined;
}

/** What has left the stream since its last backup, apart from losses that a comparison shows. Throws the store's errors. */
export async function findRemovals(
  context: StoreContext,
  inspection: StreamInspection,
  { stream, checked, followed }: ChangedState,
): Promise<FoundRemovals> {
  const { restores, consumers } = inspection;
  const last = sameStreamBackup(lastBackupOf(inspection), checked);
  // A rebuilt stream has new sequences and counters. Its safety backup has checked the time before.
  if (!last || !restores.every(onlyPublishes)) return { removals: [], purges: [] };
  const log = logs.getOrInsertComputed(context.run, () => new LossesInLog(context.repository));
  const { removals, purges } = await readRemovals(
    { ...context, log },
    {
      ...last,
      followed,
      stream,
      consumers,
      consumersAfter: sequenceOfConsumers(inspection, stream.info),
      lowered: limitsLowered(last, stream.info.config, context.now(), restores),
    },
  );
  // An append of the last backup has undone a purge that no backup had seen. That of an earlier one has other jobs.
  const appendsOfLastBackup = restores.filter(
    ({ returned, backups, undoes }) =>
      returned > 0 && [...backups, ...undoes].some((takenAt) => takenAt >= last.record.takenAt),
  );
  const isUndone = ({ entry }: FoundRemovals["purges"][number]): boolean =>
    appendsOfLastBackup.some(({ at }) => at > entry.takenAt);
  if (!streamMatcher(context.expectPurges)(last.entry))
    return { removals, purges: purges.filter((purge) => !isUndone(purge)) };
  // A lowered limit stays a note, because `undo` offers to raise it again.
  const lowered = removals.filter((removal) => removal.lowered);
  return { removals: lowered.map(({ unreceivedBy: _by, isUnread: _unread, ...removal }) => removal), purges: [] };
}

/**
 * `record`: the stream's record in the new entry. Throws the store's errors.
 */
export async function decideFindings(
  context: StoreContext,
  { lastEntry, unreadable, restores }: Pick<StreamInspection, "lastEntry" | "unreadable" | "restores">,
  record: StreamRecord,
  { removals: found = [], uncompared }: Pick<Reading, "removals" | "uncompared"> = {},
): Promise<StreamEntry["findings"]> {
  const isFirstBackup = !lastEntry || record.previous === null;
  const earlier = isFirstBackup ? [] : (lastEntry.findings ?? []);
  const stillOpen = (findings: readonly Finding[]) =>
    openFindings({ ...record, takenAt: context.started, findings }, restores);
  const removals: Removal[] = [];
  const earlierRemovals = earlier.filter((finding) => finding.kind === "removal");
  // An undo may have come before the backup that finds its removal.
  for (const removal of stillOpen(found.reduce(addRemoval, earlierRemovals)) as readonly Removal[]) {
    const range = { ...removal, first: removal.lowered ? 0 : (removal.sequences[0]?.[0] ?? 0) };
    if (found.includes(removal) || (lastEntry && (await hasBackupWith(context, lastEntry, range))))
      removals.push(removal);
  }
  const positions = openFindings(
    { ...record, takenAt: context.started, findings: lostPositions(record, earlier, context.started) },
    [],
  );
  // No later run can make up for a missed comparison, so it also carries over from an unreadable backup.
  const missed = uncompared ?? (unreadable ?? lastEntry)?.findings?.find(({ kind }) => kind === "uncompared");
  const others = [...(await readRestarts(context, record, earlier)), ...(missed ? [missed] : [])];
  const findings = [...removals, ...positions, ...stillOpen(others)];
  return findings.length > 0 ? findings : undefined;
}

/** A consumer that is ahead has an alarm of its own. Pure. */
function lostPositions(record: StreamRecord, earlier: readonly Finding[], started: string): readonly LostPosition[] {
  const { former = [] } = record;
  const known = earlier.filter((finding) => finding.kind === "consumer");
  return consumerAccidents(record, former).flatMap(({ consumer, kind: cause, backup: backupAt, skipped }) => {
    if (cause === "ahead") return [];
    const seenAt = former.findLast(({ name }) => name === consumer)?.foundAt as string;
    const skippedAt = skipped ? (known.find((lost) => lost.consumer === consumer)?.skippedAt ?? started) : undefined;
    return { kind: "consumer" as const, consumer, cause, backupAt, seenAt, skipped, skippedAt };
  });
}

/** The record keeps the pin of a restart after its undo, so only a new pin opens a finding. */
async function readRestarts(
  { repository, started }: StoreContext,
  record: StreamRecord,
  earlier: readonly Finding[],
): Promise<readonly Restart[]> {
  const isOpen = ({ takenAt, pinnedAt = "" }: RestartPin): boolean =>
    pinnedAt >= started || earlier.some(({ kind, backupAt }) => kind === "restart" && backupAt === takenAt);
  const pins = await readRestartPins(repository, { ...record, before: record.before.filter(isOpen) }, started);
  return pins.map(({ takenAt, pinnedAt }) => ({ kind: "restart", backupAt: takenAt, seenAt: pinnedAt }));
}
