import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BackupScene } from "../../../test/support/backup-scene.ts";
import { apiFailure } from "../../../test/support/readable-server.ts";
import { hour, placeIn, sketchEntry, sketchRecord } from "../../../test/support/sketch-backup.ts";
import { readDamageLog } from "../../repository/reports/damage-log.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import type { RestoredStream } from "../../repository/restores/restore-records.ts";
import { announceRestore } from "../../repository/restores/restores-under-way.ts";
import type { EarlierStream } from "../../repository/snapshots/stream-record.ts";
import { dayMs } from "../../time/duration.ts";
import { withoutExpiredHistory } from "./expired-history.ts";
import { readIntact } from "./intact-record.ts";
import { hasSpentPins, withoutSpentPins } from "./spent-pins.ts";

const lost = ["APP/S messages-lost"];
const pinAt = (hours: number, restoredAt?: string) =>
  ({ record: placeIn(`pin-${hours}`), takenAt: hour(hours), restoredAt }) as EarlierStream;

/** Purges S and backs it up. `restore` puts the messages back and records that. */
async function loseMessages(scene: BackupScene) {
  const { takenAt, packs } = scene.entry();
  const saved = structuredClone(scene.server.stream("S"));
  scene.server.purge("S");
  assert.deepEqual(await scene.backUp(), lost);
  const restore = (fields: Partial<RestoredStream> = {}): Promise<void> => {
    scene.server.streams.set("S", structuredClone(saved));
    return scene.recordRestore({ backups: [takenAt], ...fields });
  };
  return { takenAt, packs, restore };
}

async function assertOpen(scene: BackupScene, takenAt: string): Promise<void> {
  assert.ok(scene.entry().beforeLosses?.includes(takenAt), "the loss is open");
  assert.ok((await scene.pins()).includes(takenAt), "its backup is pinned");
}

