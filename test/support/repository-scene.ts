import type { TestContext } from "node:test";
import { RelightError } from "../../src/errors.ts";
import { SequenceRanges } from "../../src/formats/sequence-ranges.ts";
import type { KnownSite } from "../../src/repository/known-site.ts";
import type { Change, SeenState } from "../../src/repository/log/change.ts";
import { logName, stamp } from "../../src/repository/log/log-names.ts";
import { type LogSegment, sealLog } from "../../src/repository/log/log-object.ts";
import type { KeyHolder } from "../../src/repository/packs/keys.ts";
import { Repository } from "../../src/repository/repository.ts";
import { writeSite } from "../../src/repository/sites/site-list.ts";
import { randomPart } from "../../src/repository/snapshots/shard.ts";
import { type Snapshot, type StreamEntry, snapshotId } from "../../src/repository/snapshots/snapshot.ts";
import {
  encodeRecord,
  packsOfRecord,
  type Segment,
  type StreamRecord,
} from "../../src/repository/snapshots/stream-record.ts";
import type { Store } from "../../src/repository/store/store.ts";
import { MemoryStore } from "./memory-store.ts";
import { entryV2 } from "./natsarc-writer.ts";
import { entryOf, hourMs, hoursAgo, start } from "./plain-catalogue.ts";
import { type StoreRequest, watchedStore } from "./watched-store.ts";

/**
 * A real repository in memory, for tests of code that deletes. `Date` is frozen at `start`, writes and deletions are
 * recorded, and any request can be made to fail. All ages are in hours before `start`.
 */
export class RepositoryScene {
  /** Requests to this store are neither recorded nor failed. */
  readonly memory = new MemoryStore();
  readonly mutations: StoreRequest[] = [];
  /** Called before each request. It may throw, or change the objects to simulate a race. */
  onRequest: (request: StoreRequest) => unknown = () => {};
  readonly store: Store = watchedStore(this.memory, async (request, work) => {
    await this.onRequest(request);
    if (request.kind === "put" || request.kind === "delete") this.mutations.push(request);
    return await work();
  });
  /** The methods below write to it. Assign the view of a site to fill that site. */
  repository!: Repository;
  readonly #context: TestContext;

  private constructor(context: TestContext) {
    this.#context = context;
  }

  static async start(context: TestContext, holder?: KeyHolder): Promise<RepositoryScene> {
    const scene = new RepositoryScene(context);
    context.mock.timers.reset();
    context.mock.timers.enable({ apis: ["Date"], now: start });
    scene.repository = await scene.at(100_000, () => Repository.init(scene.store, holder));
    scene.mutations.length = 0;
    return scene;
  }

  advance(ms: number): void {
    this.#context.mock.timers.setTime(Date.now() + ms);
  }

