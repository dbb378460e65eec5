import { systemClock } from "../../system/clock.ts";
import { freeMemory } from "../../system/free-memory.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { Store } from "../store/store.ts";
import { cached } from "./cached.ts";
import type { KeyPair } from "./keys.ts";
import { PackObjects } from "./pack-objects.ts";
import { objectOf, type PiecePlace } from "./pack-writer.ts";
import { ObjectReader } from "./sealed-object.ts";

/** An upper bound for the size of a pack's header. */
const headBytes = 1024;
/** Reading the start of a pack up to here costs less than a second request for its header. */
const nearHeadBytes = 64 * 1024;
/** How many pack headers are cached. */
const keptHeads = 1000;
/** How many bytes of packs are cached. */
const keptBytes = 40 * 1024 * 1024;
/** A pack is read again after this time, so that the agent's next drill sees what the store has then. */
const keptMs = 60_000;
/** After this many requests for single pieces, the whole pack is read. */
const manyPieces = 3;
/** Reading through a gap of this size is faster than making another request. */
const gapBytes = 1024 * 1024;
/** The maximum size of one read, unless a single piece is larger. */
const runBytes = 8 * 1024 * 1024;
/** Runs up to this number are requested at once, if together they are no larger than one run may be. */
const waveRuns = 16;
/** How many whole packs may be on their way. */
const packConcurrency = 4;
/** Smaller reads, such as the streams of a restore of thousands, share one request for their whole pack. */
const smallBytes = 256 * 1024;
/** Requests and decoded pieces that are under way, so that neither the store nor the second core waits. */
const ahead = { waves: 3, pieces: 3 };

interface KnownPack {
  readonly head: Promise<ObjectReader>;
  /** How many pieces were requested. */
  pieces: number;
}

/** Pieces that lie near each other in one pack. */
interface PieceRun<Place> {
  readonly pack: string;
  readonly places: Place[];
  readonly start: number;
  end: number;
}

interface ReadRun<Place> {
  readonly run: PieceRun<Place>;
  readonly head: ObjectReader;
  readonly bytes: Uint8Array;
}

/** Reads pieces from packs, and chooses between range reads and whole packs. */
export class PackReader {
  readonly #objects: PackObjects;
  readonly #keys: () => readonly KeyPair[];
  readonly #known = new Map<string, KnownPack>();
  /** The cache of whole packs. `bytes` is 0 until the pack has arrived. */
  readonly #contents = new Map<
    string,
    { readonly content: Promise<Uint8Array>; readonly until: number; bytes: number }
  >();

  constructor(store: Store, keys: () => readonly KeyPair[]) {
    this.#objects = new PackObjects(store);
    this.#keys = keys;
  }

  /** Throws OBJECT_MISSING, REPOSITORY_DAMAGED, WRONG_KEY. */
  async read({ pack, offset, length }: PiecePlace): Promise<Uint8Array> {
    const [head, bytes] = await this.#withHead(pack, offset, length, () => this.#piece(pack, offset, length));
    try {
      return await head.read(offset, bytes);
    } catch (error) {
      // Drop the pack from the cache, because somebody may repair it.
      this.#contents.delete(pack);
      throw error;
    }
  }

  /** Reads pieces in the given order. Neighbours share a request, and the next ones are prefetched. `isShared`: small reads may come from the cache of whole packs, which a verification must not trust. */
  async *readAll<Place extends PiecePlace>(
    places: readonly Place[],
    isShared = false,
  ): AsyncGenerator<readonly [Place, Uint8Array]> {
    for await (const { run, head, bytes } of this.#readRuns(runsOf(places), isShared)) {
      const decode = async (place: Place & { readonly bytes?: number }): Promise<readonly [Place, Uint8Array]> => {
        const from = place.offset - run.start;
        return [place, await head.read(place.offset, bytes.subarray(from, from + place.length), place.bytes)];
      };
      try {
        yield* readAhead(run.places, ahead.pieces, decode);
      } catch (error) {
        this.#contents.delete(run.pack);
        throw error;
      }
    }
  }

  /** Small runs are requested together, because a stream's last backups have each left one. */
  async *#readRuns<Place>(runs: readonly PieceRun<Place>[], isShared: boolean): AsyncGenerator<ReadRun<Place>> {
    const request = async (wave: readonly PieceRun<Place>[]): Promise<readonly Promise<ReadRun<Place>>[]> => {
      const requests = wave.map((run) => this.#readRun(run, isShared));
      // A failure is met in its turn, if that comes.
      for (const one of requests) one.catch(() => {});
      return requests;
    };
    for await (const requests of readAhead(wavesOf(runs), ahead.waves, request)) {
      for await (const read of requests) {
        yield read;
        // A part of a larger buffer may be from a cache.
        if (read.bytes.length === read.bytes.buffer.byteLength) freeMemory(read.bytes);
      }
    }
  }

