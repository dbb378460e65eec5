import { SequenceRanges } from "../../src/formats/sequence-ranges.ts";
import { logName } from "../../src/repository/log/log-names.ts";
import { sealLog } from "../../src/repository/log/log-object.ts";
import type { PackWriter, PiecePlace } from "../../src/repository/packs/pack-writer.ts";
import { Repository } from "../../src/repository/repository.ts";
import { randomPart } from "../../src/repository/snapshots/shard.ts";
import { type Snapshot, type StreamEntry, snapshotId } from "../../src/repository/snapshots/snapshot.ts";
import {
  encodeRecord,
  type IndexPage,
  packsOfRecord,
  type Segment,
  type StreamRecord,
} from "../../src/repository/snapshots/stream-record.ts";
import { changedStore } from "../../src/repository/store/guarded-store.ts";
import type { Store } from "../../src/repository/store/store.ts";
import { MemoryStore } from "./memory-store.ts";
import { entryV2 } from "./natsarc-writer.ts";
import { entryOf, hoursAgo } from "./plain-catalogue.ts";

/** A real repository in memory, whose objects a test writes one by one, without a server. Each call writes new packs. */
export class WrittenRepository {
  readonly store: MemoryStore;
  readonly repository: Repository;

  private constructor(store: MemoryStore, repository: Repository) {
    this.store = store;
    this.repository = repository;
  }

  static async init(): Promise<WrittenRepository> {
    const store = new MemoryStore();
    return new WrittenRepository(store, await Repository.init(store, undefined));
  }

  /** The same objects in another store. Key files are still read from the first one. */
  copy(): WrittenRepository {
    const store = new MemoryStore(this.store);
    return new WrittenRepository(store, this.repository.through(store));
  }

  /** The repository without anything cached, on a store that may differ in some methods. */
  open(methods: Partial<Store> = {}): Repository {
    return this.repository.through(changedStore(this.store, methods));
  }

  /** Stores other bytes under a name, or deletes the object. */
  async change(name: string, change: (bytes: Buffer) => Uint8Array | undefined): Promise<void> {
    const bytes = change(Buffer.from(await this.store.get(name)));
    await this.store.delete(name);
    if (bytes) await this.store.put(name, bytes);
  }

  /** One pack with two segments, of two messages and of one. */
  async messages(): Promise<readonly [Segment, Segment]> {
    const writer = this.repository.messageWriter();
    const add = async (...sequences: number[]): Promise<Segment> => {
      const { content, ...about } = this.#segment(sequences);
      return { ...about, ...(await writer.add(content)) };
    };
    const segments = [await add(1, 2), await add(3)] as const;
    await writer.finish();
    return segments;
  }

  /** An index page with two copies. */
  async page(segments: readonly Segment[]): Promise<IndexPage> {
    const write = () => alone(this.repository.recordWriter(), Buffer.from(JSON.stringify(segments)));
    return { segments, copies: [await write(), await write()] };
  }

  /** A record. `before`: the backups before its losses. */
  async backup(
    stream: string,
    segments: readonly Segment[],
    {
      pages = [],
      before = [],
    }: { readonly pages?: readonly IndexPage[]; readonly before?: readonly StreamEntry[] } = {},
  ): Promise<StreamEntry> {
    const record = {
      stream,
      segments: [...pages.flatMap((page) => page.segments), ...segments],
      pages,
      live: new SequenceRanges(),
      before: before.map(({ record, packs, takenAt }) => ({ record, packs, takenAt })),
    } as unknown as StreamRecord;
    const slices = pages.map((page) => ({ page: page.copies, from: 0, count: page.segments.length, length: 1 }));
    const place = await alone(this.repository.recordWriter(), encodeRecord(record, [...slices, ...segments]));
    return entryOf(stream, 1, { record: place, packs: packsOfRecord(record) });
  }

  /** A record for each stream, all in one pack, as a real run stores them. */
  async backups(streams: Readonly<Record<string, readonly Segment[]>>): Promise<readonly StreamEntry[]> {
    const writer = this.repository.recordWriter();
    const entries = await Array.fromAsync(Object.entries(streams), async ([stream, segments]) => {
      const record = { stream, segments, pages: [], live: new SequenceRanges(), before: [] } as unknown as StreamRecord;
      const place = await writer.add(encodeRecord(record, segments));
      return entryOf(stream, 1, { record: place, packs: packsOfRecord(record) });
    });
    await writer.finish();
    return entries;
  }

  /** Returns the object's name. `age`: in hours. */
  snapshot(age: number, streams: readonly StreamEntry[], fields: Partial<Snapshot> = {}): Promise<string> {
    const started = hoursAgo(age);
    const finished = hoursAgo(age);
    const id = snapshotId(new Date(started), randomPart(fields.shard));
    const rest = { tool: "", server: "", unexpected: [], addedBytes: 0 };
    return this.repository.writeSnapshot({ id, started, finished, streams, ...rest, ...fields });
  }

  /** An object of the log, with two messages of a stream that no snapshot has. Returns its name. */
  async log(): Promise<string> {
    const name = logName(Date.parse(hoursAgo(1)), "0000000a", 1);
    const chain = { account: "APP", stream: "FOLLOWED", created: hoursAgo(9), chain: "a", previous: hoursAgo(2) };
    const came = SequenceRanges.from([[1, 2]]);
    const change = { ...chain, number: 1, after: 0, came, marks: [], segments: [this.#segment([1, 2])] };
    await this.store.put(name, await sealLog(this.repository.keyRing, name, [change]));
    return name;
  }

  #segment(sequences: readonly number[]) {
    const content = Buffer.concat(
      sequences.map((sequence) => entryV2({ name: "a", sequence, time: 1n, payload: "x" })),
    );
    const first = Math.min(...sequences);
    const last = Math.max(...sequences);
    const name = this.repository.hash.ofSegment(content);
    return { content, name, first, last, firstTime: 0, messages: sequences.length, bytes: content.length };
  }
}

async function alone(writer: PackWriter, content: Uint8Array): Promise<PiecePlace> {
  const place = await writer.add(content);
  await writer.finish();
  return place;
}
