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

/** A stream in the repository, as JSON. */
export interface NotedState {
  readonly entry: StreamEntry;
  readonly next?: StreamEntry | undefined;
  /** RFC 3339. */
  readonly until?: string | undefined;
  readonly seenUntil?: string | undefined;
  readonly continuesAfter?: number | undefined;
  readonly onlyPurged?: Pick<AuditedPurge, "survivors" | "subjects"> | undefined;
}

/** A merge that has begun. Its stream may be blocked or deleted until it ends. */
export interface MergeNote {
  readonly account: string;
  readonly stream: string;
  /** RFC 3339. */
  readonly since: string;
  /** The configuration that the stream gets in the end. */
  readonly config: StreamConfig;
  /** The names of the consumers that it gets. The notes of earlier releases lack them. */
  readonly consumers?: readonly string[] | undefined;
  /** Its consumers go back, so that they get all messages in order. */
  readonly keepOrder?: boolean | undefined;
  readonly moved?: ConsumerMoves | undefined;
  /** What it takes messages from, oldest first. */
  readonly backups: readonly NotedState[];
  /** The live streams that it has saved before it deleted them, oldest first. */
  readonly saved: readonly StreamEntry[];
  /** The creation time of the merged stream, once that is complete. */
  readonly complete?: string | undefined;
}

/** One report has the notes of several streams. */
export interface MergeReport {
  readonly name: string;
  readonly merges: readonly MergeNote[];
  /** Never stored. "ACCOUNT/STREAM" of the streams that an ordinary backup has seen open since. */
  readonly seenOpen?: ReadonlySet<string> | undefined;
}

type Reports = Pick<Catalogue, "store" | "readNote" | "writeNote">;

const kind = "merge";

/** Throws the store's errors. */
export async function writeMergeNotes(repository: Reports, merges: readonly MergeNote[]): Promise<MergeReport> {
  return { name: (await writeReport(repository, kind, { merges })).name, merges };
}

/** Oldest first. A run deletes its reports when it ends, if it may. Throws the repository's read errors. */
export async function readMergeReports(
  repository: Catalogue,
  listed?: readonly ReportName[],
): Promise<readonly MergeReport[]> {
  const reports: (MergeReport & Pick<ReportName, "time">)[] = [];
  for (const { name, time } of (listed ?? (await listReports(repository))).filter((report) => report.kind === kind)) {
    try {
      reports.push({ ...((await readReport(repository, { name })) as MergeReport), name, time });
    } catch (error) {
      // The snapshots still have all that the note named.
      if (!isUnreadable(error)) throw error;
    }
  }
  const backups = new OpenInBackups(repository);
  const notesOf = Map.groupBy(
    reports.flatMap(({ merges }) => merges),
    keyOf,
  );
  return await Array.fromAsync(reports, async ({ name, time, merges }): Promise<MergeReport> => {
    const seenOpen = new Set<string>();
    for (const note of merges) {
      const written = newestTime([time.toISOString(), ...note.saved.map(({ takenAt }) => takenAt)]);
      // A later merge may have blocked the stream again, so the last backup before that one counts too.
      const later = (notesOf.get(keyOf(note)) ?? []).flatMap(({ since }) => (since > written ? since : []));
      if (await backups.wasOpenAfter(keyOf(note), written, later)) seenOpen.add(keyOf(note));
    }
    return { name, merges, seenOpen };
  });
}

/**
 * The merges that have to be finished, by "ACCOUNT/STREAM". A merge ends with the record of a restore, or when a backup
 * sees its stream open. Pure.
 */
export const unfinishedMerges = (
  reports: readonly MergeReport[],
  restores: readonly RestoreRecord[],
): ReadonlyMap<string, MergeNote> => unite(sortNotes(reports, restores).unfinished);

/** The merges that a repair has ended. Their backups and saved streams are older backups like any others. Pure. */
export const repairedMerges = (
  reports: readonly MergeReport[],
  restores: readonly RestoreRecord[],
): ReadonlyMap<string, MergeNote> => unite(sortNotes(reports, restores).repaired);

/**
 * Whether the server shows a repair that no backup has seen yet: the stream is open, and the merge has never deleted
 * it. Throws the store's errors.
 */
export async function isMergeRepaired(
  repository: Pick<Repository, "readRecord">,
  { saved, complete }: MergeNote,
  live: StreamInfo | undefined,
): Promise<boolean> {
  if (!live || complete !== undefined || holderOf(live).kind !== "open") return false;
  // A merge deletes a stream only after it has noted it as saved.
  for (const { record } of saved) {
    if ((await repository.readRecord(record).catch(unlessUnreadable))?.created !== live.created) return false;
  }
  return true;
}

/** Says which notes a repair has ended. It leaves out those from before the last restore of their streams. */
function sortNotes(
  reports: readonly MergeReport[],
  restores: readonly RestoreRecord[],
): Readonly<Record<"unfinished" | "repaired", readonly MergeNote[]>> {
  const restored = new Map(restores.map((one) => [keyOf(one), one.at]));
  const notes = reports
    .flatMap(({ merges, seenOpen }) => merges.map((note) => ({ note, wasOpen: seenOpen?.has(keyOf(note)) })))
    .filter(({ note }) => (restored.get(keyOf(note)) ?? "") < note.since);
  // Only the note of an origin tells its unfinished copies by how much their sequences move.
  const origins = new Set(notes.flatMap(({ note, wasOpen }) => (wasOpen ? [] : originNames(note.config))));
  // Only its note tells that a queue has had its old messages, once consumers have taken them.
  const queues = new Set(
    notes.flatMap(({ note }) => (note.complete && removesAcknowledged(note.config) ? keyOf(note) : [])),
  );
  const isEnded = ({ note, wasOpen }: (typeof notes)[number]): boolean =>
    wasOpen === true && !origins.has(note.stream) && !queues.has(keyOf(note));
  return {
    unfinished: notes.flatMap((one) => (isEnded(one) ? [] : one.note)),
    repaired: notes.flatMap((one) => (isEnded(one) ? one.note : [])),
  };
}

const originNames = ({ mirror, sources }: StreamConfig): readonly string[] =>
  [mirror ?? [], sources ?? []].flat().map(({ name }) => name);

/** The last note of each stream, with all that its notes have saved. Two runs may have written them. */
function unite(notes: readonly MergeNote[]): ReadonlyMap<string, MergeNote> {
  return new Map(
    Array.from(Map.groupBy(notes, keyOf), ([key, own]) => {
      const last = own.at(-1) as MergeNote;
      const byTime = new Map(own.flatMap((one) => one.saved).map((entry) => [entry.takenAt, entry]));
      const saved = [...byTime.values()].sort((a, b) => (a.takenAt < b.takenAt ? -1 : 1));
      // The merged stream lacks what only another run has saved.
      const isWhole = saved.every(({ takenAt }) => last.saved.some((one) => one.takenAt === takenAt));
      return [key, { ...last, saved, complete: isWhole ? last.complete : undefined }];
    }),
  );
}
