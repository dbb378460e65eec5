import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { join } from "node:path";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { entryBatch, headersOf } from "../../test/support/entry-batch.ts";
import type { TestEntryV2 } from "../../test/support/natsarc-writer.ts";
import { entryOf } from "../../test/support/plain-catalogue.ts";
import { RandomBytes } from "../../test/support/random-bytes.ts";
import { isLong } from "../../test/support/tested-versions.ts";
import { WrittenRepository } from "../../test/support/written-repository.ts";
import { readObjects } from "../archive/read/bucket-content.ts";
import { copiedMessages, type MessageSource } from "../archive/read/message-source.ts";
import { readValue } from "../archive/read/read-value.ts";
import { selectionForValue } from "../archive/read/stored-value.ts";
import { isRelightError } from "../errors.ts";
import { MessageFilter } from "../formats/edit/message-filter.ts";
import { Kernels } from "../formats/kernels/kernels.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import type { Repository } from "../repository/repository.ts";
import { storeSegment } from "../repository/snapshots/metadata-piece.ts";
import { hashSubject } from "../repository/snapshots/object-outline.ts";
import { type CutSegment, SegmentCutter } from "../repository/snapshots/segment-cutter.ts";
import { encodeRecord, type Segment, type StreamRecord } from "../repository/snapshots/stream-record.ts";
import { readBackupContents } from "../restore/merge/keys/read-contents.ts";
import { RepositorySource, toMessageSource } from "./repository-source.ts";
import { StreamReader } from "./stream-reader.ts";
import { plainState } from "./stream-state.ts";

const config = { name: "OBJ_b", subjects: ["$O.b.C.>", "$O.b.M.>"], allow_rollup_hdrs: true };
const metadataSubject = (name: string): string => `$O.b.M.${Buffer.from(name).toString("base64url")}`;
const hashOfName = (name: string): number => hashSubject(metadataSubject(name)) & 255;
const namesake = Array.from({ length: 9999 }, (_, at) => `n${at}`).find((name) => hashOfName(name) === hashOfName("a"));
const names = ["a", namesake as string, "bb", "ccc"];
/** The subjects of these two have the same CRC-32. */
const collidingNuids = ["plumless", "buckeroo"];
const timeOf = (sequence: number): bigint => 1_700_000_000_000_000_000n + BigInt(sequence) * 90_000_000n;

interface Metadata {
  readonly name: string;
  readonly nuid?: string;
  readonly [field: string]: unknown;
}

/** The messages that clients leave in an object store. */
class ModelStore {
  readonly messages: (TestEntryV2 & { readonly sequence: number; readonly name: string })[] = [];
  readonly removed = new Set<number>();
  readonly #objects = new Map<string, Metadata>();
  readonly #uploads: { readonly name: string; readonly nuid: string; readonly chunks: Uint8Array[]; sent: number }[] =
    [];
  readonly #random = new RandomBytes(1);
  #uploadCount = 0;

  begin(name: string, count: number, bytes: number): void {
    const nuid = collidingNuids[this.#uploadCount++] ?? `nuid${this.#uploadCount}`;
    this.#uploads.push({ name, nuid, chunks: Array.from({ length: count }, () => this.#random.next(bytes)), sent: 0 });
  }

  /** Sends the next message of one upload. */
  advance(pick: number): void {
    const index = pick % this.#uploads.length;
    const upload = this.#uploads[index];
    if (!upload) return;
    const { name, nuid, chunks } = upload;
    const payload = chunks[upload.sent++];
    if (payload) {
      this.#publish({ name: `$O.b.C.${nuid}`, payload });
      return;
    }
    this.#uploads.splice(index, 1);
    const content = Buffer.concat(chunks);
    const digest = `SHA-256=${createHash("sha256").update(content).digest("base64url")}`;
    this.replace({ name, nuid, size: content.length, chunks: chunks.length, digest });
  }

  finishUploads(): void {
    while (this.#uploads.length > 0) this.advance(0);
  }

  replace(metadata: Metadata): void {
    this.#purge(`$O.b.C.${this.#objects.get(metadata.name)?.nuid}`);
    this.#purge(metadataSubject(metadata.name));
    this.#describe(metadata, headersOf({ "Nats-Rollup": "sub" }));
  }

  /** As nats.js does it, without a rollup header, and only to an unused name. */
  rename(from: string, to: string): void {
    const metadata = this.#objects.get(from);
    const isTaken = this.#objects.has(to) && !this.#objects.get(to)?.deleted;
    if (!metadata?.nuid || isTaken) return;
    this.#describe({ ...metadata, name: to }, "");
    this.#purge(metadataSubject(from));
    this.#objects.delete(from);
  }

  /** As nats.js does it: the previous metadata stays. */
  update(name: string): void {
    const metadata = this.#objects.get(name);
    if (metadata?.nuid) this.#describe({ ...metadata, description: "updated" }, "");
  }

  #describe(metadata: Metadata, headers: string): void {
    this.#objects.set(metadata.name, metadata);
    this.#publish({ name: metadataSubject(metadata.name), headers, payload: JSON.stringify(metadata) });
  }

  #publish(message: TestEntryV2 & { readonly name: string }): void {
    const sequence = this.messages.length + 1;
    this.messages.push({ ...message, sequence, time: timeOf(sequence) });
  }

