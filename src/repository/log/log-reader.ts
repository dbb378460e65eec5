import { isRelightError, RelightError } from "../../errors.ts";
import { systemClock } from "../../system/clock.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { KeyRing } from "../keys/key-ring.ts";
import type { PiecePlace } from "../packs/pack-writer.ts";
import type { ReadTarget } from "../reports/read-failures.ts";
import type { SnapshotName } from "../snapshots/catalogue.ts";
import { retryIfForgotten } from "../snapshots/find-snapshot.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import type { Snapshot, StreamEntry } from "../snapshots/snapshot.ts";
import type { Segment, StreamRecord } from "../snapshots/stream-record.ts";
import { isWithheld, type Store } from "../store/store.ts";
import { continuation, followedRecord, timeOfState } from "./chains.ts";
import { type Change, type ExpiredChanges, marginMs, type SeenChange } from "./change.ts";
import { type HolderCheck, holderCheck } from "./holders.ts";
import { type LogName, listLog, logBegins, logPrefix } from "./log-names.ts";
import { type LogIndex, readLogIndex } from "./log-object.ts";

/** What the log needs of its repository. */
export interface LogRepository {
  readonly store: Store;
  readonly keyRing: KeyRing;
  snapshots(): Promise<readonly SnapshotName[]>;
  readSnapshot(name: SnapshotName): Promise<Snapshot>;
  readRecord(place: PiecePlace): Promise<StreamRecord>;
  recordDamage(target: ReadTarget, error: unknown): Promise<void>;
}

/** A part of the log. */
export interface LogPart {
  /** The chains of each stream, by "ACCOUNT/STREAM". */
  readonly chains: ReadonlyMap<string, readonly (readonly Change[])[]>;
  /** The names of the objects that cannot be read. */
  readonly damaged: readonly string[];
  /** What retention has removed from these objects, by "ACCOUNT/STREAM". */
  readonly expired: ReadonlyMap<string, readonly ExpiredChanges[]>;
  readonly isHeld: HolderCheck;
}

const concurrency = 16;
/** Chains are looked up again after this time, which is well before a merged object's parts are deleted. */
const recentMs = 20_000;

/** The entry of a followed state. `Repository.readRecord` reads its record like any other. Pure. */
export function followedEntry(base: StreamEntry, change: SeenChange): StreamEntry {
  const { chain, number, seen } = change;
  const followed = { chain, number, since: base.takenAt, at: seen.at };
  return {
    ...base,
    takenAt: timeOfState(base.takenAt, change),
    messages: seen.state.messages + Math.max(0, seen.through - seen.state.last_seq),
    lastSequence: seen.through,
    record: { ...base.record, followed: seen.scope ? { ...followed, scope: seen.scope } : followed },
  };
}

/** Reads the log of a repository. Methods throw the store's errors and WRONG_KEY. */
export class LogReader {
  readonly #repository: LogRepository;
  /** The changes of the objects that were needed last. No object changes. */
  readonly #known = new Map<string, { readonly index: LogIndex; usedAt: number }>();
  #recent: { readonly chains: ReadonlyMap<string, readonly Change[]>; readonly at: number }[] = [];
  #begins: { readonly ms: number | undefined; readonly at: number } | undefined;
  /** The streams of a moment mostly need the same snapshot. */
  #holder: Snapshot | undefined;

  constructor(repository: LogRepository) {
    this.#repository = repository;
  }