  /** Does the work with the clock set back. */
  async at<Result>(age: number, work: () => Promise<Result>): Promise<Result> {
    const now = Date.now();
    this.#context.mock.timers.setTime(Math.round(start - age * hourMs));
    return await work().finally(() => this.#context.mock.timers.setTime(now));
  }

  fail(kind: StoreRequest["kind"], prefix: string, code: RelightError["code"]): void {
    const { onRequest } = this;
    this.onRequest = (request) => {
      if (request.kind === kind && request.name.startsWith(prefix)) throw new RelightError(code, request.name);
      return onRequest(request);
    };
  }

  heal(): void {
    this.onRequest = () => {};
  }

  async names(prefix = ""): Promise<readonly string[]> {
    return (await this.memory.list(prefix)).map(({ name }) => name);
  }

  /** In the order of the requests. */
  deleted(prefix = ""): readonly string[] {
    return this.mutations
      .filter(({ kind, name }) => kind === "delete" && name.startsWith(prefix))
      .map(({ name }) => name);
  }

  /** Stores an object whose content does not matter. */
  async put(name: string, age = 0): Promise<string> {
    await this.at(age, () => this.memory.put(name, Buffer.from("x")));
    return name;
  }

  /** Truncates an object by default, and drops the repository's caches. */
  async damage(name: string, change = (bytes: Uint8Array): Uint8Array => bytes.subarray(0, -3)): Promise<void> {
    const bytes = change(await this.memory.get(name));
    await this.memory.delete(name);
    await this.memory.put(name, bytes);
    this.repository = this.repository.through(this.store);
  }

  site(number: number, fields: Partial<KnownSite> = {}): Promise<KnownSite> {
    return writeSite(this.repository, {
      number,
      id: `id${number}`,
      name: `site${number}`,
      version: 0,
      stays: [],
      ...fields,
    });
  }

  /** Returns its id. */
  async snapshot(
    age: number,
    streams: readonly StreamEntry[] = [entryOf("ORDERS", age)],
    fields: Partial<Snapshot> = {},
  ): Promise<string> {
    const time = hoursAgo(age);
    const id = snapshotId(new Date(time), randomPart(fields.shard));
    const content = { id, started: time, finished: time, tool: "", server: "", unexpected: [], addedBytes: 0, streams };
    await this.at(age, () => this.repository.writeSnapshot({ ...content, ...fields }));
    return id;
  }

  /** Stores a record in a pack of its own, and returns its entry. */
  async backup(
    stream: string,
    age: number,
    fields: { readonly [Key in keyof StreamRecord]?: unknown } = {},
  ): Promise<StreamEntry> {
    const empty = { config: {}, state: {}, segments: [], marks: [], consumers: [], before: [], live: sequences(1, 1) };
    const record = { account: "APP", stream, takenAt: hoursAgo(age), ...empty, ...fields } as StreamRecord;
    const writer = this.repository.recordWriter();
    const place = await writer.add(encodeRecord(record, record.segments));
    await this.at(age, () => writer.finish());
    return entryOf(stream, age, { account: record.account, record: place, packs: packsOfRecord(record) });
  }

  /** A segment with one message. */
  segment(sequence: number, payload = "x"): LogSegment {
    const content = Buffer.from(entryV2({ name: "a", sequence, time: 1n, payload }));
    const name = this.repository.hash.ofSegment(content);
    return { content, name, first: sequence, last: sequence, firstTime: 0, messages: 1, bytes: content.length };
  }

  /** Stores the segments in one pack. */
  async pack(age: number, segments: readonly LogSegment[]): Promise<readonly Segment[]> {
    const writer = this.repository.messageWriter();
    const stored = await Array.fromAsync(segments, async ({ content, ...about }) => ({
      ...about,
      ...(await writer.add(content)),
    }));
    await this.at(age, () => writer.finish());
    return stored;
  }

  async log(name: string, changes: readonly Change<LogSegment>[]): Promise<string> {
    await this.memory.put(name, await sealLog(this.repository.keyRing, name, changes));
    return name;
  }
}

export const sequences = (first: number, last: number): SequenceRanges => SequenceRanges.from([[first, last]]);

/** A change without messages. */
export function changeOf<Stored = never>(
  stream: string,
  age: number,
  fields: Partial<Change<Stored>> = {},
): Change<Stored> {
  const chain = { account: "APP", stream, created: hoursAgo(999), chain: stream, number: 1, previous: hoursAgo(age) };
  return { ...chain, after: 0, came: new SequenceRanges(), marks: [], segments: [], ...fields };
}

export const seenState = (age: number, through: number): SeenState =>
  ({ at: hoursAgo(age), through, gone: new SequenceRanges() }) as SeenState;

export const smallLogName = (age: number, number: number, writer = "0000000a"): string =>
  logName(Date.parse(hoursAgo(age)), writer, number);

/** The name of an object that has everything from the object `first` to the number `last`. */
export const rangeLogName = (first: string, last: number, untilAge: number, id = "00000000"): string =>
  `${first}-${String(last).padStart(10, "0")}-${stamp(Date.parse(hoursAgo(untilAge)))}-${id}`;