  #purge(subject: string): void {
    for (const { name, sequence } of this.messages) if (name === subject) this.removed.add(sequence);
  }
}

const anyName = fc.constantFrom(...names);
const anyStep = fc.oneof(
  {
    weight: 3,
    arbitrary: fc
      .tuple(anyName, fc.nat(4), fc.constantFrom(10, 2_000, 17_000))
      .map((upload) => (store: ModelStore) => store.begin(...upload)),
  },
  { weight: 12, arbitrary: fc.nat(2).map((pick) => (store: ModelStore) => store.advance(pick)) },
  { weight: 1, arbitrary: anyName.map((name) => (store: ModelStore) => store.replace({ name, deleted: true })) },
  {
    weight: 1,
    arbitrary: anyName.map((name) => (store: ModelStore) => store.replace({ name, options: { link: {} } })),
  },
  { weight: 2, arbitrary: anyName.map((name) => (store: ModelStore) => store.update(name)) },
  { weight: 2, arbitrary: fc.tuple(anyName, anyName).map((pair) => (store: ModelStore) => store.rename(...pair)) },
);

/** What other releases and damage make of a segment's listing. `headerless`: its metadata without a rollup header. */
const variants: Readonly<Record<string, (segment: Segment, headerless: ReadonlySet<number>) => Segment>> = {
  current: (segment) => segment,
  "trimmed piece": (segment) => ({
    ...segment,
    metadata: { pack: segment.pack, offset: segment.offset + 1, length: 40 },
  }),
  "copied piece": (segment) => ({ ...segment, metadata: { pack: "other", offset: 0, length: 40 } }),
  "no rollups": ({ largest: _largest, rollups: _rollups, ...segment }) => segment,
  "1.4.0": ({ chunks: _chunks, metadata: _metadata, ...segment }) => segment,
  "1.0.0": ({ chunks: _chunks, metadata: _metadata, rollups = [], ...segment }, headerless) => {
    let sequence = segment.first;
    let previous = sequence;
    const listed = rollups.flatMap((number) => {
      sequence += Math.floor(number / 512);
      if (headerless.has(sequence)) return [];
      const distance = sequence - previous;
      previous = sequence;
      return distance * 512 + (number % 512);
    });
    return { ...segment, rollups: listed };
  },
  "no outline": ({ chunks: _chunks, metadata: _metadata, largest: _largest, rollups: _rollups, ...segment }) => segment,
};

const anyStore = fc.record({
  steps: fc.array(anyStep, { minLength: 10, maxLength: 70, size: "max" }),
  cuts: fc.array(fc.integer({ min: 1, max: 7 }), { minLength: 1 }),
  listings: fc.array(fc.constantFrom("current", ...Object.keys(variants)), { minLength: 1, maxLength: 4 }),
  damage: fc.constantFrom("none", "none", "unfinished uploads", "lost message", "both"),
  pick: fc.nat(),
});
type StoreSketch = typeof anyStore extends fc.Arbitrary<infer Sketch> ? Sketch : never;

const written = await WrittenRepository.init();
const kernels = Kernels.create();

/** Stores a backup, and returns it with a source that scans the model's messages. */
async function backUp({ steps, cuts, listings, damage, pick }: StoreSketch) {
  const model = new ModelStore();
  for (const step of steps) step(model);
  const hasOrphans = damage === "unfinished uploads" || damage === "both";
  if (!hasOrphans) model.finishUploads();
  if (damage === "lost message" || damage === "both") model.removed.add(1 + (pick % model.messages.length));
  const present = model.messages.filter(({ sequence }) => !model.removed.has(sequence));
  fc.pre(present.length > 0);

  kernels.reset();
  const cut: CutSegment[] = [];
  const cutter = new SegmentCutter(written.repository.hash, (segment) => cut.push(segment), { onlyOnFlush: true });
  for (let rest = model.messages; rest.length > 0; cutter.flush()) {
    const count = cuts[cut.length % cuts.length] as number;
    cutter.messages(entryBatch(rest.slice(0, count), kernels));
    rest = rest.slice(count);
  }
  const headerless = new Set(model.messages.flatMap(({ headers, sequence }) => (headers === "" ? sequence : [])));
  const writer = written.repository.messageWriter();
  const segments = await Array.fromAsync(cut, async ({ marks: _marks, ...segment }, index) =>
    variants[listings[index % listings.length] as string]?.(await storeSegment(writer, segment), headerless),
  );
  const live = SequenceRanges.from(present.map(({ sequence }) => [sequence, sequence]));
  const through = model.messages.length;
  const state = { messages: live.count, bytes: 0, first_ts: "", last_ts: "", last_seq: through };
  const record = {
    stream: config.name,
    takenAt: "2027-01-01T00:00:00Z",
    config,
    state,
    through,
    segments,
    live,
    before: [],
    consumers: [],
  };
  const place = await writer.add(encodeRecord(record as unknown as StreamRecord));
  await writer.finish();

  const scan: MessageSource = {
    name: "",
    config,
    read: async function* (take, { select = {} }) {
      const batch = entryBatch(present, kernels);
      take({ ...batch, count: new MessageFilter(select).keep(batch) });
      yield;
    },
  };
  return { state: plainState(entryOf(config.name, 1, { record: place })), scan, present };
}