  /** When the log begins, in ms; undefined: it is empty. Only retention changes that, so it is not asked each time. */
  async begins(): Promise<number | undefined> {
    if (this.#begins?.ms === undefined || systemClock.monotonic() - this.#begins.at > recentMs)
      this.#begins = { ms: await logBegins(this.#repository.store), at: systemClock.monotonic() };
    return this.#begins.ms;
  }

  /** Throws OBJECT_MISSING and REPOSITORY_DAMAGED too. */
  async changesIn(object: LogName): Promise<readonly Change[]> {
    return (await this.indexOf(object)).changes;
  }

  /** Throws OBJECT_MISSING and REPOSITORY_DAMAGED too. */
  async indexOf(object: LogName): Promise<LogIndex> {
    const index = this.#known.get(object.name)?.index ?? (await this.#readIndex(object));
    this.#known.set(object.name, { index, usedAt: systemClock.monotonic() });
    return index;
  }

  async #readIndex(object: LogName): Promise<LogIndex> {
    try {
      return await readLogIndex(this.#repository, object);
    } catch (error) {
      await this.#repository.recordDamage({ object: object.name }, error);
      throw error;
    }
  }

  /** Reads the objects that `isWanted` selects. `from`: none of them begins before this time, in ms. */
  read(isWanted: (object: LogName) => boolean, from?: number): Promise<LogPart> {
    return retryIfForgotten(async () => {
      const { objects, isWithheld: isClosed } = await listLog(this.#repository.store, from);
      const byChain = new Map<string, Map<number, Change>>();
      const damaged: string[] = isClosed ? [logPrefix] : [];
      const expired: ExpiredChanges[] = [];
      const began = systemClock.monotonic();
      await inParallel(objects.filter(isWanted), concurrency, async (object) => {
        try {
          const index = await this.indexOf(object);
          expired.push(...index.expired);
          for (const change of index.changes) {
            byChain.set(change.chain, (byChain.get(change.chain) ?? new Map()).set(change.number, change));
          }
        } catch (error) {
          if (!isRelightError(error, "REPOSITORY_DAMAGED") && !isWithheld(error)) throw error;
          damaged.push(object.name);
        }
      });
      for (const [name, { usedAt }] of this.#known) if (usedAt < began - recentMs) this.#known.delete(name);
      const chains = new Map(
        [...byChain].map(([id, own]) => [id, [...own.values()].sort((a, b) => a.number - b.number)]),
      );
      this.#recent = [{ chains, at: began }, ...this.#recent.slice(0, 1)];
      const ofStreams = Map.groupBy(chains.values(), ([first]) => keyOf(first as Change));
      return {
        chains: ofStreams,
        damaged: damaged.sort(),
        expired: Map.groupBy(expired, keyOf),
        isHeld: holderCheck(this.#repository),
      };
    });
  }

  /** The record of a {@link followedEntry}. Throws OBJECT_MISSING if the log no longer has that state. */
  async record({ followed, ...place }: PiecePlace, { isFresh = false } = {}): Promise<StreamRecord> {
    const { chain, number, since, at } = followed as NonNullable<PiecePlace["followed"]>;
    const base = { record: await this.#repository.readRecord(place), takenAt: since };
    const find = (all: readonly Change[] = []): readonly Change[] | undefined => {
      const { changes } = continuation(
        base,
        all.filter((change) => change.number <= number),
      );
      return changes.at(-1)?.number === number ? changes : undefined;
    };
    const recent = isFresh ? [] : this.#recent.filter((one) => systemClock.monotonic() - one.at < recentMs);
    let changes = recent.map(({ chains }) => find(chains.get(chain))).find((found) => found);
    if (changes === undefined) {
      // A slow store may have taken the state long after its time, but a chain's objects follow each other.
      const read = async (until: number): Promise<readonly Change[] | undefined> => {
        const { chains } = await this.read((one) => one.until >= Date.parse(since) - marginMs && one.from <= until);
        return find(chains.get(keyOf(base.record))?.find(([first]) => first?.chain === chain));
      };
      changes = (await read(Date.parse(at) + 60_000)) ?? (await read(Number.POSITIVE_INFINITY));
    }
    if (changes === undefined) {
      throw new RelightError(
        "OBJECT_MISSING",
        `continuous backup data for ${keyOf(base.record)} at ${at} is no longer available`,
      );
    }
    return followedRecord(base, changes, await this.#held(base.record, changes));
  }

  /** The segments of the snapshots that hold messages of these changes. */
  async #held(record: StreamRecord, changes: readonly Change[]): Promise<ReadonlyMap<string, readonly Segment[]>> {
    const ids = new Set(changes.flatMap(({ heldBy, came }) => (came.last > record.through && heldBy) || []));
    const held = new Map<string, readonly Segment[]>();
    for (const id of ids) {
      if (this.#holder?.id !== id)
        this.#holder = await this.#repository.readSnapshot({ id, name: `snapshots/${id}`, time: new Date(0) });
      const { streams, expired = [] } = this.#holder;
      if (expired.some((name) => keyOf(name) === keyOf(record)))
        throw new RelightError("OBJECT_MISSING", `the backup of ${keyOf(record)} in snapshot ${id} has expired`);
      const entry = streams.find((one) => keyOf(one) === keyOf(record));
      if (!entry) throw new RelightError("REPOSITORY_DAMAGED", `${keyOf(record)} is missing from snapshot ${id}`);
      held.set(id, (await this.#repository.readRecord(entry.record)).segments);
    }
    return held;
  }
}
