import { isOtherSite } from "../../jetstream/site-of.ts";
import { keyOf } from "../../repository/latest-entries.ts";
import { listReports } from "../../repository/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { type RestoreRecord, readRestores, restoresSince } from "../../repository/restore-records.ts";
import { type RestoreUnderWay, readUnderWay } from "../../repository/restores-under-way.ts";
import type { StreamEntry } from "../../repository/snapshot.ts";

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

/** What a run knows of restores: those since the last backups, and those that are under way. */
export class RestoreWatch {
  readonly #repository: Repository;
  readonly #options: WatchOptions;
  #underWay: readonly RestoreUnderWay[] = [];
  #looking: Promise<void> = Promise.resolve();
  #next: Promise<void> | undefined;
  /** The records at the first look. */
  #atFirst: ReadonlySet<RestoreRecord> | undefined;
  records: readonly RestoreRecord[] = [];
  /** The restores of a stream since this backup of it, oldest first. */
  since = restoresSince([]);
  /** Streams that this run leaves as they were at their last backups. */
  readonly postponed = new Map<string, Named>();

  constructor(repository: Repository, options: WatchOptions) {
    this.#repository = repository;
    this.#options = options;
  }

  /** Reads the repository again. Streams that ask together share one listing. Throws the store's errors. */
  look(): Promise<void> {
    const begin = (): Promise<void> => {
      this.#next = undefined;
      this.#looking = this.#read();
      return this.#looking;
    };
    this.#next ??= this.#looking.then(begin, begin);
    return this.#next;
  }

  /** Whether a restore was working on the stream at the last look. */
  isBusy({ account, stream }: Named): boolean {
    return this.#underWay.some((one) => one.account === account && one.streams.includes(stream));
  }

  /** The same, and the stream then counts as postponed. */
  postpones({ account, stream }: Named): boolean {
    const isBusy = this.isBusy({ account, stream });
    if (isBusy) this.postponed.set(keyOf({ account, stream }), { account, stream });
    return isBusy;
  }

  /**
   * Of the streams that an account did not list, those that are really gone. One that has vanished again after a
   * restore is returned as if it had just vanished. Throws the store's errors.
   */
  async reallyGone(unlisted: readonly StreamEntry[]): Promise<readonly StreamEntry[]> {
    if (unlisted.length === 0) return [];
    await this.look();
    return unlisted.flatMap((entry) => {
      const restores = this.since(entry).filter(({ site }) => !isOtherSite(site, this.#options.site));
      // It came back after the account was listed.
      const isBack = restores.some((one) => !this.#atFirst?.has(one));
      if (isBack) this.postponed.set(keyOf(entry), entry);
      if (isBack || this.postpones(entry)) return [];
      return [restores.length > 0 ? { ...entry, vanishedAt: null } : entry];
    });
  }

  async #read(): Promise<void> {
    const { known, site, now, isSafety } = this.#options;
    for (let attempt = 1; ; attempt++) {
      const reports = await listReports(this.#repository);
      const underWay = isSafety ? [] : await readUnderWay(this.#repository, reports, new Date(now()));
      if (underWay === undefined && attempt < attempts) continue;
      this.records = await readRestores(this.#repository, { after: [...known.values()], reports });
      this.#atFirst ??= new Set(this.records);
      this.since = restoresSince(this.records);
      this.#underWay = (underWay ?? []).filter((one) => !isOtherSite(one.site, site));
      return;
    }
  }
}
