// A merge blocks a live stream, saves it, deletes it, and recreates it with the lost messages added. Its notes are a
// write-ahead log in the repository, from which any host can finish an interrupted merge.
//
// A noted merge is in the first of these states that applies:
// - Finished: a restore of its stream was recorded after the merge began. The note is ignored.
// - Repaired: a regular backup has since seen the stream "open" (accepting messages), as after a manual fix. There are
//   two exceptions: see `classifyNotes`.
// - Unfinished: the stream may still be blocked or deleted.
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import { newestTime } from "../../time/newest-time.ts";
import { listReports, type ReportName, readReport, writeReport } from "../reports/reports.ts";
import type { Repository } from "../repository.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { isUnreadable, keyOf, unlessUnreadable } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import type { AuditedPurge } from "../snapshots/stream-record.ts";
import type { ConsumerMoves } from "./consumer-move.ts";
import { OpenInBackups } from "./open-in-backups.ts";
import type { RestoreRecord } from "./restore-records.ts";

/** A backup that a merge reads: the stored form of a `StreamState`. This file only passes it through. */
export interface NotedState {
  readonly entry: StreamEntry;
  readonly next?: StreamEntry | undefined;
  /** RFC 3339. */
  readonly until?: string | undefined;
  readonly seenUntil?: string | undefined;
  readonly continuesAfter?: number | undefined;
  readonly onlyPurged?: Pick<AuditedPurge, "survivors" | "subjects"> | undefined;
  readonly withRemoved?: true | undefined;
}

/** What a swap changes. The finished stream no longer shows that to a run that has only the record left to write. */
export type MergeEffect = Pick<RestoreRecord, "returned" | "renumbered">;

/** A merge that has begun. Its stream may be blocked or deleted until it ends. */
export interface MergeNote {
  readonly account: string;
  readonly stream: string;
  /** When the merge began; RFC 3339. */
  readonly since: string;
  /** The final configuration of the merged stream. */
  readonly config: StreamConfig;
  /** The consumers of the merged stream. The notes of earlier releases lack them. */
  readonly consumers?: readonly string[] | undefined;
  /** Consumers are rewound, so that they receive all messages in order. */
  readonly keepOrder?: boolean | undefined;
  /** The consumers that the merge resets to earlier positions. */
  readonly moved?: ConsumerMoves | undefined;
  /** The notes of 1.4.0 and earlier lack it. */
  readonly effect?: MergeEffect | undefined;
  /** The backups to merge, oldest first. */
  readonly backups: readonly NotedState[];
  /** The safety backups of the live stream, taken before each deletion, oldest first. */
  readonly saved: readonly StreamEntry[];
  /** The creation time of the merged stream, once it has all its messages. That alone does not finish the merge. */
  readonly complete?: string | undefined;
}

/** A stored object with the notes of several streams. Reports are immutable, so each update of a note is a new report. */
export interface MergeReport {
  readonly name: string;
  readonly merges: readonly MergeNote[];
  /** Never stored. "ACCOUNT/STREAM" of the streams that a regular backup has seen open after this report. */
  readonly seenOpen?: ReadonlySet<string> | undefined;
}

type Reports = Pick<Catalogue, "store" | "readNote" | "writeNote">;

const kind = "merge";

/**
 * With no merges, this is a restore's test of whether the repository takes a safety backup. That test must also fail
 * for a substituted repository, which accepts notes but no messages. Throws the store's errors.
 */
export async function writeMergeNotes(
  repository: Reports & Pick<Repository, "keyRing">,
  merges: readonly MergeNote[],
): Promise<MergeReport> {
  if (merges.length === 0) await repository.keyRing.admitMessages();
  return { name: (await writeReport(repository, kind, { merges })).name, merges };
}

/**
 * Returns the reports, oldest first. They can include finished merges, because a run may lack the permission to delete its
 * reports. `listed`: an existing listing of all reports. Throws the repository's read errors.
 */
export async function readMergeReports(
  repository: Catalogue,
  listed?: readonly ReportName[],
): Promise<readonly MergeReport[]> {
  const reports = await readStoredReports(repository, listed ?? (await listReports(repository)));
  return await addSeenOpen(repository, reports);
}

type DatedReport = MergeReport & Pick<ReportName, "time">;

async function readStoredReports(
  repository: Catalogue,
  allReports: readonly ReportName[],
): Promise<readonly DatedReport[]> {
  const reports: DatedReport[] = [];
  for (const { name, time } of allReports.filter((report) => report.kind === kind)) {
    try {
      reports.push({ ...((await readReport(repository, { name })) as MergeReport), name, time });
    } catch (error) {
      // Skipping an unreadable report loses no messages: the backups that it names are also in snapshots.
      if (!isUnreadable(error)) throw error;
    }
  }
  return reports;
}

