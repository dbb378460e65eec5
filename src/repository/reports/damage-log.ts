import { ignoring, isRelightError } from "../../errors.ts";
import { systemClock } from "../../system/clock.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { objectOf } from "../packs/pack-writer.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { latestEntries } from "../snapshots/latest-entries.ts";
import { packsOf } from "../snapshots/snapshot.ts";
import { confirmMissing, isMissingSnapshot, missingSnapshot, missingSnapshotIds } from "./missing-snapshots.ts";
import {
  failsAgain,
  failureKey,
  findAffectedBackups,
  isOfPack,
  type ReadFailure,
  type ReadTarget,
  type Rereader,
  showsDamage,
} from "./read-failures.ts";
import { ifWritable, listReports, type ReportName, readIntactReport, writeReport } from "./reports.ts";

const damageKind = "damaged-packs";
/** Each report repeats what still matters of the earlier ones. Several are read, because processes can race. */
const recentReports = 8;
/** A report lists the newest ones. */
const maxFailures = 1_000;

interface DamageReport {
  readonly packs: readonly string[];
  /** Releases up to 1.4.0 wrote only `packs`. */
  readonly failures?: readonly ReadFailure[];
  /** The keys of earlier failures that a verification has disproved, or that no backup needs any more. */
  readonly cleared?: readonly string[];
}

export interface LoggedDamage {
  /** The packs of the latest backups that a command has failed to read. Backups do not build on them. */
  readonly packs: readonly string[];
  /** Of any backup, oldest first. Each lasts until a verification clears it. */
  readonly failures: readonly ReadFailure[];
}

/** What commands have failed to read. Throws the store's errors. */
export async function readDamageLog(catalogue: Catalogue, listed?: readonly ReportName[]): Promise<LoggedDamage> {
  const names = (listed ?? (await listReports(catalogue))).filter(({ kind }) => kind === damageKind);
  const reports = await Promise.all(
    names.slice(-recentReports).map(async (name) => ({
      time: name.time,
      packs: [],
      ...(await readIntactReport<DamageReport>(catalogue, name)),
    })),
  );
  const open = new Map<string, ReadFailure>();
  for (const { time, packs, failures, cleared = [] } of reports) {
    for (const key of cleared) open.delete(key);
    for (const failure of failures ?? []) open.set(failureKey(failure), failure);
    const withoutPieces = failures ? [] : packs.map((pack) => unreadableObject(objectOf(pack), time));
    for (const failure of withoutPieces) open.getOrInsert(failureKey(failure), failure);
  }
  return { packs: [...new Set(reports.flatMap(({ packs }) => packs))], failures: [...open.values()] };
}

/** A failure of which only the object is known. Pure. */
export const unreadableObject = (object: string, time: Date): ReadFailure => ({
  object,
  code: "REPOSITORY_DAMAGED",
  text: "object is damaged",
  at: time.toISOString(),
});

/** Whether the failure is from a release that recorded only the pack. Only a verification can tell more. Pure. */
export const lacksPiece = (failure: ReadFailure): boolean => isOfPack(failure) && failure.piece === undefined;

/**
 * Repeats the failed reads, and clears those that succeed now or that no backup needs. A read that proves nothing, as
 * with a write-only key, stays in the log. Returns what is left. It also works with read-only access.
 */
export async function recheckDamageLog(repository: Rereader): Promise<LoggedDamage> {
  const { packs, failures } = await readDamageLog(repository);
  const affected = await findAffectedBackups(repository, failures);
  const { missing } = await confirmMissing(repository, missingSnapshotIds(failures));
  const stillMissing = new Set(missing.map((id) => missingSnapshot(id).object));
  const cleared = new Set<string>();
  await inParallel(failures, 8, async (failure) => {
    if (stillMissing.has(failure.object)) return;
    const isNeeded = !isOfPack(failure) || affected.has(failureKey(failure));
    const mayLast = isNeeded && (lacksPiece(failure) || (await failsAgain(repository, failure).catch(() => true)));
    if (!mayLast) cleared.add(failureKey(failure));
  });
  const left = { packs, failures: failures.filter((failure) => !cleared.has(failureKey(failure))) };
  if (cleared.size > 0) await ifWritable(writeDamageReport(repository, { ...left, cleared: [...cleared] }));
  return left;
}

/** A lifecycle rule can delete thousands, which must not displace the failed reads. */
const maxMissingSnapshots = 100;

