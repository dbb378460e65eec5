import { accountName } from "../../backup/repository/account-name.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import type { MergeNote, MergeReport, NotedState } from "../../repository/restores/merge-notes.ts";
import { readMergeReports, unfinishedMerges, writeMergeNotes } from "../../repository/restores/merge-notes.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import { holdSnapshot } from "../../repository/retention/holds.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import {
  readBackSnapshot,
  type SafetySnapshot,
  type SnapshotOptions,
  takeSafetySnapshot,
} from "../replace/safety-snapshot.ts";
import type { BegunMerge, MergeSafety, SavedStream, UnfinishedMerge } from "./merge-safety.ts";

interface Earlier {
  readonly info: StreamInfo;
  readonly snapshot: SafetySnapshot;
  /** Its messages up to here were read back. */
  readonly verified: number;
}

/** Saves live streams as held snapshots, and keeps its notes in the repository. So any host can finish a merge. */
export class SnapshotSafety implements MergeSafety {
  readonly #repository: Repository;
  readonly #session: Session;
  readonly #options: SnapshotOptions & { readonly account: string };
  #reports: MergeReport[];
  readonly #restores: readonly RestoreRecord[];
  readonly #unfinished: ReadonlyMap<string, MergeNote>;
  readonly #notes = new Map<string, MergeNote>();
  readonly #earlier = new Map<string, Earlier>();
  readonly #ended = new Set<string>();

  private constructor(
    repository: Repository,
    session: Session,
    options: SnapshotOptions & { readonly account: string },
    found: { readonly reports: readonly MergeReport[]; readonly restores: readonly RestoreRecord[] },
  ) {
    this.#repository = repository;
    this.#session = session;
    this.#options = options;
    this.#reports = [...found.reports];
    this.#restores = found.restores;
    this.#unfinished = unfinishedMerges(found.reports, found.restores);
  }

  /** Throws the repository's read errors. */
  static async open(repository: Repository, session: Session, options: SnapshotOptions): Promise<SnapshotSafety> {
    const [account, reports, restores] = await Promise.all([
      accountName(session.api),
      readMergeReports(repository),
      readRestores(repository),
    ]);
    return new SnapshotSafety(repository, session, { ...options, account }, { reports, restores });
  }

  async unfinished(stream: string): Promise<UnfinishedMerge | undefined> {
    const note = this.#noteOf(stream);
    if (!note) return undefined;
    const sourceOf = (state: NotedState): BackupSource => new RepositorySource(this.#repository, stateOfNote(state));
    return { ...note, backups: note.backups.map(sourceOf), saved: note.saved.map((entry) => sourceOf({ entry })) };
  }

  isRestored({ config, created }: StreamInfo): boolean {
    const last = this.#lastRestore(config.name);
    return last !== undefined && Date.parse(last.after.created) === Date.parse(created);
  }

  restoredUpTo(stream: string): number {
    return this.#lastRestore(stream)?.after.lastSequence ?? 0;
  }

  async begin(merges: readonly BegunMerge[], live: readonly StreamInfo[]): Promise<void> {
    await this.#note(merges, []);
    if (live.length === 0) return;
    const snapshot = await takeSafetySnapshot(this.#repository, this.#session, live, this.#options);
    for (const info of live) {
      const { lastSequence: verified } = await readBackSnapshot(this.#repository, snapshot, info.config.name, 0);
      this.#earlier.set(info.config.name, { info, snapshot, verified });
    }
  }

  async save(info: StreamInfo, merge: BegunMerge): Promise<SavedStream> {
    const { name } = info.config;
    const earlier = this.#earlier.get(name);
    const isSameStream = earlier?.info.created === info.created;
    this.#earlier.delete(name);
    const counts = ({ state }: StreamInfo): string => `${state.last_seq} ${state.messages} ${state.consumer_count}`;
    const snapshot =
      earlier && isSameStream && counts(earlier.info) === counts(info)
        ? earlier.snapshot
        : await takeSafetySnapshot(this.#repository, this.#session, [info], { tool: this.#options.tool });
    const [history] = await Promise.all([
      readBackSnapshot(this.#repository, snapshot, name, earlier && isSameStream ? earlier.verified : 0),
      holdSnapshot(this.#repository, snapshot.id),
      this.#note([merge], [snapshot.entries.get(name) as StreamEntry]),
    ]);
    return { history, place: { snapshot: snapshot.id } };
  }

  async complete({ created }: StreamInfo, merge: BegunMerge): Promise<void> {
    await this.#note([merge], [], created);
  }

  savedTimes(stream: string): readonly string[] {
    return this.#noteOf(stream)?.saved.map(({ takenAt }) => takenAt) ?? [];
  }

  async end(stream: string): Promise<void> {
    this.#ended.add(this.#keyOf(stream));
  }

  async close(): Promise<void> {
    const isOpen = (note: MergeNote): boolean =>
      !this.#ended.has(keyOf(note)) && (this.#unfinished.has(keyOf(note)) || this.#notes.has(note.stream));
    // Oldest first, so that no note of an ended merge becomes its last one.
    const ended = this.#reports.filter(({ merges }) => !merges.some(isOpen));
    this.#reports = this.#reports.filter((one) => !ended.includes(one));
    for (const { name } of ended) await this.#repository.store.delete(name).catch(() => {});
  }

  /** The note of a merge that has not ended, from this process or an earlier one. */
  #noteOf(stream: string): MergeNote | undefined {
    const key = this.#keyOf(stream);
    return this.#ended.has(key) ? undefined : (this.#notes.get(stream) ?? this.#unfinished.get(key));
  }

  #lastRestore(stream: string): RestoreRecord | undefined {
    return this.#restores.findLast((one) => keyOf(one) === this.#keyOf(stream));
  }

  #keyOf(stream: string): string {
    return keyOf({ account: this.#options.account, stream });
  }

  async #note(merges: readonly BegunMerge[], saved: readonly StreamEntry[], complete?: string): Promise<void> {
    const { account } = this.#options;
    const now = (await this.#repository.store.now()).toISOString();
    const notes = merges.map(({ config, backups }): MergeNote => {
      const before = this.#noteOf(config.name);
      this.#ended.delete(this.#keyOf(config.name));
      // A store may tell whole seconds only, and the note must not seem older than the last restore.
      const restored = this.#lastRestore(config.name)?.at ?? "";
      const since = before?.since ?? (now > restored ? now : new Date(Date.parse(restored) + 1).toISOString());
      const states = backups.flatMap((one) => (one instanceof RepositorySource ? [noteOfState(one.state)] : []));
      return {
        account,
        stream: config.name,
        since,
        config,
        backups: states,
        saved: [...(before?.saved ?? []), ...saved],
        // A run that only opens the stream begins with a note too.
        complete: complete ?? (saved.length === 0 ? before?.complete : undefined),
      };
    });
    for (const note of notes) this.#notes.set(note.stream, note);
    const report = await writeMergeNotes(this.#repository, notes);
    this.#reports.push(report);
  }
}

const noteOfState = ({ entry, next, until, continuesAfter }: StreamState): NotedState => ({
  entry,
  next,
  continuesAfter,
  until: until?.toISOString(),
});

export const stateOfNote = ({ until, ...state }: NotedState): StreamState => ({
  ...state,
  until: until === undefined ? undefined : new Date(until),
});
