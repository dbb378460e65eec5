import { accountName } from "../../jetstream/accounts/account-name.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { listReports, type ReportName, reportPrefix } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import {
  type MergeNote,
  type MergeReport,
  type NotedState,
  readMergeReports,
  unfinishedMerges,
  writeMergeNotes,
} from "../../repository/restores/merge-notes.ts";
import { type RestoreRecord, readRestores } from "../../repository/restores/restore-records.ts";
import { type StreamEntry, snapshotId } from "../../repository/snapshots/snapshot.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { sharedRun } from "../../system/shared-run.ts";
import type { SavedStream } from "./safety/saved-stream.ts";
import type { BegunSwap, LastRestore, SwapJournal, UnfinishedMerge } from "./swap-journal.ts";

/** Reports are named by the store's clock, and one may be written a while after it got its name. */
const lateMs = 60_000;

/** The journal in a repository. Any host that has the repository can go on from it. */
export class RepositoryJournal implements SwapJournal {
  readonly #repository: Repository;
  readonly #account: string;
  #reports: MergeReport[] = [];
  readonly #restores = new Map<string, RestoreRecord>();
  /** Each stream as the last restore has made it. An append makes none. */
  readonly #lastRestores = new Map<string, LastRestore>();
  /** By stream, those that have not ended. */
  readonly #notes = new Map<string, MergeNote>();
  /** The names of the reports that were read or written. */
  readonly #knownReports = new Set<string>();
  readonly #ended = new Set<string>();
  readonly #news = new Set<string>();
  readonly #finishedElsewhere = new Set<string>();
  /** Reports before this name are all known. */
  #readUpTo = "";
  /** A store that fails must not keep a stream closed. The server still shows what others have done. */
  readonly #readAgain = sharedRun(() => this.#readNews().catch(() => {}));
  readonly #writing = new Set<Promise<unknown>>();

  private constructor(repository: Repository, account: string) {
    this.#repository = repository;
    this.#account = account;
  }

  /** Throws the repository's read errors. */
  static async open(repository: Repository, { api }: Session): Promise<RepositoryJournal> {
    const [account, listed] = await Promise.all([accountName(api), listReports(repository)]);
    const journal = new RepositoryJournal(repository, account);
    const { reports, restores } = await journal.#read(listed);
    for (const note of unfinishedMerges(reports, restores).values()) {
      if (note.account === account) journal.#notes.set(note.stream, note);
    }
    return journal;
  }