async function addSeenOpen(repository: Catalogue, reports: readonly DatedReport[]): Promise<readonly MergeReport[]> {
  const regularBackups = new OpenInBackups(repository);
  const notesByStream = Map.groupBy(
    reports.flatMap(({ merges }) => merges),
    keyOf,
  );
  return await Array.fromAsync(reports, async ({ name, time, merges }): Promise<MergeReport> => {
    const seenOpen = new Set<string>();
    for (const note of merges) {
      const key = keyOf(note);
      const lastActiveAt = lastActivityTime(note, time);
      // The stream may have been repaired and then blocked by another merge. Only a backup between the two shows that.
      const mergeStarts = (notesByStream.get(key) ?? []).map(({ since }) => since);
      const laterMergeStarts = mergeStarts.filter((start) => start > lastActiveAt);
      if (await regularBackups.wasOpenAfter(key, lastActiveAt, laterMergeStarts)) seenOpen.add(key);
    }
    return { name, merges, seenOpen };
  });
}

/**
 * When the merge was last known to be running. Only a later backup can show a repair. The merge's own safety backups must
 * not count as later, even if a store that rounds its time down has dated the report before them.
 */
const lastActivityTime = ({ saved: safetyBackups }: MergeNote, reportTime: Date): string =>
  newestTime([reportTime.toISOString(), ...safetyBackups.map(({ takenAt }) => takenAt)]);

/** The merges that are neither finished nor repaired, by "ACCOUNT/STREAM". Pure. */
export const unfinishedMerges = (
  reports: readonly MergeReport[],
  restores: readonly RestoreRecord[],
): ReadonlyMap<string, MergeNote> => combineByStream(classifyNotes(reports, restores).unfinished);

/** The repaired merges, by "ACCOUNT/STREAM". They are not resumed, but the next undo still reads their backups. Pure. */
export const repairedMerges = (
  reports: readonly MergeReport[],
  restores: readonly RestoreRecord[],
): ReadonlyMap<string, MergeNote> => combineByStream(classifyNotes(reports, restores).repaired);

/**
 * Whether the server shows a repair that no backup has seen yet: the stream is open, and the merge has never deleted
 * it. Throws the store's errors.
 */
export async function isMergeRepaired(
  repository: Pick<Repository, "readRecord">,
  { saved: safetyBackups, complete: mergedStreamCreatedAt }: MergeNote,
  live: StreamInfo | undefined,
): Promise<boolean> {
  if (!live || mergedStreamCreatedAt !== undefined || holderOf(live).kind !== "open") return false;
  // Each deletion follows a noted safety backup. If all of those are of the live stream, it was never deleted.
  for (const { record } of safetyBackups) {
    const savedStream = await repository.readRecord(record).catch(unlessUnreadable);
    if (savedStream?.created !== live.created) return false;
  }
  return true;
}

/** Applies the rules at the top of this file. Finished merges are left out. */
function classifyNotes(
  reports: readonly MergeReport[],
  restores: readonly RestoreRecord[],
): Readonly<Record<"unfinished" | "repaired", readonly MergeNote[]>> {
  const lastRestoredAt = new Map(restores.map((restore) => [keyOf(restore), restore.at]));
  const isFinished = (note: MergeNote): boolean => (lastRestoredAt.get(keyOf(note)) ?? "") >= note.since;
  const notes = reports
    .flatMap(({ merges, seenOpen }) => merges.map((note) => ({ note, wasOpen: seenOpen?.has(keyOf(note)) })))
    .filter(({ note }) => !isFinished(note));
  // Two kinds of note stay unfinished although their stream was seen open.
  // 1. An unfinished mirror or sourcing stream needs the note of its origin, to know how the sequences were renumbered.
  const neededOrigins = new Set(notes.flatMap(({ note, wasOpen }) => (wasOpen ? [] : originNames(note.config))));
  // 2. A queue deletes consumed messages, so only its note shows that the lost ones were already restored.
  const mergedQueues = new Set(
    notes.flatMap(({ note }) => (note.complete && removesAcknowledged(note.config) ? keyOf(note) : [])),
  );
  const isRepaired = ({ note, wasOpen }: (typeof notes)[number]): boolean =>
    wasOpen === true && !neededOrigins.has(note.stream) && !mergedQueues.has(keyOf(note));
  return {
    unfinished: notes.filter((merge) => !isRepaired(merge)).map(({ note }) => note),
    repaired: notes.filter(isRepaired).map(({ note }) => note),
  };
}

const originNames = ({ mirror, sources }: StreamConfig): readonly string[] =>
  [mirror ?? [], sources ?? []].flat().map(({ name }) => name);

const combineByStream = (notes: readonly MergeNote[]): ReadonlyMap<string, MergeNote> =>
  new Map(Array.from(Map.groupBy(notes, keyOf), ([key, streamNotes]) => [key, combineNotes(streamNotes)]));

/** Returns a stream's last note, with the safety backups of all its notes, which may be from several runs. */
function combineNotes(notes: readonly MergeNote[]): MergeNote {
  const lastNote = notes.at(-1) as MergeNote;
  const byTime = new Map(notes.flatMap((note) => note.saved).map((entry) => [entry.takenAt, entry]));
  const safetyBackups = [...byTime.values()].sort((a, b) => (a.takenAt < b.takenAt ? -1 : 1));
  // If only another run knows a safety backup, the merged stream lacks its messages and is not complete.
  const timesInLastNote = new Set(lastNote.saved.map(({ takenAt }) => takenAt));
  const includesAll = safetyBackups.every(({ takenAt }) => timesInLastNote.has(takenAt));
  return { ...lastNote, saved: safetyBackups, complete: includesAll ? lastNote.complete : undefined };
}