describe("a loss", () => {
  it("stays open and keeps its packs through unchanged, failed and incremental backups", async () => {
    using scene = await BackupScene.start();
    const { takenAt, packs } = await loseMessages(scene);
    assert.deepEqual(await scene.backUp(), []);
    scene.server.publish("S", 1);
    scene.server.onRequest = (subject) => (subject === "STREAM.MSG.GET.S" ? apiFailure(500, 10051) : undefined);
    assert.deepEqual(await scene.backUp(), ["APP/S failed"]);
    await assertOpen(scene, takenAt);
    scene.server.onRequest = () => undefined;
    assert.deepEqual(await scene.backUp({ expectPurges: ["S"] }), []);
    await assertOpen(scene, takenAt);
    assert.ok(packs.every((pack) => scene.entry().packs.includes(pack)));
  });

  it("stays open if a pack of the last backup is missing, whose messages are stored again", async () => {
    using scene = await BackupScene.start();
    const { takenAt } = await loseMessages(scene);
    scene.server.publish("S", 1);
    await scene.backUp();
    const { pack } = (await scene.record()).segments[0]!;
    await scene.store.delete(`packs/${pack}`);
    await scene.backUp();
    await assertOpen(scene, takenAt);
    assert.ok(!scene.entry().packs.includes(pack));
    assert.deepEqual(
      (await readDamageLog(scene.repository)).failures.map(({ piece }) => piece?.pack),
      [pack],
    );
  });

  it("is suppressed only for the streams whose purges are expected", async () => {
    using scene = await BackupScene.start({ S: {}, S2: {} });
    for (const name of ["S", "S2"]) scene.server.purge(name);
    assert.deepEqual(await scene.backUp({ expectPurges: ["S", "OTHER/S2"] }), ["APP/S2 messages-lost"]);
  });

  it("closes after a restore, and its pins end after 30 days only with per-stream retention", async () => {
    using scene = await BackupScene.start();
    const { takenAt, restore } = await loseMessages(scene);
    await restore();
    assert.deepEqual(await scene.backUp(), []);
    assert.equal(scene.entry().beforeLosses, undefined);
    scene.wait(31 * dayMs);
    await scene.backUp();
    assert.ok((await scene.pins()).includes(takenAt));
    await scene.repository.enablePerStreamRetention();
    await scene.backUp();
    assert.deepEqual(await scene.pins(), []);
  });

  const setbacks: Record<string, (scene: BackupScene) => void> = {
    purged: ({ server }) => server.purge("S"),
    "partly purged": ({ server }) => server.purge("S", 5),
    recreated: ({ server }) => server.create("S"),
  };
  for (const [name, setBack] of Object.entries(setbacks)) {
    it(`stays open if the restored stream is ${name} before the next backup`, async () => {
      using scene = await BackupScene.start();
      const { takenAt, restore } = await loseMessages(scene);
      await restore();
      setBack(scene);
      assert.notDeepEqual(await scene.backUp(), []);
      await assertOpen(scene, takenAt);
    });
  }

  it("stays open if a later replacement discards the restore", async () => {
    using scene = await BackupScene.start();
    const { takenAt, restore } = await loseMessages(scene);
    await restore();
    scene.server.create("S");
    await scene.recordRestore({ compared: [{ backups: [takenAt], missing: 10 }] });
    await scene.backUp();
    await assertOpen(scene, takenAt);
  });

  it("stays open after a restore to another site, even if its result looks like this stream", async () => {
    using scene = await BackupScene.start();
    const { takenAt } = await loseMessages(scene);
    await scene.recordRestore({ backups: [takenAt], site: ["west"] });
    assert.deepEqual(await scene.backUp(), []);
    await assertOpen(scene, takenAt);
  });

  it("stays open if the stream kept messages that the recorded restore would have removed", async () => {
    using scene = await BackupScene.start();
    const { takenAt } = await loseMessages(scene);
    scene.server.publish("S", 1);
    const { created, lastTime } = scene.server.stream("S");
    scene.server.publish("S", 1);
    await scene.backUp();
    await scene.recordRestore({
      backups: [takenAt],
      after: { created, messages: 1, firstSequence: 11, firstTime: lastTime, lastSequence: 11, lastTime },
    });
    assert.deepEqual(await scene.backUp(), []);
    await assertOpen(scene, takenAt);
  });

  it("is left alone while a restore runs, except by its safety backup", async () => {
    using scene = await BackupScene.start();
    await loseMessages(scene);
    const { takenAt } = scene.entry();
    await using _notice = await announceRestore(scene.repository, { account: "APP", streams: ["S"], site: ["n1"] });
    await scene.backUp();
    assert.equal(scene.entry().takenAt, takenAt);
    const listed = [scene.server.streamInfo("S")];
    scene.server.publish("S", 1);
    await scene.backUp({ isSafety: true, listed });
    assert.partialDeepStrictEqual(scene.entry(), { isSafety: true, lastSequence: 11 });
    assert.equal((await scene.record()).consumers.length, 1);
  });

  it("of a restored tail ends only once the current max_age has removed the history too", async () => {
    using scene = await BackupScene.start({ S: { max_age: 3 * dayMs * 1e6 } });
    const { takenAt } = await loseMessages(scene);
    const tail = { firstSequence: 11, lastTime: takenAt, expiresAt: new Date(Date.now() + dayMs).toISOString() };
    await scene.recordRestore({ compared: [{ backups: [takenAt], missing: 10, isPart: true, tail }] });
    scene.wait(2 * dayMs);
    await scene.backUp();
    await assertOpen(scene, takenAt);
    const serverTime = new Date().toISOString();
    scene.wait(2 * dayMs);
    const streams = [{ ...scene.server.streamInfo("S"), ts: serverTime }];
    // The server's clock decides, not the store's.
    scene.server.onRequest = (subject) => (subject === "STREAM.LIST" ? { total: 1, streams } : undefined);
    await scene.backUp();
    await assertOpen(scene, takenAt);
    scene.server.onRequest = () => undefined;
    await scene.backUp();
    assert.equal(scene.entry().beforeLosses, undefined);
    assert.ok(!(await scene.pins()).includes(takenAt));
  });
});

