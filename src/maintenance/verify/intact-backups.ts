import { isRelightError } from "../../errors.ts";
import { pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { isDamage, keyOf, readableSnapshots } from "../../repository/snapshots/latest-entries.ts";
import type { Snapshot, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { damagedPacks } from "../../repository/verify/verification-reports.ts";
import type { Context } from "../../system/context.ts";

/** A backup that a command needs. */
export interface WantedBackup extends StreamName {
  /** Its `takenAt`. */
  readonly takenAt: string;
}

/** A backup without damage. */
export interface UsableBackup {
  readonly snapshot: Snapshot;
  readonly entry: StreamEntry;
  /** All its messages were read, which proves it intact. Otherwise its packs exist, and none is known to be damaged. */
  readonly isVerified: boolean;
}

export interface SearchOptions extends Context {
  /** The search reads at most this many stored bytes of messages. */
  readonly maxBytes?: number | undefined;
}

/** The operator is waiting for an error message. */
const defaultMaxBytes = 256 * 1024 * 1024;

/**
 * For each wanted backup, finds the newest undamaged one that is not newer, which may be itself. It has no result if
 * there is none. Throws CANCELLED and the store's errors.
 */
export async function findIntactBackups<Wanted extends WantedBackup>(
  repository: Repository,
  wanted: readonly Wanted[],
  options: SearchOptions = {},
): Promise<ReadonlyMap<Wanted, UsableBackup>> {
  const results = new Map<Wanted, UsableBackup>();
  if (wanted.length === 0) return results;
  const checker = await BackupChecker.open(repository, options);
  const wantedByStream = Map.groupBy(wanted, keyOf);
  for await (const snapshot of readableSnapshots(repository, (await repository.snapshots()).toReversed())) {
    for (const entry of snapshot.streams) {
      options.signal?.throwIfAborted();
      // A safety backup has the state that a restore has replaced, so it stands in for no other backup.
      const fits = ({ takenAt }: Wanted): boolean =>
        entry.takenAt === takenAt || (entry.takenAt < takenAt && !entry.isSafety);
      const open = (wantedByStream.get(keyOf(entry)) ?? []).filter((backup) => !results.has(backup) && fits(backup));
      const verdict = open.length > 0 ? await checker.check(entry) : "damaged";
      if (verdict === "damaged") continue;
      for (const backup of open) results.set(backup, { snapshot, entry, isVerified: verdict === "intact" });
    }
    if (results.size === wanted.length) break;
  }
  return results;
}

type Verdict = "intact" | "damaged" | "unread";

/** Backups share most records and segments, so each is read only once. */
class BackupChecker {
  readonly #repository: Repository;
  readonly #existing: ReadonlySet<string>;
  readonly #suspects: ReadonlySet<string>;
  readonly #signal: AbortSignal | undefined;
  readonly #verdicts = new Map<string, Verdict>();
  #bytesLeft: number;

  private constructor(
    repository: Repository,
    packs: { readonly existing: ReadonlySet<string>; readonly suspects: ReadonlySet<string> },
    { signal, maxBytes = defaultMaxBytes }: SearchOptions,
  ) {
    this.#repository = repository;
    this.#existing = packs.existing;
    this.#suspects = packs.suspects;
    this.#signal = signal;
    this.#bytesLeft = repository.readsMessages ? maxBytes : 0;
  }

  static async open(repository: Repository, options: SearchOptions): Promise<BackupChecker> {
    const [packs, suspects] = await Promise.all([repository.packs(), damagedPacks(repository)]);
    return new BackupChecker(repository, { existing: new Set(packs.map(({ id }) => id)), suspects }, options);
  }

  async check({ record }: StreamEntry): Promise<Verdict> {
    const key = pieceLocationKey(record);
    const verdict = this.#verdicts.get(key) ?? (await this.#checkRecord(record));
    this.#verdicts.set(key, verdict);
    return verdict;
  }

  async #checkRecord(place: StreamEntry["record"]): Promise<Verdict> {
    if (!this.#existing.has(place.pack)) return "damaged";
    try {
      const { segments, live } = await this.#repository.readRecord(place);
      return await this.#checkSegments(
        segments.filter(({ first, last }) => live.countUpTo(last) > live.countUpTo(first - 1)),
      );
    } catch (error) {
      if (isDamage(error)) return "damaged";
      if (isRelightError(error, "OBJECT_ARCHIVED")) return "unread";
      throw error;
    }
  }

  async #checkSegments(segments: readonly Segment[]): Promise<Verdict> {
    const verdictOf = (segment: Segment): Verdict | undefined => this.#verdicts.get(pieceLocationKey(segment));
    if (segments.some((segment) => !this.#existing.has(segment.pack) || verdictOf(segment) === "damaged"))
      return "damaged";

    // A suspect pack may be damaged only in the segments of other backups. So it is read even beyond the budget.
    const unread = segments.filter((segment) => verdictOf(segment) === undefined);
    const suspect = unread.filter(({ pack }) => this.#suspects.has(pack));
    if (suspect.length > 0 && !(this.#repository.readsMessages && (await this.#areIntact(suspect)))) return "damaged";

    const rest = unread.filter(({ pack }) => !this.#suspects.has(pack));
    const bytes = rest.reduce((sum, { length }) => sum + length, 0);
    if (bytes > this.#bytesLeft) return "unread";
    this.#bytesLeft -= bytes;
    return (await this.#areIntact(rest)) ? "intact" : "damaged";
  }

  async #areIntact(segments: readonly Segment[]): Promise<boolean> {
    let intactCount = 0;
    try {
      for await (const [segment, content] of this.#repository.readPieces(segments)) {
        this.#signal?.throwIfAborted();
        if (this.#repository.hash.ofSegment(content) !== segment.name) break;
        this.#verdicts.set(pieceLocationKey(segment), "intact");
        intactCount++;
      }
    } catch (error) {
      if (!isDamage(error)) throw error;
    }
    const failed = segments[intactCount];
    if (failed) this.#verdicts.set(pieceLocationKey(failed), "damaged");
    return failed === undefined;
  }
}