/** The value, or the error's code. */
async function outcomeOf(source: MessageSource, name: string): Promise<unknown> {
  try {
    const { message, content } = await readValue({}, source, { name });
    return [message.sequence, Buffer.concat(await Array.fromAsync(content)).toString("base64")];
  } catch (error) {
    if (isRelightError(error)) return error.code;
    throw error;
  }
}

const forRandomStores = (
  check: (backup: Awaited<ReturnType<typeof backUp>>, pick: number) => Promise<void>,
): Promise<void> =>
  fc.assert(
    fc.asyncProperty(anyStore, async (sketch) => await check(await backUp(sketch), sketch.pick)),
    { seed: 127, numRuns: isLong ? 500 : 40 },
  );

describe("an object store that is read by the outlines of its segments", () => {
  it("has the objects, versions and listing of a full scan", async () => {
    assert.equal(new Set(collidingNuids.map((nuid) => hashSubject(`$O.b.C.${nuid}`))).size, 1);
    await forRandomStores(async ({ state, scan }) => {
      const source = toMessageSource(await StreamReader.open(written.open(), state));
      for (const name of names) {
        assert.deepEqual(await outcomeOf(source, name), await outcomeOf(scan, name));
        const select = selectionForValue(source, { name });
        const versionsIn = async ({ read }: MessageSource): Promise<unknown> =>
          (await Array.fromAsync(copiedMessages(read, { select }))).flat();
        assert.deepEqual(await versionsIn(source), await versionsIn(scan));
      }
      const listed = await readObjects(source, config);
      const scanned = await readObjects(scan, config);
      if (listed.some(({ uncounted }) => uncounted)) {
        const damaged = scanned.filter(({ problem, sequence }) => problem && sequence > 0).map(({ name }) => name);
        for (const { name, problem, uncounted } of listed) assert.ok(!damaged.includes(name) || problem || uncounted);
        return;
      }
      assert.deepEqual(
        listed.map(({ unverified: _unverified, ...object }) => object),
        scanned,
      );
    });
  });

  it("gives an undo of one object what a full scan gives", async () => {
    await forRandomStores(async ({ state, present }, pick) => {
      const name = names[pick % names.length] as string;
      const moment = pick % 5 === 0 ? undefined : timeOf(present[pick % present.length]?.sequence ?? 0);
      const planInput = async (isSelected?: (name: string) => boolean): Promise<unknown> => {
        const source = new RepositorySource(written.open(), state);
        const contents = await readBackupContents({ source }, { kind: "objects", moment, isSelected });
        const { newest, atMoment, beforeDeletion, markers, firstLater, lastWrite, timeAtBackupEnd } = contents;
        const entries = [newest, atMoment, beforeDeletion].flatMap((versions) => versions.get(name) ?? []);
        const chunks = entries.map((entry) => [contents.isWhole(entry), contents.startOf(entry)]);
        return [newest, atMoment, markers, firstLater, lastWrite, timeAtBackupEnd, [...contents.sequences], chunks];
      };
      assert.deepEqual(await planInput((other) => other === name), await planInput());
      const wholeObjects = async (options: object): Promise<unknown> => {
        const source = new RepositorySource(written.open(), state);
        const contents = await readBackupContents({ source }, { kind: "objects", ...options });
        return [...contents.newest.values()].map((entry) => contents.isWhole(entry));
      };
      assert.deepEqual(
        await wholeObjects({ isSelected: () => true, isCountOnly: true, countsAll: true }),
        await wholeObjects({}),
      );
    });
  });

  it("ends at a point in time with the last message before it", async () => {
    await forRandomStores(async ({ state, present }, pick) => {
      const until = new Date(Number(timeOf(pick % (present.at(-1)?.sequence ?? 1)) / 1_000_000n));
      const reader = await StreamReader.open(written.open(), { ...state, until });
      const expected = present.filter(({ sequence }) => timeOf(sequence) <= BigInt(+until) * 1_000_000n);
      assert.deepEqual(
        [...(await reader.sequences())],
        [...SequenceRanges.from(expected.map(({ sequence }) => [sequence, sequence]))],
      );
    });
  });
});