describe("pins", () => {
  it("RT-18: are spent 30 days after they were added, whatever is pinned later", () => {
    const left = (pins: EarlierStream[], hours: number, losses: number[] = []): number =>
      withoutSpentPins(pins, losses.map(hour), hour(30 * 24 + hours)).length;
    const pins = [pinAt(5), pinAt(3), pinAt(1)];
    assert.deepEqual([left(pins, 1), left(pins, 2), left(pins, 5), left(pins, 6)], [3, 2, 1, 0]);
    for (const pin of [pinAt(5, hour(9)), { ...pinAt(5), pinnedAt: hour(9) }])
      assert.deepEqual([left([pin], 9), left([pin], 10)], [1, 0]);
    // An open loss keeps its pin and the later ones.
    assert.deepEqual([left(pins, 99, [6]), left(pins, 99, [3])], [1, 2]);
    const areSpent = (entry = sketchEntry()): boolean =>
      hasSpentPins({ entry, record: sketchRecord({ before: [pinAt(5)] }) }, hour(31 * 24));
    assert.deepEqual([areSpent(), areSpent(sketchEntry({ beforeLosses: [hour(5)] }))], [true, false]);
  });

  it("of an expired loss stay while an open loss shares them", () => {
    const remaining = withoutExpiredHistory(
      [pinAt(5), pinAt(3), pinAt(1)],
      [6, 5, 3].map(hour),
      new Set([6, 3].map(hour)),
    );
    assert.deepEqual(remaining, [pinAt(5), pinAt(1)]);
  });
});

describe("the last backup", () => {
  const changes: Record<string, readonly [string, (scene: BackupScene) => void]> = {
    "was rolled back by one message": [
      "went-back",
      ({ server }) => {
        server.stream("S").messages.pop();
        server.stream("S").lastSequence--;
      },
    ],
    "was rolled back and has grown to the same counts": [
      "went-back",
      ({ server }) => {
        server.stream("S").messages.pop();
        server.stream("S").lastSequence--;
        server.publish("S", 1);
      },
    ],
    "was recreated with the same counts": ["created-anew", ({ server }) => server.create("S")],
    "was recreated and has dropped all old sequences": [
      "created-anew",
      ({ server }) => {
        server.create("S");
        server.purge("S");
        server.publish("S", 1);
      },
    ],
  };
  for (const [name, [code, change]] of Object.entries(changes)) {
    it(`is pinned if the stream ${name}`, async () => {
      using scene = await BackupScene.start();
      const { takenAt } = scene.entry();
      change(scene);
      assert.deepEqual(await scene.backUp(), [`APP/S ${code}`]);
      await assertOpen(scene, takenAt);
    });
  }

  it("is pinned if an old message differs on the server", async () => {
    using scene = await BackupScene.start();
    scene.server.create("LONG");
    scene.server.publish("LONG", 200);
    await scene.backUp();
    const { takenAt } = scene.entry("LONG");
    scene.server.stream("LONG").messages[1]!.data = btoa("PAYLOAD");
    assert.deepEqual(await scene.backUp({ compareWithinMs: 0 }), ["APP/LONG differed"]);
    assert.deepEqual(scene.entry("LONG").beforeLosses, [takenAt]);
  });

  it("is reused only up to its first damaged pack", async () => {
    using scene = await BackupScene.start();
    const { record } = scene.entry();
    const { pack } = (await scene.record()).segments[0]!;
    assert.equal((await readIntact(scene.repository, record, new Set([record.pack])))?.isWhole, false);
    const intact = await readIntact(scene.repository, record, new Set([pack]));
    assert.deepEqual([intact?.isWhole, intact?.record.through, intact?.record.segments], [false, 0, []]);
    await writeReport(scene.repository, "verification", { damages: [{ object: `packs/${pack}` }] });
    await scene.backUp();
    assert.ok(!scene.entry().packs.includes(pack));
    assert.equal(scene.entry().messages, 10);
  });

  it("keeps a sparse segment if a message is deleted during compaction", async () => {
    using scene = await BackupScene.start();
    const payload = "x".repeat(20_000);
    for (const count of [10, 2]) {
      scene.server.publish("S", count, payload);
      await scene.backUp();
    }
    scene.server.purge("S", 18);
    // Each reading asks for the stream's state when it ends. Compaction is the second reading.
    let previous = "";
    scene.server.onRequest = (subject) => {
      const hasReadingEnded = previous === "STREAM.MSG.GET.S" && subject !== previous;
      if (hasReadingEnded) scene.server.purge("S", 1);
      previous = subject;
    };
    await scene.backUp({ expectPurges: ["S"] });
    const { live, segments } = await scene.record();
    assert.equal(live.first, 19);
    assert.equal(segments[0]?.first, 1);
  });

  it("stays the latest if the client has reconnected to another site", async () => {
    using scene = await BackupScene.start();
    scene.duringBackup(() => scene.server.restart());
    await assert.rejects(scene.backUp({ confirmSite: () => Promise.reject(new Error("other site")) }), /other site/);
    assert.equal((await scene.repository.snapshots()).length, 1);
  });
});

