import { randomBytes } from "node:crypto";
import { isRelightError } from "../../errors.ts";
import { systemClock } from "../../system/clock.ts";
import { byPlace, type PiecePlace } from "../packs/pack-writer.ts";
import { listOwn, listOwnEnds } from "../store/object-names.ts";
import type { Store, StoredObject } from "../store/store.ts";
import type { Move, SnapshotName, SnapshotOrder } from "./catalogue.ts";
import { ExpiryReader, perStreamMarker } from "./expiry-notes.ts";
import { isUnreadable, newestRuns } from "./latest-entries.ts";
import { placeByContent } from "./misdated-snapshots.ts";
import { shardOfId } from "./shard.ts";
import { decodeSnapshot, type Snapshot, timeOf } from "./snapshot.ts";
import { decodeRecord } from "./stream-record.ts";
import { correctionOf, type TimeCorrection, TimeCorrections } from "./time-corrections.ts";
import { isInFuture } from "./times.ts";

const prefix = "snapshots/";
export const correctionPrefix = `${prefix}clock-`;

/** `past`: dated before the repository was created. `future`: dated after now. Both suggest a wrong clock. */
type ByTrust = Partial<Record<"past" | "trusted" | "future", readonly SnapshotName[]>>;

const noneInferred = { key: "", corrections: [] };

interface Objects {
  readonly store: Pick<Store, "list" | "listEnds">;
  readNote(name: string): Promise<unknown>;
  writeNote(name: string, content: object): Promise<void>;
  readPieces(places: readonly PiecePlace[]): AsyncIterable<readonly [PiecePlace, Uint8Array]>;
}

/**
 * The order of a repository's snapshots. The time in a snapshot's id counts, unless a correction gives it another one.
 * See RP-58 and RP-59 in docs/design/repository.md.
 */
export class Timeline implements SnapshotOrder {
  readonly #objects: Objects;
  readonly created: Date;
  /** The stored corrections by the name of their object, in the order of writing. */
  #notes = new Map<string, readonly TimeCorrection[]>();
  /** Caches the corrections that were inferred from snapshot contents and are not stored yet. `key` identifies the input. */
  #inferred: { readonly key: string; readonly corrections: readonly TimeCorrection[] } = noneInferred;
  corrections = new TimeCorrections();
  readonly expiry: ExpiryReader;
  /** What `list` or `newest` has returned last. */
  lastListing: readonly SnapshotName[] | undefined;

  constructor(objects: Objects, created: Date) {
    this.#objects = objects;
    this.expiry = new ExpiryReader(objects);
    this.created = created;
  }

  /** Oldest first. It writes nothing. Throws the store's errors. */
  async list(): Promise<readonly SnapshotName[]> {
    return await this.#order(await listOwn(this.#objects.store, prefix));
  }