describe("an object store with the outlines of earlier releases", () => {
  const upload =
    (name: string, chunks: number, bytes = 20_000) =>
    (store: ModelStore): void => {
      store.begin(name, chunks, bytes);
      store.finishUploads();
    };
  /** These use up the nuids whose hashes collide. */
  const preamble = [upload("x", 0), upload("y", 0)];
  const openSource = async (repository: Repository, { state }: Awaited<ReturnType<typeof backUp>>) =>
    toMessageSource(await StreamReader.open(repository, state));
  const bytesRead = async (work: (repository: Repository) => Promise<unknown>): Promise<number> => {
    let bytes = 0;
    const get: typeof written.store.get = async (...request) => {
      const content = await written.store.get(...request);
      bytes += content.length;
      return content;
    };
    await work(written.open({ get }));
    return bytes;
  };

  it("does not let an orphaned chunk stand in for a lost one", async () => {
    const orphan = (store: ModelStore): void => {
      store.begin("unfinished", 2, 20_000);
      store.advance(0);
    };
    const steps = [...preamble, upload("a", 6), orphan];
    // Sequence 4 is a chunk of "a". With cuts of 1, no segment with a chunk is read for its metadata.
    const sketch = { steps, listings: ["1.4.0"], damage: "both", pick: 3 } as const;
    const stateOfA = async (cuts: number[]): Promise<unknown> => {
      const backup = await backUp({ ...sketch, listings: [...sketch.listings], cuts });
      const source = new RepositorySource(written.open(), backup.state);
      const counting = { kind: "objects", isSelected: () => true, isCountOnly: true } as const;
      const assumed = await readBackupContents({ source }, counting);
      assert.equal(assumed.hasUncountedChunks, assumed.isWhole(assumed.newest.get("a") ?? assert.fail()));
      const contents = await readBackupContents({ source }, { ...counting, countsAll: true });
      assert.equal(contents.isWhole(contents.newest.get("a") ?? assert.fail()), false);
      const [object] = (await readObjects(await openSource(written.open(), backup), config)).filter(
        ({ name }) => name === "a",
      );
      return [object?.problem, object?.uncounted];
    };
    assert.deepEqual(await stateOfA([1]), [undefined, true]);
    assert.deepEqual(await stateOfA([10]), ["expected 6 chunks but found 5", undefined]);
  });

  it("finds metadata that release 1.0.0 did not list", async () => {
    const steps = [...preamble, upload("a", 1), upload("bb", 4), (store: ModelStore) => store.update("a")];
    const backup = await backUp({ steps, cuts: [2], listings: ["1.0.0"], damage: "none", pick: 0 });
    const { message } = await readValue({}, await openSource(written.open(), backup), { name: "a" });
    assert.equal(message.sequence, backup.present.at(-1)?.sequence);
  });

  it("reads mid-sized objects once for all steps of an undo", async () => {
    const steps = Array.from({ length: 40 }, (_, index) => upload(`o${index}`, 3));
    const { state } = await backUp({ steps, cuts: [7], listings: ["1.4.0"], damage: "none", pick: 0 });
    const bytes = await bytesRead(async (repository) => {
      for (const isCountOnly of [false, true]) {
        const source = new RepositorySource(repository, state);
        await readBackupContents({ source }, { kind: "objects", isCountOnly, isSelected: (name) => name === "o20" });
      }
    });
    assert.ok(bytes < 1.15 * 40 * 60_000, `read ${bytes} bytes`);
  });

  it("reads a large object once, also beyond what fits in memory", async () => {
    const steps = [upload("bb", 60, 100_000), upload("a", 120, 100_000)];
    const backup = await backUp({ steps, cuts: [4], listings: ["1.4.0"], damage: "none", pick: 0 });
    const expected = await outcomeOf(backup.scan, "a");
    const read = (): Promise<number> =>
      bytesRead(async (repository) =>
        assert.deepEqual(await outcomeOf(await openSource(repository, backup), "a"), expected),
      );
    const bytes = await read();
    assert.ok(bytes < 1.1 * 12_000_000, `read ${bytes} bytes`);

    const { TMPDIR } = process.env;
    using cleanUp = new DisposableStack();
    cleanUp.defer(() => {
      if (TMPDIR === undefined) delete process.env.TMPDIR;
      else process.env.TMPDIR = TMPDIR;
    });
    process.env.TMPDIR = join(import.meta.filename, "no-directory");
    assert.ok((await read()) > bytes, "without a temporary file, the rest is read again");
  });
});
