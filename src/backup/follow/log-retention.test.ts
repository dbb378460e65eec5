import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RawBucket } from "../../../test/support/bucket-clients.ts";
import { type CrashEnd, CrashingStore } from "../../../test/support/crashing-store.ts";
import { objectsWith } from "../../../test/support/decrypt-everything.ts";
import { Following, momentOf, stateOf } from "../../../test/support/following.ts";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { refusingStore } from "../../../test/support/refusing-store.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { isLong, widens } from "../../../test/support/tested-versions.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { copySnapshots } from "../../maintenance/copy/copy-snapshots.ts";
import { marginMs } from "../../repository/log/change.ts";
import { latestStates } from "../../repository/log/latest-followed.ts";
import { listLog } from "../../repository/log/log-names.ts";
import { mergeLog } from "../../repository/log/merge-log.ts";
import { newKeyPair } from "../../repository/packs/keys.ts";
import { Repository } from "../../repository/repository.ts";
import { type ForgetPolicy, forgetBackups } from "../../repository/retention/forget.ts";
import { writeExpiryNote } from "../../repository/snapshots/expiry-notes.ts";
import { keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import type { Snapshot } from "../../repository/snapshots/snapshot.ts";
import type { Store } from "../../repository/store/store.ts";
import { verifyRepository } from "../../repository/verify/verify-repository.ts";

const secret = "an erased value";
const erase: ForgetPolicy = { streams: ["KV_SECRETS"], last: 1, momentsMs: 0 };
const { identity = "", recipient } = await newKeyPair();

/** Three followed streams with a backup before and after their changes. Each test works on its own copy. */
const recorded = new MemoryStore();
let template: Repository;
let secondSnapshot: Snapshot;
/** After each round of writes. */
const times: Date[] = [];
let expected: unknown;

async function record(): Promise<void> {
  await using server = await StoryServer.start("2.15");
  template = await Repository.init(recorded, { recipients: [recipient] });
  await createStream(server.nc, { name: "ORDERS", subjects: ["orders"] });
  const secrets = await RawBucket.create(server.nc, "SECRETS");
  const settings = await RawBucket.create(server.nc, "SETTINGS");
  await using following = await Following.start(template, server.session);
  const write = async (value: string, { isShared }: { readonly isShared: boolean }): Promise<void> => {
    await secrets.put("key", value);
    if (isShared) await Promise.all([settings.put("key", `${times.length}`), server.nc.request("orders", "an order")]);
    for (const stream of ["KV_SECRETS", "KV_SETTINGS", "ORDERS"]) await following.caughtUp(stream);
    await sleep(20);
    times.push(new Date());
    await sleep(20);
  };
  for (const isShared of [true, false, true]) await write(secret, { isShared });
  await write("a harmless value", { isShared: true });
  await sleep(marginMs + 100);
  secondSnapshot = (await following.snapshot()).snapshot;
  await write("the latest value", { isShared: true });
  await following.stop();
  times.pop();
  expected = await readStates(template);
}

/** All that must not change: the other streams at each time, and `latest` of every stream. */
function readStates(repository: Repository): Promise<unknown> {
  const atTimes = times.flatMap((at) => ["KV_SETTINGS", "ORDERS"].map((stream) => ({ stream, at })));
  const latest = ["KV_SECRETS", "KV_SETTINGS", "ORDERS"].map((stream) => ({ stream, at: undefined }));
  const wanted = isLong ? [...atTimes, ...latest] : [...atTimes.slice(2, 4), ...latest.slice(0, 1)];
  return Array.fromAsync(wanted, ({ stream, at }) => momentOf(repository, stream, at));
}

const open = (store: Store): Repository => template.through(store);
const logNames = async (store: Store): Promise<string[]> => (await store.list("logs/")).map(({ name }) => name);
const leftReasons = ({ log }: Awaited<ReturnType<typeof forgetBackups>>): string[] => log.left.map((l) => l.reason);

async function copyOfRecorded({ isMerged = false } = {}): Promise<MemoryStore> {
  const store = new MemoryStore(recorded);
  if (isMerged) await mergeLog(open(store), secondSnapshot);
  return store;
}

async function hasSecret(store: Store): Promise<boolean> {
  return (await objectsWith(store, identity, secret)).some((name) => name.startsWith("logs/"));
}

async function assertErased(store: Store, repository = open(store)): Promise<void> {
  assert.equal(await hasSecret(store), false);
  assert.deepEqual(await readStates(repository), expected);
  assert.deepEqual((await verifyRepository(repository, { share: 1 })).damages, []);
}

describe("retention of one stream's changes in the log", () => {
  before(record);

  for (const isMerged of [false, true]) {
    it(`RT-60: removes them from ${isMerged ? "merged" : "small"} objects, and changes no other state`, async () => {
      const store = await copyOfRecorded({ isMerged });
      const namesBefore = await logNames(store);
      const planned = await forgetBackups(open(store), erase, { dryRun: true });
      assert.deepEqual([await logNames(store), await hasSecret(store)], [namesBefore, true]);
      const { log } = await forgetBackups(open(store), erase);
      assert.deepEqual([log, log.left], [planned.log, []]);
      await assertErased(store);
      assert.deepEqual((await listLog(store)).covered, []);
      assert.equal((await forgetBackups(open(store), erase)).log.rewritten, 0);
    });
  }

  it(
    "RT-60: applies each stream's own time, and leaves the log alone under a policy for whole snapshots",
    widens,
    async () => {
      const store = await copyOfRecorded();
      const perStream = [{ match: "KV_SECRETS", last: 5, momentsMs: 3_600_000 }];
      assert.equal((await forgetBackups(open(store), { last: 5, perStream })).log.rewritten, 0);
      assert.equal((await forgetBackups(open(store), { last: 5 })).log.rewritten, 0);
      await forgetBackups(open(store), { last: 5, perStream: [{ match: "KV_SECRETS", last: 5, momentsMs: 0 }] });
      await assertErased(store);
    },
  );

  it("RT-61: is safe to kill at each write, and the next run finishes it", async () => {
    const merged = await copyOfRecorded({ isMerged: true });
    await open(merged).enablePerStreamRetention();
    if (!isLong) await mergeLog(open(merged), secondSnapshot, { keepMs: 0 });
    for (const end of (isLong ? ["nothing", "half"] : ["half"]) satisfies CrashEnd[]) {
      for (let request = 0, hasCrashed = true; hasCrashed; request++) {
        const store = new MemoryStore(merged);
        const crashing = new CrashingStore(store, request, end);
        await forgetBackups(open(crashing.store), erase).catch(() => assert.ok(crashing.hasCrashed));
        hasCrashed = crashing.hasCrashed;
        if (end === "nothing" && isLong) assert.deepEqual(await readStates(open(store)), expected);
        assert.deepEqual(leftReasons(await forgetBackups(open(store), erase)), []);
        if (isLong) await assertErased(store);
        else assert.deepEqual([await readStates(open(store)), (await listLog(store)).covered], [expected, []]);
      }
    }
  });

  it("RT-61: removes them from an object that a concurrent merge has written, and survives a later merge", async () => {
    const store = await copyOfRecorded();
    let merging: Promise<void> | undefined;
    const racing = watchedStore(store, async ({ kind, name }, work) => {
      if (kind === "put" && name.startsWith("logs/")) merging ??= mergeLog(open(store), secondSnapshot);
      await merging;
      return await work();
    });
    await forgetBackups(open(racing), erase);
    await assertErased(store);

    const mergedLater = await copyOfRecorded();
    await forgetBackups(open(mergedLater), erase);
    await mergeLog(open(mergedLater), secondSnapshot);
    assert.equal((await listLog(mergedLater)).objects.filter(({ isMerged }) => isMerged).length, 1);
    await assertErased(mergedLater);
    await assert.rejects(momentOf(open(mergedLater), "KV_SECRETS", times[1]), { code: "BACKUP_EXPIRED" });
  });

  it("RT-62: stops at its limit of bytes, and begins with the oldest object", async () => {
    const store = await copyOfRecorded();
    const result = await forgetBackups(open(store), erase, { maxRewriteBytes: 1 });
    assert.deepEqual([result.log.rewritten, leftReasons(result)], [1, ["limit"]]);
    const { objects } = await listLog(store);
    const withSecrets = await Array.fromAsync(objects, async (object) =>
      (await open(store).log.changesIn(object)).some(({ stream }) => stream === "KV_SECRETS"),
    );
    assert.ok(objects.findIndex(({ generation }) => generation > 0) < withSecrets.indexOf(true));
  });

  it("RT-63: adds one object to a locked bucket, however often it runs", async () => {
    const store = await copyOfRecorded();
    const objectsBefore = (await logNames(store)).length;
    for (let run = 0; run < 3; run++) {
      assert.deepEqual(leftReasons(await forgetBackups(open(refusingStore(store)), erase)), ["locked"]);
      assert.equal((await logNames(store)).length, objectsBefore + 1);
    }
    assert.deepEqual(await readStates(open(store)), expected);
    await forgetBackups(open(store), erase);
    await assertErased(store);
  });

  it("RT-64: rewrites only objects without other messages under a write-only key, and reports the rest", async () => {
    const store = await copyOfRecorded();
    const writeOnly = await newKeyPair();
    const owner = await Repository.open(store, { identities: [identity] });
    await owner.keyRing.add({ recipients: [writeOnly.recipient] }, { messages: false });
    const result = await forgetBackups(await Repository.open(store, { identities: [writeOnly.identity ?? ""] }), erase);
    assert.ok(result.log.rewritten > 0);
    assert.deepEqual(leftReasons(result), ["write-only key"]);
    assert.match(result.log.left[0]?.streams.join() ?? "", /^[^,]*\/KV_SECRETS$/);
    assert.deepEqual(await readStates(open(store)), expected);
  });

  it("RT-65: a copy neither repeats a rewritten object nor gets removed changes back", async () => {
    const source = await copyOfRecorded();
    const targetStore = new MemoryStore();
    const target = await Repository.init(targetStore, { recipients: [recipient] });
    const copy = () => copySnapshots(open(source), target, { tool: "test" });
    await copy();
    await forgetBackups(target, erase);
    const rewritten = await logNames(targetStore);
    await copy();
    assert.deepEqual(await logNames(targetStore), rewritten);
    await mergeLog(open(source), secondSnapshot);
    await copy();
    await assertErased(targetStore, target);
    const merged = (await listLog(targetStore)).objects;
    await forgetBackups(open(source), erase);
    await copy();
    assert.deepEqual((await listLog(targetStore)).objects, merged);
  });

  it("RT-65: a new copy of a rewritten log has the same states", widens, async () => {
    const source = await copyOfRecorded();
    await forgetBackups(open(source), erase);
    const targetStore = new MemoryStore();
    const target = await Repository.init(targetStore, { recipients: [recipient] });
    await copySnapshots(open(source), target, { tool: "test" });
    await assertErased(targetStore, target);
  });

  it("RT-66: a stream whose changes were removed does not look quiet", async () => {
    const store = await copyOfRecorded();
    const statesAtFirstBackup = async () => {
      const repository = open(store);
      const entries = await latestEntries(repository, times[0]);
      const states = [...(await latestStates(repository, entries, { areLast: false, until: times[2] })).values()];
      return Object.fromEntries(states.map((state) => [state.entry.stream, state]));
    };
    assert.equal((await statesAtFirstBackup()).ORDERS?.entry.record.followed?.scope, "account");
    await forgetBackups(open(store), { streams: ["KV_SECRETS"], last: 2, momentsMs: 0 });
    const { ORDERS, KV_SECRETS } = await statesAtFirstBackup();
    assert.equal(ORDERS?.entry.record.followed?.scope, undefined);
    assert.match(KV_SECRETS?.warnings.join() ?? "", /backup data after .* has expired/);
    assert.match(
      (await momentOf(open(store), "KV_SECRETS", times[1])).warnings.join(),
      /backup data after .* has expired/,
    );
  });

  it("RT-67: a backup that has expired from a `heldBy` snapshot counts as deleted, not as damaged", async () => {
    const store = await copyOfRecorded({ isMerged: true });
    const repository = open(store);
    const followed = await stateOf(repository, "ORDERS", times[1]);
    const streams = new Map([[keyOf(followed.entry), SequenceRanges.from([[1, 1]])]]);
    await repository.enablePerStreamRetention();
    await writeExpiryNote(repository, { snapshots: [secondSnapshot.id], streams });

    const reader = open(store);
    await reader.snapshots();
    await assert.rejects(reader.readRecord(followed.entry.record), { code: "OBJECT_MISSING" });
    await assert.rejects(stateOf(open(store), "ORDERS", times[1]), { code: "BACKUP_EXPIRED" });
    assert.equal((await momentOf(open(store), "KV_SETTINGS", times[1])).messages.length, 1);
  });
});