  async unfinished(stream: string): Promise<UnfinishedMerge | undefined> {
    const note = this.#notes.get(stream);
    if (!note) return undefined;
    const sourceOf = (state: NotedState): BackupSource => new RepositorySource(this.#repository, stateOfNote(state));
    return {
      ...note,
      backups: note.backups.map(sourceOf),
      saved: note.saved.map((entry) => sourceOf({ entry })),
      isFinishedElsewhere: this.#finishedElsewhere.has(stream),
    };
  }

  async hasNews(stream: string): Promise<boolean> {
    await this.#readAgain();
    return this.#news.delete(stream);
  }

  lastRestore(stream: string): LastRestore | undefined {
    return this.#lastRestores.get(stream);
  }

  begin(swaps: readonly BegunSwap[]): Promise<void> {
    return this.#write(swaps.map((swap) => this.#noteOf(swap)));
  }

  noteSaved(swap: BegunSwap, { entry }: SavedStream): Promise<void> {
    const note = this.#noteOf(swap);
    return this.#write([{ ...note, saved: mergeSavedEntries(note.saved, entry ? [entry] : []), complete: undefined }]);
  }

  noteComplete(swap: BegunSwap, { created }: StreamInfo): Promise<void> {
    return this.#write([{ ...this.#noteOf(swap), complete: created }]);
  }

  savedTimes(stream: string): readonly string[] {
    return this.#notes.get(stream)?.saved.map(({ takenAt }) => takenAt) ?? [];
  }

  wayBack(): undefined {}

  withdraw(stream: string): Promise<void> {
    return this.end(stream);
  }

  async end(stream: string): Promise<void> {
    this.#notes.delete(stream);
    this.#ended.add(stream);
    this.#finishedElsewhere.delete(stream);
  }

  async close(): Promise<void> {
    // The note of a merge that somebody has repaired by hand still names what it saved.
    const isOver = ({ stream, since }: MergeNote): boolean =>
      this.#ended.has(stream) || (this.#restores.get(stream)?.at ?? "") >= since;
    const isOpen = (note: MergeNote): boolean =>
      note.account !== this.#account || this.#notes.has(note.stream) || !isOver(note);
    // Oldest first, so that no note of an ended merge becomes its last one.
    const ended = this.#reports.filter(({ merges }) => !merges.some(isOpen));
    this.#reports = this.#reports.filter((report) => !ended.includes(report));
    await inParallel(ended, 1, ({ name }) => this.#repository.store.delete(name)).catch(() => {});
  }

  async #read(listed: readonly ReportName[]): Promise<{
    readonly reports: readonly MergeReport[];
    readonly restores: readonly RestoreRecord[];
  }> {
    const unknown = listed.filter(({ name }) => !this.#knownReports.has(name));
    const [reports, restores] = await Promise.all([
      readMergeReports(this.#repository, unknown),
      readRestores(this.#repository, { reports: unknown }),
    ]);
    for (const { name } of unknown) this.#knownReports.add(name);
    const newest = listed.at(-1)?.time.getTime();
    if (newest) this.#readUpTo = reportPrefix + snapshotId(new Date(newest - lateMs));
    this.#reports.push(...reports);
    for (const restore of restores.filter(({ account }) => account === this.#account)) {
      this.#restores.set(restore.stream, restore);
      if (restore.action === "append") continue;
      this.#lastRestores.set(restore.stream, toLastRestore(restore, this.#lastRestores.get(restore.stream)));
    }
    return { reports, restores };
  }

  async #readNews(): Promise<void> {
    const listed = await listReports(this.#repository, undefined, this.#readUpTo, (name) =>
      this.#knownReports.has(name),
    );
    // This process must not take its own report for news.
    await Promise.allSettled(this.#writing);
    const { reports, restores } = await this.#read(listed);
    for (const note of reports.flatMap(({ merges }) => merges).filter(({ account }) => account === this.#account)) {
      const localNote = this.#notes.get(note.stream);
      this.#notes.set(note.stream, { ...note, saved: mergeSavedEntries(localNote?.saved ?? [], note.saved) });
      this.#news.add(note.stream);
    }
    for (const { stream, action } of restores.filter(({ account }) => account === this.#account)) {
      if (!this.#notes.has(stream)) continue;
      if (action === "merge") this.#finishedElsewhere.add(stream);
      this.#news.add(stream);
    }
  }

  /** `since` is empty if the note needs a new one. */
  #noteOf({ config, consumers, keepOrder, moved, effect, backups }: BegunSwap): MergeNote {
    const before = this.#notes.get(config.name);
    const isAfterRestore = (before?.since ?? "") > (this.#restores.get(config.name)?.at ?? "");
    return {
      account: this.#account,
      stream: config.name,
      since: before && isAfterRestore ? before.since : "",
      config,
      consumers: consumers ?? before?.consumers,
      keepOrder: keepOrder ?? before?.keepOrder,
      moved,
      effect,
      backups: backups.flatMap((source) => (source instanceof RepositorySource ? [noteOfState(source.state)] : [])),
      saved: before?.saved ?? [],
      complete: before?.complete,
    };
  }

  async #write(drafts: readonly MergeNote[]): Promise<void> {
    const now = drafts.every(({ since }) => since) ? "" : (await this.#repository.store.now()).toISOString();
    const notes = drafts.map((note): MergeNote => {
      // A store may tell whole seconds only, and the note must not seem older than the last restore.
      const restored = this.#restores.get(note.stream)?.at ?? "";
      return {
        ...note,
        since: note.since || (now > restored ? now : new Date(Date.parse(restored) + 1).toISOString()),
      };
    });
    for (const note of notes) this.#notes.set(note.stream, note);
    const writing = writeMergeNotes(this.#repository, notes).then((report) => {
      this.#knownReports.add(report.name);
      this.#reports.push(report);
    });
    this.#writing.add(writing);
    await writing.finally(() => this.#writing.delete(writing));
  }
}

function toLastRestore({ action, after, at, backups }: RestoreRecord, previous: LastRestore | undefined): LastRestore {
  const startsOver = action === "create" || action === "replace";
  const merges = startsOver ? [] : [...(previous?.merges ?? []), ...(action === "merge" ? [{ at, backups }] : [])];
  return { ...after, at, merges };
}

/** Each safety backup once, oldest first. */
const mergeSavedEntries = (some: readonly StreamEntry[], more: readonly StreamEntry[]): StreamEntry[] =>
  [...new Map([...some, ...more].map((entry) => [entry.takenAt, entry])).values()].sort((a, b) =>
    a.takenAt < b.takenAt ? -1 : 1,
  );

const noteOfState = ({
  entry,
  next,
  until,
  seenUntil,
  continuesAfter,
  onlyPurged,
  withRemoved,
}: StreamState): NotedState => ({
  seenUntil,
  entry,
  next,
  continuesAfter,
  onlyPurged,
  withRemoved,
  until: until?.toISOString(),
});

export const stateOfNote = ({ until, ...state }: NotedState): StreamState => ({
  ...state,
  relation: "unrelated",
  until: until === undefined ? undefined : new Date(until),
});
