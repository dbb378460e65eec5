import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import { hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { WrittenRepository } from "../../../test/support/written-repository.ts";
import { RelightError } from "../../errors.ts";
import { newKeyPair } from "../packs/keys.ts";
import type { PiecePlace } from "../packs/pack-writer.ts";
import { writeReport } from "../reports/reports.ts";
import { Repository } from "../repository.ts";
import { noteName } from "../sites/site-list.ts";
import { shardOf } from "../snapshots/shard.ts";
import { type StreamEntry, snapshotId } from "../snapshots/snapshot.ts";
import type { Segment } from "../snapshots/stream-record.ts";
import type { ArchiveState, Store } from "../store/store.ts";
import { lastVerification } from "./verification-reports.ts";
import {
  type VerifiedRepository,
  type VerifyOptions,
  verifyAndReport,
  verifyRepository,
  verifySites,
} from "./verify-repository.ts";

const missing = (): undefined => undefined;
const truncated = (bytes: Buffer): Buffer => bytes.subarray(0, -1);
const emptied = (): Buffer => Buffer.alloc(0);
const extended = (bytes: Buffer): Buffer => Buffer.concat([bytes, Buffer.alloc(1)]);
const flippedAt = (at: number) => (bytes: Buffer) => bytes.map((byte, index) => (index === at ? byte ^ 1 : byte));
const flipped = (bytes: Buffer): Uint8Array => flippedAt(bytes.length - 1)(bytes);

const objectOf = ({ pack }: PiecePlace): string => `packs/${pack}`;
const damagedIn = ({ damages }: Pick<VerifiedRepository, "damages">): readonly string[] =>
  damages.map(({ object }) => object).sort();
const unavailableIn = ({ unavailable = [] }: VerifiedRepository) =>
  unavailable.map((one) => [one.code, ...one.objects]);

/** Answers the reading of one object with an error. */
const failing = ({ store }: WrittenRepository, object: string, code: RelightError["code"]): Partial<Store> => ({
  get: (name, range) => (name === object ? Promise.reject(new RelightError(code, name)) : store.get(name, range)),
});

/** One snapshot of one stream. */
let small: WrittenRepository;
let segments: readonly [Segment, Segment];
let entry: StreamEntry;
let snapshot: string;
let pack: string;
/** No snapshot. */
let blank: WrittenRepository;

before(async () => {
  blank = await WrittenRepository.init();
  small = blank.copy();
  segments = await small.messages();
  entry = await small.backup("ORDERS", segments);
  snapshot = await small.snapshot(1, [entry]);
  pack = objectOf(segments[0]);
});

describe("RP-30: verify, of a pack with messages", () => {
  it("finds it truncated if its stream's record shares a pack with another one", async () => {
    const written = blank.copy();
    const streams = { ORDERS: await written.messages(), BILLS: await written.messages() };
    await written.snapshot(1, await written.backups(streams));
    for (const [stream, [first]] of Object.entries(streams)) {
      const damaged = written.copy();
      await damaged.change(objectOf(first), truncated);
      const { damages } = await verifyRepository(damaged.open(), { share: 1 });
      assert.deepEqual(
        damages.flatMap((one) => one.streams),
        [`APP/${stream}`],
      );
    }
  });

  for (const share of [0, 0.5, 1]) {
    it(`finds it missing or truncated, and accepts bytes after its end, with a share of ${share}`, async () => {
      for (const change of [missing, truncated, emptied, extended]) {
        const written = small.copy();
        await written.change(pack, change);
        const { damages } = await verifyRepository(written.open(), { share });
        assert.deepEqual(
          damages.map(({ code, object, streams, offsets }) => [code, object, streams, offsets]),
          change === extended ? [] : [["OBJECT_MISSING", pack, ["APP/ORDERS"], undefined]],
          change.name,
        );
      }
    });
  }

  it("finds a changed byte only by reading it, and says in which segment", async () => {
    for (const { offset } of segments) {
      const written = small.copy();
      await written.change(pack, flippedAt(offset));
      assert.deepEqual(damagedIn(await verifyRepository(written.open())), []);
      const { damages } = await verifyRepository(written.open(), { share: 1 });
      assert.deepEqual(
        damages.map(({ object, offsets }) => [object, offsets]),
        [[pack, [offset]]],
      );
    }
  });

  it("finds other messages than the record says", async () => {
    for (const other of [{ messages: 2 }, { name: segments[0].name }]) {
      const written = small.copy();
      await written.store.delete(snapshot);
      await written.snapshot(1, [await written.backup("ORDERS", [{ ...segments[1], ...other }, segments[0]])]);
      const { damages } = await verifyRepository(written.open(), { share: 1 });
      assert.deepEqual(
        damages.map(({ code, offsets }) => [code, offsets]),
        [["REPOSITORY_DAMAGED", [segments[1].offset]]],
      );
    }
  });

  it("finds it truncated, in whichever order its segments are met", async () => {
    const written = small.copy();
    await written.snapshot(2, [await written.backup("ORDERS", [segments[1]])]);
    await written.change(pack, truncated);
    assert.deepEqual(damagedIn(await verifyRepository(written.open())), [pack]);
  });
});

describe("RP-30: verify, of a repository with a history", () => {
  let history: WrittenRepository;
  const messagePacks: string[] = [];
  const recordPacks = new Map<string, string>();

  before(async () => {
    history = blank.copy();
    const messages = async (): Promise<readonly Segment[]> => {
      const own = await history.messages();
      messagePacks.push(objectOf(own[0]));
      return own;
    };
    const backup = async (what: string, stream: string, more?: Parameters<WrittenRepository["backup"]>[2]) => {
      const one = await history.backup(stream, await messages(), more);
      recordPacks.set(what, objectOf(one.record));
      return one;
    };
    // No snapshot lists the backups before the losses any more.
    const first = await backup("before the first loss", "ORDERS");
    const second = await backup("before the second loss", "ORDERS");
    const third = await backup("before the third loss", "ORDERS", { before: [first] });
    const page = await history.page(await messages());
    for (const [at, copy] of page.copies.entries()) recordPacks.set(`copy ${at} of an index page`, objectOf(copy));
    const gone = { ...(await backup("of a vanished stream", "BILLS")), vanishedAt: hoursAgo(1) };
    await history.snapshot(2, [await backup("of an older snapshot", "ORDERS")]);
    await history.snapshot(1, [
      gone,
      await backup("last", "ORDERS", { pages: [page], before: [third, second, first] }),
    ]);
    messagePacks.sort();
  });

  it("reads each message once, and tells its progress", async () => {
    const steps: Parameters<NonNullable<VerifyOptions["onRead"]>>[] = [];
    const found = await verifyRepository(history.open(), { share: 1, onRead: (...step) => steps.push(step) });
    assert.deepEqual(found, { snapshots: 2, packs: 15, read: 15, messages: 21, damages: [], unavailable: [] });
    const bytes = 7 * (segments[0].length + segments[1].length);
    assert.deepEqual(
      [...steps.slice(0, 3), steps.at(-1)],
      [
        ["snapshots", 0, 2],
        ["snapshots", 1, 2],
        ["packs", segments[0].length, bytes],
        ["packs", bytes, bytes],
      ],
    );
  });

  it("names every damaged pack of messages, also from before a loss", async () => {
    for (const [change, share] of [
      [missing, 0],
      [truncated, 0],
      [missing, 0.01],
      [truncated, 0.01],
      [flipped, 1],
    ] as const) {
      const written = history.copy();
      for (const one of messagePacks) await written.change(one, change);
      assert.deepEqual(damagedIn(await verifyRepository(written.open(), { share })), messagePacks, change.name);
    }
  });

  it("RP-95: names each damaged record and copy of a page without reading messages, also from before a loss", async () => {
    for (const [what, object] of recordPacks) {
      const written = history.copy();
      await written.change(object, flipped);
      assert.deepEqual(damagedIn(await verifyRepository(written.open())), [object], what);
    }
  });

  it("names both copies of a page and not its record, and goes on to the losses", async () => {
    const written = history.copy();
    const objects = [...recordPacks].flatMap(([what, object]) => (/page|first loss/.test(what) ? object : []));
    for (const [at, object] of objects.entries()) await written.change(object, at === 1 ? missing : truncated);
    assert.deepEqual(damagedIn(await verifyRepository(written.open())), objects.sort());
  });

  it("reads every pack exactly once in the parts 1/3 to 3/3", async () => {
    const { read, messages } = await verifyRepository(history.open(), { share: 1 });
    const total = { read: 0, messages: 0 };
    for (const number of [1, 2, 3]) {
      const part = await verifyRepository(history.open(), { share: { number, count: 3 } });
      assert.deepEqual(await verifyRepository(history.open(), { share: { number, count: 3 } }), part);
      total.read += part.read;
      total.messages += part.messages;
    }
    assert.deepEqual(total, { read, messages });
  });

  it("reads the packs that chance picks for a share, and no others", async (context) => {
    let rolls = 0;
    context.mock.method(Math, "random", () => (rolls < 15 ? (rolls++ % 3) / 3 : 0.5));
    assert.equal((await verifyRepository(history.open(), { share: 1 / 3 })).read, 5);
    assert.equal((await verifyRepository(history.open())).read, 0);
    const [object = ""] = messagePacks;
    const suspects = new Map([
      [object, { code: "OBJECT_MISSING", object, text: "", streams: [], snapshots: [] } as const],
    ]);
    assert.equal((await verifyRepository(history.open(), { share: 0.01, suspects })).read, 1);
  });
});

describe("RP-30: verify, of objects without messages", () => {
  it("finds a snapshot or a record damaged with any share, and the bytes after a snapshot's end too", async () => {
    const record = objectOf(entry.record);
    const cases = [
      [record, missing, [record]],
      [record, truncated, [record]],
      [record, extended, []],
      [snapshot, truncated, [snapshot]],
      [snapshot, extended, [snapshot]],
    ] as const;
    for (const [object, change, expected] of cases) {
      const written = small.copy();
      await written.change(object, change);
      for (const share of [0, 0.5])
        assert.deepEqual(damagedIn(await verifyRepository(written.open(), { share })), expected, change.name);
    }
  });

  it("finds a pack missing that only the snapshot names", async () => {
    const written = small.copy();
    await written.snapshot(2, [{ ...entry, packs: ["f".repeat(32)] }]);
    assert.deepEqual(damagedIn(await verifyRepository(written.open())), [`packs/${"f".repeat(32)}`]);
  });

  it("names a damaged report, correction, site note, site record and key, but only in the first shard", async () => {
    const written = await WrittenRepository.init();
    const { repository } = written;
    const notes = ["snapshots/clock-00000001-0000000a", noteName({ number: 1, version: 1 })];
    notes.push(`sites/${snapshotId(new Date(hoursAgo(1)))}`);
    for (const name of notes) await repository.writeNote(name, { formatVersion: 1, bases: [], corrections: [] });
    notes.push((await writeReport(repository, "alarm", {})).name);
    notes.push(`keys/${await repository.keyRing.add({ recipients: [(await newKeyPair()).recipient] })}`);
    assert.deepEqual(damagedIn(await verifyRepository(written.open(), { share: 0.5 })), []);
    for (const [at, name] of notes.entries()) await written.change(name, at % 2 === 0 ? truncated : extended);
    notes.sort();
    assert.deepEqual(damagedIn(await verifyRepository(written.open())), notes);
    assert.deepEqual(damagedIn(await verifyRepository(written.open(), { shard: { index: 0, count: 2 } })), notes);
    assert.deepEqual(damagedIn(await verifyRepository(written.open(), { shard: { index: 1, count: 2 } })), []);
  });

  it("SR-6: finds the site record of a snapshot missing", async () => {
    const written = blank.copy();
    const siteRecord = snapshotId(new Date(hoursAgo(1)));
    await written.snapshot(1, [], { siteRecord });
    assert.deepEqual(damagedIn(await verifyRepository(written.open())), [`sites/${siteRecord}`]);
  });

  it("FO-7: checks the log, and its messages if it reads any", async () => {
    const written = blank.copy();
    const log = await written.log();
    assert.equal((await verifyRepository(written.open(), { share: 1 })).messages, 2);
    assert.equal((await verifyRepository(written.open())).messages, 0);
    for (const change of [truncated, extended]) {
      const broken = written.copy();
      await broken.change(log, change);
      assert.deepEqual(damagedIn(await verifyRepository(broken.open())), [log]);
    }
  });

  it("does not miss a snapshot, a report or a log object that was deleted since it was listed", async () => {
    const written = blank.copy();
    const report = await writeReport(written.repository, "alarm", {});
    for (const object of [report.name, await written.log(), await written.snapshot(1, [])])
      assert.deepEqual(damagedIn(await verifyRepository(written.open(failing(written, object, "OBJECT_MISSING")))), []);
  });
});

describe("RP-34, RP-35: verify, on a store that keeps objects back", () => {
  it("calls an object that it may not read unavailable, and not damaged", async () => {
    for (const object of [pack, objectOf(entry.record), snapshot]) {
      const found = await verifyRepository(small.open(failing(small, object, "STORE_DENIED")), { share: 1 });
      assert.deepEqual([found.damages, unavailableIn(found)], [[], [["STORE_DENIED", object]]]);
      assert.deepEqual(found.unavailable?.[0]?.streams, object === snapshot ? [] : ["APP/ORDERS"]);
    }
  });

  it("names the reports if it may not list them", async () => {
    const denied = new RelightError("FILE_SYSTEM", "denied", { cause: { code: "EACCES" } });
    const list: Store["list"] = (prefix) => (prefix === "reports/" ? Promise.reject(denied) : blank.store.list(prefix));
    assert.deepEqual(unavailableIn(await verifyRepository(blank.open({ list }))), [["FILE_SYSTEM", "reports/"]]);
  });

  it("does not pass a record whose index page the store fails to give out", async () => {
    const written = small.copy();
    const page = await written.page(segments);
    const paged = await written.backup("BILLS", [], { pages: [page] });
    await written.snapshot(2, [paged]);
    const copy = objectOf(page.copies[0] as PiecePlace);
    const found = await verifyRepository(written.open(failing(written, copy, "STORE_FAILED")));
    assert.deepEqual(unavailableIn(found), [["STORE_FAILED", ...[copy, objectOf(paged.record)].sort()]]);
  });

  it("names an archived pack without reading it, until it is thawed", async () => {
    const archiveTier = { name: "GLACIER", isCertain: true };
    const list: Store["list"] = async (prefix) =>
      (await small.store.list(prefix)).map((one) => (one.name === pack ? { ...one, archiveTier } : one));
    for (const state of ["archived", "thawing", "readable"] satisfies ArchiveState[]) {
      const archive = { stateOf: async () => state, thaw: async () => {} };
      const found = await verifyRepository(small.open({ list, archive }), { share: 1 });
      const expected = state === "readable" ? [3, []] : [0, [["OBJECT_ARCHIVED", pack]]];
      assert.deepEqual([found.messages, unavailableIn(found)], expected);
    }
  });

  it("names each overwritten object that is needed, and those outside of packs in the first shard", async () => {
    const written = small.copy();
    await written.messages();
    const history: Store["history"] = {
      list: async (prefix, pick = (all) => all) =>
        (await written.store.list(prefix)).flatMap((one) => pick(["1", "2"].map((version) => ({ ...one, version })))),
      get: ({ name }) => written.store.get(name),
    };
    const packs = [pack, objectOf(entry.record)];
    const others = ["config", `keys/${written.repository.keyRing.id}`, snapshot];
    const { damages } = await verifyRepository(written.open({ history }));
    assert.deepEqual(damagedIn({ damages }), [...packs, ...others].sort());
    assert.ok(damages.every(({ code }) => code === "OBJECT_OVERWRITTEN"));
    const shard = { index: shardOf(entry, 999), count: 999 };
    assert.deepEqual(damagedIn(await verifyRepository(written.open({ history }), { shard })), packs.sort());
    // Worse damage is what counts.
    await written.change(pack, flipped);
    const worse = await verifyRepository(written.open({ history }), { share: 1 });
    assert.equal(worse.damages.find(({ object }) => object === pack)?.code, "REPOSITORY_DAMAGED");
  });
});

describe("what a verification covers", () => {
  it("is the streams and snapshots of its shard", async () => {
    const written = small.copy();
    const own = { index: shardOf(entry, 2), count: 2 };
    const other = { index: 1 - own.index, count: 2 };
    await written.snapshot(2, [entry], { shard: own });
    await written.change(pack, truncated);
    const covered = async (shard: typeof own) => {
      const { snapshots, packs, damages } = await verifyRepository(written.open(), { shard });
      return [snapshots, packs, damages.length];
    };
    assert.deepEqual(await covered(own), [2, 2, 1]);
    assert.deepEqual(await covered(other), [1, 0, 0]);
  });

  it("is each record once, however many snapshots repeat it", async (context) => {
    const written = small.copy();
    await written.snapshot(2, [entry]);
    const repository = written.open();
    const reading = context.mock.method(repository, "readPiece");
    await verifyRepository(repository);
    assert.equal(reading.mock.callCount(), 1);
  });

  it("is also the snapshots that are set aside", async () => {
    const written = small.copy();
    await written.change(pack, missing);
    const setAside = [{ from: hoursAgo(2), until: hoursAgo(0), writers: [] }];
    const site = written.open().ofSite({ number: 1, id: "a", name: "a", version: 1, stays: [], setAside });
    assert.deepEqual(damagedIn(await verifyRepository(site)), [pack]);
  });

  it("is a pack with messages for even the smallest share, also if chance picks only records", async (context) => {
    // The first roll is for the pack of the record.
    let rolls = 0;
    context.mock.method(Math, "random", () => (rolls++ === 0 ? 0 : 0.5));
    const lucky = await verifyRepository(small.open(), { share: 0.01 });
    const unlucky = await verifyRepository(small.open(), { share: 0.01 });
    assert.deepEqual([lucky.messages, unlucky.messages, unlucky.read], [3, 3, 1]);
  });

  it("ends when it is cancelled, and calls nothing damaged for that", async () => {
    const written = small.copy();
    await written.log();
    for (const at of [snapshot, pack, "logs/"]) {
      const cancel = new AbortController();
      const abortAt = (name: string): void => void (name === at && cancel.abort(new RelightError("CANCELLED", at)));
      const repository = written.open({
        get: (name, range) => written.store.get(name, range).finally(() => abortAt(name)),
        list: (prefix) => written.store.list(prefix).finally(() => abortAt(prefix)),
      });
      await assert.rejects(verifyRepository(repository, { share: 1, signal: cancel.signal }), { code: "CANCELLED" });
    }
  });
});

describe("RP-31, RP-37: a verification after one that found damage", () => {
  async function afterDamage(): Promise<WrittenRepository> {
    const written = small.copy();
    await written.change(pack, flipped);
    await verifyAndReport(written.open(), { share: 1 });
    return written;
  }

  it("reads the damaged pack with any share, until it is whole again", async () => {
    const written = await afterDamage();
    const again = await verifyAndReport(written.open());
    assert.deepEqual([again.read, damagedIn(again)], [1, [pack]]);
    await written.change(pack, flipped);
    assert.deepEqual(damagedIn(await verifyAndReport(written.open())), []);
    assert.deepEqual((await lastVerification(written.open()))?.damages, []);
  });

  it("repeats that damage with a key that cannot read messages, but not that of a pack which is back", async () => {
    const written = await WrittenRepository.init();
    const first = await written.messages();
    const second = await written.messages();
    await written.snapshot(1, [await written.backup("ORDERS", [...first, ...second])]);
    const changed = objectOf(first[0]);
    const away = objectOf(second[0]);
    const bytes = await written.store.get(away);
    await written.change(changed, flipped);
    await written.change(away, missing);
    await verifyAndReport(written.open(), { share: 1 });
    await written.store.put(away, bytes);
    const { identity = "", recipient } = await newKeyPair();
    const full = `keys/${written.repository.keyRing.id}`;
    await written.repository.keyRing.add({ recipients: [recipient] }, { messages: false });
    await written.store.delete(full);
    const writeOnly = await Repository.open(written.store, { identities: [identity] });
    assert.deepEqual(damagedIn(await verifyRepository(writeOnly)), []);
    const found = await verifyAndReport(writeOnly);
    assert.deepEqual([found.read, damagedIn(found)], [0, [changed]]);
  });

  it("accepts only what the last one has shown, and goes on reading that", async () => {
    const written = await afterDamage();
    const unseen = await written.snapshot(2, []);
    await written.change(unseen, truncated);
    for (const accepts of [true, false]) {
      const { damages, accepted = [] } = await verifyAndReport(written.open(), { accepts });
      assert.deepEqual([damagedIn({ damages }), damagedIn({ damages: accepted })], [[unseen], [pack]]);
    }
  });

  it("accepts nothing if there was none before", async () => {
    const written = small.copy();
    await written.change(pack, missing);
    assert.deepEqual(damagedIn(await verifyAndReport(written.open(), { accepts: true })), [pack]);
  });

  it("accepts more damage than a report can list, and reports each snapshot once", async () => {
    const written = small.copy();
    const packs = Array.from({ length: 101 }, (_, at) => String(at).padStart(32, "0"));
    const name = await written.snapshot(2, [{ ...entry, packs }]);
    assert.equal((await verifyAndReport(written.open())).damages.length, 101);
    assert.equal((await lastVerification(written.open()))?.damages.length, 100);
    assert.deepEqual((await verifyAndReport(written.open(), { accepts: true })).damages, []);
    const { accepted = [] } = (await lastVerification(written.open())) ?? {};
    assert.equal(accepted.length, 101);
    assert.deepEqual(
      accepted.flatMap(({ snapshots }) => snapshots),
      [name.slice("snapshots/".length)],
    );
  });

  it("works with read-only access, unless it must report or accept", async () => {
    const put = () => Promise.reject(new RelightError("STORE_DENIED", "read-only"));
    await verifyAndReport(blank.open({ put }));
    for (const options of [{ mustReport: true }, { accepts: true }])
      await assert.rejects(verifyAndReport(blank.open({ put }), options), { code: "STORE_DENIED" });
  });
});

describe("a verification of several sites", () => {
  it("adds them up, and names each object once, as the whole store does", async () => {
    const written = small.copy();
    const record = objectOf(entry.record);
    for (const name of [snapshot, pack, record])
      await written.store.put(`site-2/${name}`, await written.store.get(name));
    const second = (methods?: Partial<Store>): Repository =>
      written.open(methods).ofSite({ number: 2, id: "b", name: "b", version: 1, stays: [] });
    const whole = { snapshots: 2, packs: 4, read: 4, messages: 6, damages: [], accepted: [], unavailable: [] };
    assert.deepEqual(await verifySites([written.open(), second()], { share: 1 }), whole);

    const shared = noteName({ number: 2, version: 1 });
    await written.store.put(shared, emptied());
    for (const name of [pack, `site-2/${pack}`]) await written.change(name, truncated);
    const expected = [pack, `site-2/${pack}`, shared];
    assert.deepEqual(damagedIn(await verifySites([written.open(), second()], {})), expected);
    const { damages, accepted = [] } = await verifySites([written.open(), second()], { accepts: true });
    assert.deepEqual([damages, damagedIn({ damages: accepted })], [[], expected]);
    const denied = await verifySites([second(failing(written, `site-2/${record}`, "STORE_DENIED"))], {});
    assert.deepEqual(unavailableIn(denied), [["STORE_DENIED", `site-2/${record}`]]);
  });
});
