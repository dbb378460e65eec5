import { isOtherSite } from "../../jetstream/site-of.ts";
import { listReports, type ReportName } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { type RestoreRecord, readRestores, restoresSince } from "../../repository/restores/restore-records.ts";
import { restoredTails } from "../../repository/restores/restored-tails.ts";
import { readUnderWay } from "../../repository/restores/restores-under-way.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { asPresent, type StreamEntry, wasMissing, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { areSpareCopies } from "./deleted-copies.ts";

type Named = Pick<StreamEntry, "account" | "stream">;

export interface WatchOptions {
  /** The last backups. */
  readonly known: ReadonlyMap<string, StreamEntry>;
  /** The servers that are backed up: see `siteOf`. */
  readonly site: readonly string[] | undefined;
  /** The time by the store's clock; RFC 3339. */
  readonly now: () => string;
  /** The run makes the safety snapshot of a restore, so it postpones nothing. */
  readonly isSafety?: boolean | undefined;
}

const maxListAttempts = 3;

/**
 * Tracks restores during a backup run, so that their effects are not mistaken for data loss.
 *
 * A restore that ended before the first refresh can explain a stream's state. One that overlaps the run is a race:
 * the run may have seen any intermediate state. Its stream is marked as busy, and postponed to the next run.
 */
export class RestoreWatch {
  readonly #repository: Repository;
  readonly #options: WatchOptions;
  /** Streams that a restore has worked on since the first refresh, by "ACCOUNT/STREAM". */
  readonly #busy = new Set<string>();
  /** The records of the first refresh. */
  #initialRecords: ReadonlySet<RestoreRecord> | undefined;
  #currentRead: Promise<void> = Promise.resolve();
  #queuedRead: Promise<void> | undefined;
  /** As of the last refresh. */
  records: readonly RestoreRecord[] = [];
  reports: readonly ReportName[] = [];
  /** The restores of a stream between this backup of it and the first refresh, oldest first. */
  since = restoresSince([]);
  /** The tails that restores before the first refresh have left open. */
  tails = restoredTails([]);
  /** Streams that this run leaves as they were at their last backups. */
  readonly postponed = new Map<string, Named>();
  /** Deleted streams that were only copies, restored under another name. New snapshots drop them without a loss. */
  readonly deletedCopies: StreamEntry[] = [];

  constructor(repository: Repository, options: WatchOptions) {
    this.#repository = repository;
    this.#options = options;
  }

  /**
   * Reloads the restores. Call it before the first request to the server, and again before a loss is reported. The read
   * always starts after the call, and concurrent callers share it. Throws the store's errors.
   */
  refresh(): Promise<void> {
    const begin = (): Promise<void> => {
      this.#queuedRead = undefined;
      this.#currentRead = this.#read();
      return this.#currentRead;
    };
    this.#queuedRead ??= this.#currentRead.then(begin, begin);
    return this.#queuedRead;
  }

  /** The packs that a salvage of an older release could not read. */
  get salvagedPacks(): readonly string[] {
    return this.records.flatMap((restore) => restore.damagedPacks ?? []);
  }

  /** Whether a restore has worked on the stream during this run. */
  isBusy(stream: Named): boolean {
    return this.#busy.has(keyOf(stream));
  }

  /** Like `isBusy`, but also adds a busy stream to `postponed`. */
  postpones({ account, stream }: Named): boolean {
    const isBusy = this.isBusy({ account, stream });
    if (isBusy) this.postponed.set(keyOf({ account, stream }), { account, stream });
    return isBusy;
  }

  /**
   * Of the streams that an account did not list, those that are really gone. One that has vanished again after a
   * restore is returned as if it had just vanished. `isExpected` leaves out the deletions that are no loss. Throws the
   * store's errors.
   */
  async findLostStreams(
    unlisted: readonly StreamEntry[],
    isExpected: (entry: StreamEntry) => Promise<boolean>,
  ): Promise<readonly StreamEntry[]> {
    if (unlisted.length === 0) return [];
    await this.refresh();
    const missing = unlisted.filter((entry) => !this.postpones(entry));
    const expected = await Array.fromAsync(readAhead(missing, 8, isExpected));
    const wasRestoredHere = (entry: StreamEntry): boolean => this.since(entry).some(this.#isOnThisSite);
    // A restored stream that is missing again is a new loss, which no run has reported.
    const gone = missing
      .filter((_entry, index) => !expected[index])
      .map((entry) => (wasRestoredHere(entry) ? asPresent(entry) : entry));
    const newlyMissing = gone.filter(wasPresent);
    // Deleting a copy that was restored under another name loses nothing. But if any other stream has vanished with it,
    // the deletion was probably not deliberate, and all count as lost.
    if (newlyMissing.length === 0 || !(await areSpareCopies(this.#repository, newlyMissing, this.reports))) return gone;
    this.deletedCopies.push(...newlyMissing);
    return gone.filter(wasMissing);
  }

  readonly #isOnThisSite = ({ site }: Pick<RestoreRecord, "site">): boolean => !isOtherSite(site, this.#options.site);

  async #read(): Promise<void> {
    const { known, isSafety } = this.#options;
    const reports = isSafety ? await listReports(this.#repository) : await this.#markRunningRestores();
    this.reports = reports;
    this.records = await readRestores(this.#repository, { after: [...known.values()], withOpenLosses: true, reports });
    if (this.#initialRecords === undefined) {
      this.#initialRecords = new Set(this.records);
      this.since = restoresSince(this.records);
      this.tails = restoredTails(this.records);
    }
    if (isSafety) return;
    for (const restore of this.records) {
      const hasEndedDuringRun = !this.#initialRecords.has(restore);
      if (hasEndedDuringRun && this.#isOnThisSite(restore)) this.#busy.add(keyOf(restore));
    }
  }

  /** Marks the streams of running restores as busy, and returns the listing of the reports. */
  async #markRunningRestores(): Promise<readonly ReportName[]> {
    for (let attempt = 1; attempt <= maxListAttempts; attempt++) {
      const reports = await listReports(this.#repository);
      const running = await readUnderWay(this.#repository, reports, new Date(this.#options.now()));
      // Race: a restore has renewed or removed its in-progress report since the listing, so list again.
      if (running === undefined) continue;
      for (const { account, streams } of running.filter(this.#isOnThisSite)) {
        for (const stream of streams) this.#busy.add(keyOf({ account, stream }));
      }
      return reports;
    }
    return await listReports(this.#repository);
  }
}