  async #readRun<Place>(run: PieceRun<Place>, isShared: boolean): Promise<ReadRun<Place>> {
    const { pack, start, end } = run;
    const length = end - start;
    const [head, bytes] = await this.#withHead(pack, start, length, () =>
      isShared && length <= smallBytes ? this.#piece(pack, start, length) : this.#part(pack, start, length),
    );
    return { run, head, bytes };
  }

  /** The first read near the start of a pack gets the header in the same request. Any other uses `read`. */
  async #withHead(
    pack: string,
    offset: number,
    length: number,
    read: () => Promise<Uint8Array>,
  ): Promise<readonly [ObjectReader, Uint8Array]> {
    const isNearHead = offset + length <= nearHeadBytes;
    if (this.#known.has(pack) || !isNearHead) return await Promise.all([this.#know(pack).head, read()]);
    const start = this.#part(pack, 0, Math.max(headBytes, offset + length));
    const known = this.#know(pack, start);
    known.pieces++;
    return await Promise.all([known.head, start.then((bytes) => bytes.subarray(offset, offset + length))]);
  }

  async #piece(pack: string, offset: number, length: number): Promise<Uint8Array> {
    const isRare = ++this.#know(pack).pieces < manyPieces;
    const isBusy = (): boolean =>
      [...this.#contents.values()].filter(({ bytes }) => bytes === 0).length >= packConcurrency;
    if (isRare || (!this.#contents.has(pack) && isBusy())) return await this.#part(pack, offset, length);
    return (await this.#content(pack)).subarray(offset, offset + length);
  }

  #part(pack: string, offset: number, length: number): Promise<Uint8Array> {
    return this.#objects.get(pack, { offset, length });
  }

  /** `start`: the pack's first bytes, if they are requested already. */
  #know(pack: string, start?: Promise<Uint8Array>): KnownPack {
    return cached(this.#known, pack, keptHeads, () => {
      const head = this.#open(pack, start);
      // Another attempt may succeed.
      head.catch(() => this.#known.delete(pack));
      return { pieces: 0, head };
    });
  }

  async #open(pack: string, start = this.#part(pack, 0, headBytes)): Promise<ObjectReader> {
    return await ObjectReader.open(objectOf(pack), await start, this.#keys());
  }

  #content(pack: string): Promise<Uint8Array> {
    if ((this.#contents.get(pack)?.until ?? 0) < systemClock.monotonic()) this.#contents.delete(pack);
    return cached(this.#contents, pack, Number.POSITIVE_INFINITY, () => {
      const kept = { content: this.#objects.get(pack), until: systemClock.monotonic() + keptMs, bytes: 0 };
      kept.content.then(
        ({ length }) => {
          kept.bytes = length;
          this.#makeRoom(pack);
        },
        // Another attempt may succeed.
        () => this.#contents.delete(pack),
      );
      return kept;
    }).content;
  }

  #makeRoom(latest: string): void {
    let total = [...this.#contents.values()].reduce((sum, { bytes }) => sum + bytes, 0);
    for (const [pack, { bytes }] of this.#contents) {
      if (total <= keptBytes) return;
      if (pack === latest || bytes === 0) continue;
      this.#contents.delete(pack);
      total -= bytes;
      // The packs in use do not fit. Reading this one again pays only after as many requests as it is worth.
      const known = this.#known.get(pack);
      if (known) known.pieces = -bytes / gapBytes;
    }
  }
}

function runsOf<Place extends PiecePlace>(places: readonly Place[]): readonly PieceRun<Place>[] {
  const runs: PieceRun<Place>[] = [];
  for (const place of places) {
    const { pack, offset, length } = place;
    const run = runs.at(-1);
    const end = offset + length;
    const isNear = run?.pack === pack && offset >= run.end && offset <= run.end + gapBytes;
    if (isNear && end - run.start <= runBytes) {
      run.places.push(place);
      run.end = end;
    } else runs.push({ pack, places: [place], start: offset, end });
  }
  return runs;
}

function wavesOf<Place>(runs: readonly PieceRun<Place>[]): readonly (readonly PieceRun<Place>[])[] {
  const waves: PieceRun<Place>[][] = [];
  let bytes = 0;
  for (const run of runs) {
    const wave = waves.at(-1);
    bytes += run.end - run.start;
    if (wave && wave.length < waveRuns && bytes <= runBytes) wave.push(run);
    else {
      waves.push([run]);
      bytes = run.end - run.start;
    }
  }
  return waves;
}