describe("an audited purge", () => {
  const queue = { S: { retention: "workqueue" } } as const;
  /** Its worker has received the jobs, so that the counters prove nothing. */
  function purgeDelivered({ server }: BackupScene): void {
    server.stream("S").delivered = server.stream("S").lastSequence;
    server.purge("S");
  }
  function purge(scene: BackupScene, fields = {}): Promise<void> {
    purgeDelivered(scene);
    return scene.recordEvent("purge", { messages: 10, ...fields });
  }

  it("pins the backup before it, even if a backup ran before the event was stored, and is reported once", async () => {
    using scene = await BackupScene.start(queue);
    const { takenAt, packs } = scene.entry();
    const at = new Date().toISOString();
    purgeDelivered(scene);
    assert.deepEqual(await scene.backUp(), []);
    await purge(scene, { at });
    assert.deepEqual(await scene.backUp({ isSafety: true }), []);
    assert.deepEqual(await scene.backUp(), lost);
    scene.server.publish("S", 1);
    assert.deepEqual(await scene.backUp(), []);
    await assertOpen(scene, takenAt);
    assert.ok(packs.every((pack) => scene.entry().packs.includes(pack)));
  });

  const cases: Record<string, readonly [readonly string[], (scene: BackupScene) => unknown]> = {
    "is found if its event is stored during the run": [lost, (scene) => scene.duringBackup(() => purge(scene))],
    "is ignored in another account": [[], (scene) => purge(scene, { account: "OTHER" })],
    "is ignored if it claims more messages than are gone": [[], (scene) => purge(scene, { messages: 11 })],
    "is found behind an implausible event": [
      lost,
      async (scene) => {
        await purge(scene, { messages: 11 });
        await purge(scene);
      },
    ],
    "is ignored after the operator has restored the queue": [
      [],
      async (scene) => {
        await purge(scene);
        await scene.recordRestore();
      },
    ],
    "is found after a restore": [
      lost,
      async (scene) => {
        await scene.recordRestore();
        await purge(scene);
      },
    ],
    "is found again after an undo": [
      lost,
      async (scene) => {
        const { takenAt } = scene.entry();
        const saved = structuredClone(scene.server.stream("S"));
        await purge(scene);
        await scene.backUp();
        scene.server.streams.set("S", saved);
        await scene.recordRestore({ action: "merge", backups: [takenAt] });
        await purge(scene);
      },
    ],
    "adds no second loss to a recreated queue": [
      ["APP/S created-anew"],
      async (scene) => {
        await purge(scene);
        scene.server.create("S", queue.S);
      },
    ],
  };
  for (const [name, [findings, prepare]] of Object.entries(cases)) {
    it(name, async () => {
      using scene = await BackupScene.start(queue);
      await prepare(scene);
      assert.deepEqual(await scene.backUp(), findings);
      assert.equal(scene.lastBackup.losses.length > 0, findings.length > 0);
    });
  }

  it("is found after an earlier loss of an ordinary stream, even if no backup has the purged messages", async () => {
    using scene = await BackupScene.start();
    await loseMessages(scene);
    scene.server.publish("S", 10);
    await purge(scene);
    assert.deepEqual(await scene.backUp(), lost);
    assert.equal(scene.entry().beforeLosses?.length, 2);
  });

  it("is left to the next run if it happened after the queue was read", async () => {
    using scene = await BackupScene.start(queue);
    scene.duringBackup(() => purge(scene, { at: new Date(Date.now() + 30_000).toISOString() }));
    assert.deepEqual(await scene.backUp(), []);
    assert.equal(scene.entry().auditedUntil, undefined);
  });

  it("pins the last backup if the one before the purge was pruned", async () => {
    using scene = await BackupScene.start(queue);
    const { pack } = (await scene.record()).segments[0]!;
    const at = new Date().toISOString();
    purgeDelivered(scene);
    await scene.backUp();
    const { takenAt } = scene.entry();
    await scene.store.delete(`packs/${pack}`);
    await purge(scene, { at });
    assert.deepEqual(await scene.backUp(), lost);
    await assertOpen(scene, takenAt);
  });

  it("adds its client to the loss that the queue's counters have shown", async () => {
    using scene = await BackupScene.start(queue);
    const { takenAt } = scene.entry();
    scene.wait();
    const at = new Date().toISOString();
    scene.server.purge("S");
    assert.deepEqual(await scene.backUp(), lost);
    await scene.recordEvent("purge", { messages: 10, at, receivedAt: at });
    assert.deepEqual(await scene.backUp(), []);
    await assertOpen(scene, takenAt);
    assert.equal(scene.entry().losses?.[0]?.audit?.at, at);
  });

  it("is ignored if purges are expected", async () => {
    using scene = await BackupScene.start(queue);
    await purge(scene);
    assert.deepEqual(await scene.backUp({ expectPurges: ["S"] }), []);
  });

  it("adds no second loss to an ordinary stream", async () => {
    using scene = await BackupScene.start();
    await purge(scene);
    assert.deepEqual(await scene.backUp(), lost);

    scene.server.publish("S", 10);
    await scene.backUp();
    const at = new Date().toISOString();
    await loseMessages(scene);
    await purge(scene, { at });
    assert.deepEqual(await scene.backUp(), [], "also if the event is stored late");
  });
});