/** Adds the newest of these snapshots, which must have receipts. Idempotent. Throws the store's errors. */
export async function logMissingSnapshots(catalogue: Catalogue, ids: readonly string[]): Promise<void> {
  if (ids.length === 0) return;
  const { packs, failures } = await readDamageLog(catalogue);
  const logged = new Set(failures.filter(isMissingSnapshot).map(({ object }) => object));
  const newest = ids.toSorted().slice(-maxMissingSnapshots).map(missingSnapshot);
  const added = newest.filter(({ object }) => !logged.has(object));
  if (added.length === 0) return;
  const at = (await catalogue.store.now()).toISOString();
  await writeDamageReport(catalogue, {
    packs,
    failures: [...failures, ...added.map((failure) => ({ ...failure, at }))],
  });
}

function writeDamageReport(catalogue: Catalogue, { failures, ...rest }: DamageReport & LoggedDamage): Promise<unknown> {
  const repeated = failures.filter((failure) => !lacksPiece(failure)).slice(-maxFailures);
  return writeReport(catalogue, damageKind, { ...rest, failures: repeated } satisfies DamageReport);
}

/** A long-running process records the same failure again after this time, because it may have been cleared. */
const rememberedMs = 30_000;
/** A salvage of a pack that is all zeros must not write a report for each of its pieces. */
const maxPiecesPerObject = 8;

type NewFailure = Omit<ReadFailure, "at">;

/**
 * Records the damage that any command finds. The status raises an alarm for it, and the next backup does not build on it.
 * Invariant: a failure is recorded only if a second read fails too, and a snapshot still needs the piece.
 */
export class DamageLog {
  readonly #openRepository: () => Rereader;
  /** By object, and then by the key of the failure. */
  readonly #recordings = new Map<string, { readonly until: number; readonly byKey: Map<string, Promise<void>> }>();
  #pending: NewFailure[] = [];
  #lastWrite: Promise<void> = Promise.resolve();
  /** The failures of one command mostly belong to one snapshot. */
  #likelySnapshot: string | undefined;

  /** Its repository must not report to this log. A listing can read packs, and would then deadlock on its own recording. */
  constructor(openRepository: () => Rereader) {
    this.#openRepository = openRepository;
  }

  /** Call it with the error of a read. Never throws: the caller must fail in the same way with read-only access. */
  async record({ object, piece: place }: ReadTarget, error: unknown): Promise<void> {
    if (!isRelightError(error) || !showsDamage({ object }, error)) return;
    const piece = place && { pack: place.pack, offset: place.offset, length: place.length };
    const failure = { object, piece, code: error.code, text: error.message.replace(object, "object") };
    const now = systemClock.monotonic();
    if ((this.#recordings.get(object)?.until ?? now) < now) this.#recordings.delete(object);
    const { byKey } = this.#recordings.getOrInsert(object, { until: now + rememberedMs, byKey: new Map() });
    const key = failureKey(failure);
    if (!byKey.has(key) && byKey.size < maxPiecesPerObject) {
      this.#pending.push(failure);
      this.#lastWrite = this.#lastWrite.then(() => this.#writePending());
      byKey.set(key, this.#lastWrite);
    }
    await byKey.get(key);
  }

  async #writePending(): Promise<void> {
    const failures = this.#pending;
    this.#pending = [];
    if (failures.length === 0) return;
    const isSettled = await this.#write(failures).catch(ignoring());
    // A later read may fail for good, or find the store writable.
    if (!isSettled) for (const { object } of failures) this.#recordings.delete(object);
  }

  /** Returns false if some read has succeeded at the second attempt. */
  async #write(failures: readonly NewFailure[]): Promise<boolean> {
    const repository = this.#openRepository();
    const known = await readDamageLog(repository);
    const knownKeys = new Set(known.failures.filter((failure) => !lacksPiece(failure)).map(failureKey));
    const unknown = failures.filter((failure) => !knownKeys.has(failureKey(failure)));
    const verdicts = await Promise.all(unknown.map((failure) => failsAgain(repository, failure)));
    const confirmed = unknown.filter((_, index) => verdicts[index]);
    const affected = await findAffectedBackups(repository, confirmed, { likelySnapshot: this.#likelySnapshot });
    this.#likelySnapshot = [...affected.values()][0]?.snapshot ?? this.#likelySnapshot;
    const added = confirmed.filter((failure) => !isOfPack(failure) || affected.has(failureKey(failure)));
    if (added.length > 0) {
      // A backup builds only on the latest backups.
      const inUse = packsOf({ streams: [...(await latestEntries(repository)).values()] });
      const packs = new Set([...known.packs, ...added.flatMap(({ piece }) => piece?.pack ?? [])]);
      const at = (await repository.store.now()).toISOString();
      await writeDamageReport(repository, {
        packs: [...packs].filter((pack) => inUse.has(pack)),
        failures: [...known.failures, ...added.map((failure) => ({ ...failure, at }))],
      });
    }
    return confirmed.length === unknown.length;
  }
}
