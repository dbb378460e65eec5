import { isOtherSite } from "../../jetstream/site-of.ts";
import { listReports, type ReportName } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { type RestoreRecord, readRestores, restoresSince } from "../../repository/restores/restore-records.ts";
import { restoredTails } from "../../repository/restores/restored-tails.ts";
import { readUnderWay } from "../../repository/restores/restores-under-way.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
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

const attempts = 3;

/**
 * What a run knows of restores. Those that had ended before it asked the server can explain a stream. Of a stream that
 * was restored meanwhile, the run may have seen any stage.
 */
export class RestoreWatch {
  readonly #repository: Repository;
  readonly #options: WatchOptions;
  /** Streams that a restore has worked on since the first refresh, by "ACCOUNT/STREAM". */
  readonly #busy = new Set<string>();
  #earlier: ReadonlySet<RestoreRecord> | undefined;
  #reading: Promise<void> = Promise.resolve();
  #next: Promise<void> | undefined;
  /** As of the last refresh. */
  records: readonly RestoreRecord[] = [];
  reports: readonly ReportName[] = [];
  /** The restores of a stream between this backup of it and the first refresh, oldest first. */
  since = restoresSince([]);
  /** The tails that restores before the first refresh have left open. */
  tails = restoredTails([]);
  /** Streams that this run leaves as they were at their last backups. */
  readonly postponed = new Map<string, Named>();
  /** Restored copies that somebody has deleted. They are no loss, and leave the backups. */
  readonly deletedCopies: StreamEntry[] = [];

  constructor(repository: Repository, options: WatchOptions) {
    this.#repository = repository;
    this.#options = options;
  }

  /**
   * Reads the repository. Call it before the server is asked, and again before a stream is judged. Streams that ask
   * together share one listing. Throws the store's errors.
   */
  refresh(): Promise<void> {
    const begin = (): Promise<void> => {
      this.#next = undefined;
      this.#reading = this.#read();
      return this.#reading;
    };
    this.#next ??= this.#reading.then(begin, begin);
    return this.#next;
  }

  /** Whether a restore has worked on the stream during this run. */
  isBusy(stream: Named): boolean {
    return this.#busy.has(keyOf(stream));
  }

  /** The same, and the stream then counts as postponed. */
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
  async reallyGone(
    unlisted: readonly StreamEntry[],
    isExpected: (entry: StreamEntry) => Promise<boolean>,
  ): Promise<readonly StreamEntry[]> {
    if (unlisted.length === 0) return [];
    await this.refresh();
    const missing = unlisted.filter((entry) => !this.postpones(entry));
    const expected = await Array.fromAsync(readAhead(missing, 8, isExpected));
    const gone = missing
      .filter((_entry, index) => !expected[index])
      .map((entry) => (this.since(entry).some(this.#isHere) ? { ...entry, vanishedAt: null } : entry));
    const fresh = gone.filter(({ vanishedAt }) => vanishedAt === null);
    // A copy that vanishes with other streams was not deleted on purpose.
    if (fresh.length === 0 || !(await areSpareCopies(this.#repository, fresh, this.reports))) return gone;
    this.deletedCopies.push(...fresh);
    return gone.filter(({ vanishedAt }) => vanishedAt !== null);
  }

  readonly #isHere = ({ site }: Pick<RestoreRecord, "site">): boolean => !isOtherSite(site, this.#options.site);

  async #read(): Promise<void> {
    const { known, now, isSafety } = this.#options;
    let reports = await listReports(this.#repository);
    for (let attempt = 1; !isSafety && attempt <= attempts; attempt++) {
      const underWay = await readUnderWay(this.#repository, reports, new Date(now()));
      for (const { account, streams } of underWay?.filter(this.#isHere) ?? []) {
        for (const stream of streams) this.#busy.add(keyOf({ account, stream }));
      }
      if (underWay) break;
      reports = await listReports(this.#repository);
    }
    this.reports = reports;
    this.records = await readRestores(this.#repository, { after: [...known.values()], withOpenLosses: true, reports });
    if (this.#earlier === undefined) {
      this.#earlier = new Set(this.records);
      this.since = restoresSince(this.records);
      this.tails = restoredTails(this.records);
    }
    for (const one of isSafety ? [] : this.records) {
      if (!this.#earlier.has(one) && this.#isHere(one)) this.#busy.add(keyOf(one));
    }
  }
}