describe("a repack", () => {
  const options = { repack: true, expectPurges: ["S"] };
  /** The pack that the three streams share then holds a deleted message. */
  async function startWithDeletion(): Promise<BackupScene> {
    const scene = await BackupScene.start({ S: {}, T: {}, U: {} });
    scene.server.purge("S", 1);
    return scene;
  }

  it("moves live streams, and leaves pinned and vanished backups in their packs", async () => {
    using scene = await startWithDeletion();
    const { record, packs } = scene.entry("T");
    scene.server.streams.delete("T");
    await scene.backUp(options);
    assert.partialDeepStrictEqual(scene.entry("T"), { record, packs });
    assert.notDeepEqual(scene.entry("U").packs, packs);
    assert.partialDeepStrictEqual((await scene.record("U")).segments, [{ messages: 10 }]);

    const beforeLoss = scene.entry("U");
    scene.server.purge("U", 5);
    scene.server.purge("S", 1);
    await scene.backUp({ expectPurges: ["S"] });
    scene.server.purge("S", 1);
    await scene.backUp(options);
    assert.equal(scene.lastBackup.repack.packs, 1);
    assert.partialDeepStrictEqual(scene.entry("U"), { beforeLosses: [beforeLoss.takenAt], packs: beforeLoss.packs });
  });

  it("keeps the entry of a stream that it cannot read, and reports it", async () => {
    using scene = await startWithDeletion();
    const { record, packs } = scene.entry("T");
    await scene.corruptPack((await scene.record("T")).segments[0]!.pack);
    await scene.backUp(options);
    assert.partialDeepStrictEqual(scene.entry("T"), { record, packs });
    assert.ok(scene.lastBackup.repack.left.some(({ stream }) => stream === "T"));
  });
});

it("a stream that a restore empties during the run keeps its last backup", async () => {
  using scene = await BackupScene.start();
  const { record } = scene.entry();
  scene.duringBackup(() => {
    scene.server.purge("S");
    return scene.recordRestore();
  });
  assert.deepEqual(await scene.backUp(), []);
  assert.deepEqual(scene.entry().record, record);
});

it("a safety backup has even the newest consumers, or fails", async () => {
  using scene = await BackupScene.start();
  const { server } = scene;
  server.create("NEW");
  const info = server.streamInfo("NEW");
  const listed = [server.streamInfo("S"), { ...info, state: { ...info.state, consumer_count: 0 } }];
  await scene.backUp({ isSafety: true, listed });
  assert.equal((await scene.record("NEW")).consumers.length, 1);

  server.onRequest = (subject) => (subject.startsWith("CONSUMER.") ? apiFailure(503, 10008) : undefined);
  assert.deepEqual(await scene.backUp({ isSafety: true, listed }), ["APP/NEW failed", "APP/S failed"]);
});
