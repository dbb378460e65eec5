import { createHash } from "node:crypto";
import type { ErrorCode } from "../../errors.ts";
import { type PiecePlace, packPrefix, pieceLocationKey } from "../packs/pack-writer.ts";
import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { isDamage, keyOf, unlessUnreadable } from "../snapshots/latest-entries.ts";
import { NeededPieces } from "../snapshots/needed-pieces.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";

/** What to read: a piece of a pack or of the log, or else a snapshot or the index of an object of the log. */
export interface ReadTarget {
  /** "packs/5f1c...". */
  readonly object: string;
  readonly piece?: PiecePlace | undefined;
}

/** A read that has failed because the object is missing or corrupt. */
export interface ReadFailure extends ReadTarget {
  readonly code: ErrorCode;
  readonly text: string;
  /** RFC 3339, by the store's clock. */
  readonly at: string;
}

/** A repository whose reads record no damage, and that has cached no pack yet. */
export interface Rereader extends Catalogue {
  readonly withSetAside: Rereader;
  readPiece(place: PiecePlace): Promise<Uint8Array>;
  /** Throws what the first read has thrown, if its cause lasts. */
  readAgain(target: ReadTarget): Promise<unknown>;
}

type Failure = Omit<ReadFailure, "at" | "text">;

export const isOfPack = ({ object }: ReadTarget): boolean => object.startsWith(packPrefix);

/** Where the damaged piece begins. Undefined if the whole object is affected. Pure. */
export const damagedOffset = ({ code, piece }: Failure): number | undefined =>
  code === "OBJECT_MISSING" ? undefined : piece?.offset;

/** Two failures with the same key are the same damage. Pure. */
export const failureKey = (failure: Failure): string => `${failure.object} ${damagedOffset(failure) ?? "*"}`;

/** Relight itself deletes snapshots and objects of the log, so a read proves only that a pack is missing. Pure. */
export const showsDamage = (target: ReadTarget, error: unknown): boolean =>
  isDamage(error) && (error.code !== "OBJECT_MISSING" || isOfPack(target));

/** Reads the target once more. Throws the errors that prove nothing, such as a timeout or WRONG_KEY. */
export async function failsAgain(repository: Rereader, target: ReadTarget): Promise<boolean> {
  try {
    await repository.readAgain(target);
    return false;
  } catch (error) {
    if (!isDamage(error)) throw error;
    return showsDamage(target, error);
  }
}

/** The newest snapshot that needs a damaged piece, and its streams that do, as "ACCOUNT/STREAM". */
export interface AffectedBackups {
  readonly snapshot: string;
  readonly streams: readonly string[];
}

export interface AffectedSearch {
  /** The id of a snapshot to try first. The result may then not be the newest one. */
  readonly likelySnapshot?: string | undefined;
  /** Keeps what a snapshot has shown for later searches. */
  readonly cache?: (<Value>(key: string, load: () => Promise<Value>) => Promise<Value>) | undefined;
}

const maxConcurrency = 8;

/**
 * Finds the backups that need the pieces of failed reads from packs, by {@link failureKey}. A failure without a result
 * harms no backup: its snapshots were forgotten, or a prune has deleted or trimmed the pack during the read. The search
 * goes back from the newest snapshot, so damage in the latest backups costs one. Throws the store's errors.
 */
export async function findAffectedBackups(
  { withSetAside: repository }: Rereader,
  failures: readonly Failure[],
  { likelySnapshot, cache = (_key, load) => load() }: AffectedSearch = {},
): Promise<ReadonlyMap<string, AffectedBackups>> {
  const affected = new Map<string, AffectedBackups>();
  let open = failures.filter(isOfPack);
  if (open.length === 0) return affected;
  const names = (await repository.snapshots())
    .toReversed()
    .sort((a, b) => Number(b.id === likelySnapshot) - Number(a.id === likelySnapshot));
  const needs = needFinder(repository);
  const streamsByFailure = async (name: SnapshotName): Promise<ReadonlyMap<string, readonly string[]>> => {
    const { streams: entries = [] } = (await repository.readSnapshot(name).catch(unlessUnreadable)) ?? {};
    const streams = new Map<string, string[]>();
    for (const entry of entries) {
      for (const key of await needs(entry, open)) streams.set(key, [...(streams.get(key) ?? []), keyOf(entry)]);
    }
    return streams;
  };
  for (let size = 1; open.length > 0 && names.length > 0; size = Math.min(2 * size, maxConcurrency)) {
    const batch = names.splice(0, size);
    // A snapshot is read without its expired backups, so the result depends on the expiry notes.
    const question = JSON.stringify([open.map(failureKey), repository.timeline?.expiry.notes]);
    const version = createHash("sha256").update(question).digest("hex");
    const results = await Promise.all(
      batch.map(async (name) => [name.id, await cache(`${version} ${name.id}`, () => streamsByFailure(name))] as const),
    );
    for (const [snapshot, streamsByKey] of results) {
      for (const [key, streams] of streamsByKey) if (!affected.has(key)) affected.set(key, { snapshot, streams });
    }
    open = open.filter((failure) => !affected.has(failureKey(failure)));
  }
  return affected;
}

/** Returns the keys of the failures whose pieces a backup needs. Snapshots share most records, so each is read once. */
function needFinder(
  repository: Rereader,
): (entry: StreamEntry, failures: readonly Failure[]) => Promise<readonly string[]> {
  const keysByRecord = new Map<string, Promise<readonly string[]>>();
  const readKeys = async (record: PiecePlace, failures: readonly Failure[]): Promise<readonly string[]> => {
    const pieces = new NeededPieces((place) => repository.readPiece(place));
    const isWholePack = (failure: Failure): boolean => damagedOffset(failure) === undefined;
    if (failures.every(isWholePack)) return failures.map(failureKey);
    // A record that cannot be read may need any piece of its packs.
    const isReadable = await pieces.addBackup(record);
    const isNeeded = (failure: Failure): boolean =>
      !isReadable || isWholePack(failure) || (failure.piece !== undefined && pieces.has(failure.piece));
    return failures.filter(isNeeded).map(failureKey);
  };
  return async ({ record, packs }, failures) => {
    const objects = new Set([record.pack, ...packs].map((pack) => packPrefix + pack));
    const candidates = failures.filter(({ object }) => objects.has(object));
    if (candidates.length === 0) return [];
    const question = [pieceLocationKey(record), ...candidates.map(failureKey)].join();
    return await keysByRecord.getOrInsertComputed(question, () => readKeys(record, candidates));
  };
}