  /** The end of `list`. It lists all snapshots only if a wrong clock may have put a recent one elsewhere. */
  async newest(atLeast?: number): Promise<readonly SnapshotName[]> {
    // A partial listing, which is complete from the name `wholeFrom` on.
    const { objects, wholeFrom } = await listOwnEnds(this.#objects.store, prefix, atLeast);
    if (wholeFrom === undefined) return await this.#order(objects);
    await this.expiry.refresh(objects);
    const storedCorrections = await this.#readStoredCorrections(objects);
    const corrections = new TimeCorrections(storedCorrections);
    const names = sortByCorrectedTime(namesOf(objects), corrections);
    const from = Number(timeOf(wholeFrom.slice(prefix.length)));
    const newest = names.filter(({ time }) => Number(time) >= from);
    const ids = new Set(names.map(({ id }) => id));
    const { past = [], future = [] } = this.#groupByTrust(names, objects);
    // A correction can move a snapshot from outside the partial listing into its time range.
    const missesMovedSnapshot = storedCorrections.some(({ id, time }) => Date.parse(time) >= from && !ids.has(id));
    const hasMisdated = past.length + future.length > 0;
    if (hasMisdated || missesMovedSnapshot || newest.length < newestRuns) return await this.list();
    this.#inferred = noneInferred;
    this.corrections = corrections;
    this.lastListing = newest;
    return newest;
  }

  async #order(objects: readonly StoredObject[]): Promise<readonly SnapshotName[]> {
    await this.expiry.refresh(objects);
    const storedCorrections = await this.#readStoredCorrections(objects);
    const named = namesOf(objects);
    const inferred = await this.#inferCorrections(
      this.#groupByTrust(sortByCorrectedTime(named, new TimeCorrections(storedCorrections)), objects),
    );
    this.corrections = new TimeCorrections([...storedCorrections, ...inferred]);
    this.lastListing = sortByCorrectedTime(named, this.corrections);
    return this.lastListing;
  }

  async #readStoredCorrections(objects: readonly StoredObject[]): Promise<readonly TimeCorrection[]> {
    const notes = new Map<string, readonly TimeCorrection[]>();
    for (const { name } of objects.filter((object) => object.name.startsWith(correctionPrefix))) {
      const content = this.#notes.get(name) ?? (await this.#read<{ corrections: TimeCorrection[] }>(name))?.corrections;
      notes.set(name, content ?? []);
    }
    this.#notes = notes;
    return [...notes.values()].flat();
  }

  #groupByTrust(names: readonly SnapshotName[], objects: readonly StoredObject[]): ByTrust {
    // An imported or copied snapshot may predate the repository, but the modification time of its object cannot.
    const isBeforeCreation = (time: Date): boolean => isInFuture(this.created, time);
    const writtenBeforeCreation = new Set(
      objects.filter(({ modified }) => isBeforeCreation(modified)).map(({ name }) => name),
    );
    const now = systemClock.now();
    return Object.groupBy(names, ({ name, time }) => {
      if (isInFuture(time, now)) return "future";
      return writtenBeforeCreation.has(name) && isBeforeCreation(time) ? "past" : "trusted";
    });
  }

  async correct(moves: readonly Move[]): Promise<void> {
    const corrections = [...this.#inferred.corrections, ...(await this.#correctionsOf(moves))];
    if (corrections.length === 0) return;
    const lastNumber = Number.parseInt([...this.#notes.keys()].at(-1)?.slice(correctionPrefix.length) ?? "0", 10);
    const name = `${correctionPrefix}${String(lastNumber + 1).padStart(8, "0")}-${randomBytes(4).toString("hex")}`;
    await this.#objects.writeNote(name, { corrections });
    await this.list();
  }

  async stored({ id, name }: SnapshotName): Promise<Snapshot | undefined> {
    const content = await this.#read(name);
    return content === undefined ? undefined : decodeSnapshot(id, content);
  }

  async serverTime(name: SnapshotName): Promise<number> {
    const places = (await this.stored(name))?.streams.map(({ record }) => record) ?? [];
    let newest = 0;
    try {
      for await (const [, content] of this.#objects.readPieces(places.sort(byPlace))) {
        const { created, state } = decodeRecord(content);
        newest = Math.max(newest, Date.parse(created) || 0, Date.parse(state.last_ts) || 0);
      }
    } catch (error) {
      if (!isSkippable(error)) throw error;
    }
    return newest;
  }

  /** Earlier versions wrote snapshots whatever the clock said, and a reader may not be allowed to store corrections. */
  async #inferCorrections({ past = [], trusted = [], future = [] }: ByTrust): Promise<readonly TimeCorrection[]> {
    const misdatedIds = [...past, ...future].map(({ id }) => id);
    const key = misdatedIds.length === 0 ? "" : [...misdatedIds, trusted.at(-1)?.id].join();
    if (key === this.#inferred.key) return this.#inferred.corrections;
    const corrections = await this.#correctionsOf(await placeByContent(this, { past, trusted, future }));
    this.#inferred = { key, corrections };
    return corrections;
  }

  async #correctionsOf(moves: readonly Move[]): Promise<readonly TimeCorrection[]> {
    const corrections: TimeCorrection[] = [];
    for (const { name, time } of moves) {
      // A damaged snapshot must be moved too, or it would stay the latest one.
      const at = name.time.toISOString();
      const stored = (await this.stored(name)) ?? { id: name.id, started: at, finished: at, streams: [] };
      corrections.push(correctionOf(stored, time));
    }
    return corrections;
  }

  /** Returns undefined for an unreadable object, which must not stop a listing. `relight verify` reports it. */
  async #read<Content>(name: string): Promise<Content | undefined> {
    try {
      return (await this.#objects.readNote(name)) as Content;
    } catch (error) {
      if (isSkippable(error)) return undefined;
      throw error;
    }
  }
}

const isSkippable = (error: unknown): boolean => isUnreadable(error) || isRelightError(error, "WRONG_KEY");

const namesOf = (objects: readonly StoredObject[]): readonly SnapshotName[] =>
  objects.flatMap(({ name }) => {
    const id = name.slice(prefix.length);
    const time = timeOf(id);
    const shard = shardOfId(id);
    return time === undefined || name === perStreamMarker ? [] : [{ id, name, time, ...(shard && { shard }) }];
  });

/** Snapshots of the same time keep the order of their ids. */
const sortByCorrectedTime = (names: readonly SnapshotName[], corrections: TimeCorrections): readonly SnapshotName[] =>
  names
    .map((name) => ({ ...name, time: corrections.ofId(name.id) ?? name.time }))
    .sort((a, b) => a.time.getTime() - b.time.getTime());
