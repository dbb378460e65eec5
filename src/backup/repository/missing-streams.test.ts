import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BackupScene } from "../../../test/support/backup-scene.ts";
import { apiFailure, ReadableServer } from "../../../test/support/readable-server.ts";
import { listReports } from "../../repository/reports/reports.ts";
import { announceRestore } from "../../repository/restores/restores-under-way.ts";
import { readReleases } from "../../repository/snapshots/releases.ts";
import { areSpareCopies } from "./deleted-copies.ts";

const expected = { expectDeletions: ["S"] };
type Step = (scene: BackupScene) => unknown;

async function assertLost(scene: BackupScene, stream = "S"): Promise<void> {
  assert.ok(scene.entry(stream).vanishedAt);
  assert.ok(scene.lastBackup.losses.some((loss) => loss.stream === stream));
  assert.deepEqual(await scene.releasedStreams(), []);
}

describe("an expected deletion", () => {
  it("releases only the named stream of the named account, up to its last backup", async () => {
    using scene = await BackupScene.start({ S: {}, S2: {} });
    const other = new ReadableServer("OTHER");
    other.create("S");
    scene.sessions.push(other.session);
    await scene.backUp();
    const { takenAt } = scene.entry();
    for (const server of [scene.server, other]) server.streams.clear();
    assert.deepEqual(await scene.backUp({ expectDeletions: ["APP/S"] }), ["APP/S2 vanished", "OTHER/S vanished"]);
    assert.equal(scene.entry(), undefined);
    assert.deepEqual(await scene.releasedStreams(), ["APP/S"]);
    assert.partialDeepStrictEqual(await readReleases(scene.repository), [{ until: takenAt, isExpectedDeletion: true }]);
  });

  const safetyBackup: Step = (scene) => scene.backUp({ isSafety: true, listed: [scene.server.streamInfo("S")] });
  const doubts: Record<string, readonly [RegExp, Step]> = {
    "a restart": [/has restarted/, ({ server }) => server.restart()],
    "a restart during the run": [/disk loss/, (scene) => scene.duringBackup(() => scene.server.restart())],
    "a restart that a backup of other streams has seen": [
      /has restarted/,
      async (scene) => {
        scene.server.restart();
        await scene.backUp({ exclude: ["S"] });
      },
    ],
    "a restart, once the snapshot of its last backup is forgotten": [
      /disk loss/,
      async (scene) => {
        const [original] = await scene.store.list("snapshots/");
        scene.server.restart();
        await scene.backUp({ exclude: ["S"] });
        await scene.store.delete(original!.name);
      },
    ],
    "a restart, although another account's server is unchanged": [
      /has restarted/,
      (scene) => {
        scene.sessions.unshift(new ReadableServer("OTHER").session);
        scene.server.restart();
      },
    ],
    "a restart with only unrelated events": [
      /has restarted/,
      async (scene) => {
        scene.server.restart();
        await scene.recordEvent("purge");
        await scene.recordEvent("delete", { account: "OTHER" });
        await scene.recordEvent("delete", { stream: "S2" });
      },
    ],
    "a restart with an event that a restore has undone": [
      /has restarted/,
      async (scene) => {
        await scene.recordEvent("delete");
        await scene.recordRestore();
        scene.server.restart();
      },
    ],
    "an open loss, even with an event": [
      /unresolved/,
      async (scene) => {
        scene.server.purge("S");
        await scene.backUp();
        await scene.recordEvent("delete");
      },
    ],
    "a partial restore": [
      /unresolved/,
      (scene) => scene.recordRestore({ compared: [{ backups: [scene.entry().takenAt], missing: 1 }] }),
    ],
    "damage to the last record": [/cannot be read/, (scene) => scene.corruptPack(scene.entry().record.pack)],
    "an unfinished replacement": [/not finished/, safetyBackup],
  };
  for (const [name, [reason, prepare]] of Object.entries(doubts)) {
    it(`is a loss after ${name}`, async () => {
      using scene = await BackupScene.start();
      await prepare(scene);
      scene.server.streams.delete("S");
      assert.deepEqual(await scene.backUp(expected), ["APP/S vanished"]);
      assert.match(scene.lastBackup.snapshot.unexpected[0]!.text, reason);
      await assertLost(scene);
    });
  }

  const proofs: Record<string, Step> = {
    "a restart, if an event is stored during the run": (scene) => {
      scene.server.restart();
      scene.duringBackup(() => scene.recordEvent("delete"));
    },
    "a restart before the last backup": async (scene) => {
      scene.server.restart();
      await scene.backUp();
    },
    "a finished replacement": async (scene) => {
      await safetyBackup(scene);
      await scene.recordRestore();
    },
    "a loss that was restored": async (scene) => {
      const saved = scene.server.stream("S");
      scene.server.streams.delete("S");
      await scene.backUp();
      scene.server.streams.set("S", saved);
      await scene.recordRestore({ backups: [scene.entry().takenAt] });
    },
  };
  for (const [name, prepare] of Object.entries(proofs)) {
    it(`is released after ${name}`, async () => {
      using scene = await BackupScene.start();
      await prepare(scene);
      scene.server.streams.delete("S");
      assert.deepEqual(await scene.backUp({ ...expected, streams: ["S"] }), []);
      assert.deepEqual(await scene.releasedStreams(), ["APP/S"]);
    });
  }

  it("closes a reported loss only with a deletion event from before the report", async () => {
    using scene = await BackupScene.start();
    const at = new Date().toISOString();
    scene.server.streams.delete("S");
    await scene.backUp();
    const { vanishedAt } = scene.entry();
    await scene.recordEvent("delete");
    await scene.backUp(expected);
    await assertLost(scene);
    await scene.recordEvent("purge", { at });
    await scene.backUp(expected);
    await assertLost(scene);
    assert.equal(scene.entry().vanishedAt, vanishedAt);
    await scene.recordEvent("delete", { at });
    await scene.backUp(expected);
    assert.deepEqual(await scene.releasedStreams(), ["APP/S"]);
  });

  it("covers a recreated stream, but neither a purge nor a recreation after a restart", async () => {
    using scene = await BackupScene.start({ S: {}, PURGED: {} });
    scene.server.create("S");
    scene.server.purge("PURGED");
    assert.deepEqual(await scene.backUp({ expectDeletions: ["S", "PURGED"] }), ["APP/PURGED messages-lost"]);
    assert.deepEqual([await scene.pins(), await scene.releasedStreams()], [[], ["APP/S"]]);
    const { takenAt } = scene.entry();
    scene.server.restart();
    scene.server.create("S");
    assert.deepEqual(await scene.backUp(expected), ["APP/S created-anew"]);
    assert.deepEqual([await scene.pins(), scene.entry().beforeLosses], [[takenAt], [takenAt]]);
  });
});

describe("an expected deletion in a cluster", () => {
  const cases: Record<string, readonly [isReleased: boolean, Step]> = {
    "a newer stream has survived a restart": [true, ({ server }) => server.restart()],
    "an older stream is on the same process": [true, ({ server }) => server.streams.delete("NEW")],
    "an earlier backup saw the process": [
      true,
      async (scene) => {
        scene.server.restart();
        await scene.backUp();
        scene.server.info.server_id = "first";
        scene.server.streams.delete("NEW");
      },
    ],
    "only a later backup saw the process": [
      false,
      async (scene) => {
        scene.server.restart();
        await scene.backUp({ exclude: ["S"] });
        scene.server.streams.delete("NEW");
      },
    ],
    "no Raft group was recorded": [
      false,
      async (scene) => {
        for (const stream of scene.server.streams.values()) stream.raftGroup = "";
        await scene.backUp();
        scene.server.restart();
      },
    ],
    "another account uses the survivors' names": [
      true,
      (scene) => {
        const other = new ReadableServer("OTHER");
        for (const name of ["OLD", "NEW"]) other.create(name);
        scene.sessions.push(other.session);
        return scene.backUp();
      },
    ],
    "no stream has survived": [false, ({ server }) => server.streams.clear()],
    "the other streams were recreated": [
      false,
      ({ server }) => {
        server.create("OLD");
        server.create("NEW");
      },
    ],
    "the Raft groups have changed": [
      false,
      ({ server }) => {
        server.restart();
        for (const stream of server.streams.values()) stream.raftGroup = "other";
      },
    ],
    "the newer stream was rolled back": [
      false,
      ({ server }) => {
        server.restart();
        server.stream("NEW").messages.pop();
        server.stream("NEW").lastSequence--;
      },
    ],
    "the newer stream was restored": [
      false,
      async (scene) => {
        scene.server.restart();
        await scene.recordRestore({ stream: "NEW" });
      },
    ],
    "the newer stream has returned from an old disk": [
      false,
      async (scene) => {
        const saved = scene.server.stream("NEW");
        scene.server.streams.delete("NEW");
        await scene.backUp();
        scene.server.restart();
        scene.server.streams.set("NEW", saved);
      },
    ],
  };
  for (const [name, [isReleased, prepare]] of Object.entries(cases)) {
    it(`is ${isReleased ? "released" : "a loss"} if ${name}`, async () => {
      using scene = await BackupScene.start({ OLD: {}, S: {}, NEW: {} }, "east");
      await prepare(scene);
      scene.server.streams.delete("S");
      await scene.backUp(expected);
      if (isReleased) assert.deepEqual(await scene.releasedStreams(), ["APP/S"]);
      else await assertLost(scene);
    });
  }
});

describe("a missing stream keeps its entry unchanged", () => {
  const cases: Record<string, Step> = {
    "if it is excluded": (scene) => scene.backUp({ ...expected, exclude: ["S"] }),
    "in a safety backup of another stream": (scene) =>
      scene.backUp({ ...expected, listed: [scene.server.streamInfo("KEPT")] }),
    "in a backup of another account": (scene) => {
      scene.sessions[0] = new ReadableServer("OTHER").session;
      return scene.backUp(expected);
    },
    "if it is offline": (scene) => {
      const responses: Record<string, object> = {
        "STREAM.LIST": { total: 1, streams: [], missing: ["S"], offline: { S: "unsupported" } },
        "STREAM.NAMES": { total: 1, streams: ["S"] },
        "STREAM.INFO.S": apiFailure(500, 10118),
      };
      scene.server.onRequest = (subject) => responses[subject];
      return scene.backUp(expected);
    },
    "if the account cannot be listed": (scene) => {
      scene.server.onRequest = (subject) =>
        /^STREAM\.(LIST|NAMES)/.test(subject) ? apiFailure(503, 10008) : undefined;
      return scene.backUp(expected);
    },
    "if a restore begins during the run": async (scene) => {
      let notice: AsyncDisposable | undefined;
      scene.duringBackup(async () => {
        notice = await announceRestore(scene.repository, { account: "APP", streams: ["S"], site: ["n1"] });
      });
      await scene.backUp(expected);
      await notice?.[Symbol.asyncDispose]();
    },
    "if a restore finishes during the run": (scene) => {
      scene.duringBackup(async () => {
        scene.server.create("S");
        await scene.recordRestore();
        scene.server.streams.delete("S");
      });
      return scene.backUp(expected);
    },
  };
  for (const [name, backUp] of Object.entries(cases)) {
    it(name, async () => {
      using scene = await BackupScene.start({ S: {}, KEPT: {} });
      const { record, takenAt } = scene.entry();
      scene.server.streams.delete("S");
      await backUp(scene);
      assert.partialDeepStrictEqual(scene.entry(), { record, takenAt, vanishedAt: null });
      assert.deepEqual(await scene.releasedStreams(), []);
    });
  }
});

it("a restore in another site or account does not hide a missing stream", async () => {
  using scene = await BackupScene.start();
  await using _otherSite = await announceRestore(scene.repository, { account: "APP", streams: ["S"], site: ["west"] });
  await using _otherAccount = await announceRestore(scene.repository, { account: "B", streams: ["S"], site: ["n1"] });
  scene.duringBackup(async () => {
    await scene.recordRestore({ site: ["west"] });
    scene.server.streams.delete("S");
  });
  assert.deepEqual(await scene.backUp(), ["APP/S vanished"]);
});

it("a restored stream is not released while the account cannot be listed", async () => {
  using scene = await BackupScene.start({ S: {}, KEPT: {} });
  scene.server.streams.delete("S");
  await scene.backUp();
  scene.server.create("S");
  await scene.recordRestore({ backups: [scene.entry().takenAt] });
  scene.server.onRequest = (subject) =>
    /^STREAM\.(LIST|NAMES|INFO\.S)$/.test(subject) ? apiFailure(503, 10008) : undefined;
  assert.deepEqual(await scene.backUp(expected), ["APP/* incomplete"]);
  assert.deepEqual(await scene.releasedStreams(), []);
});

it("a stream that vanishes again after its restore is reported again", async () => {
  using scene = await BackupScene.start();
  scene.server.streams.delete("S");
  await scene.backUp();
  for (const [site, findings] of [
    ["west", []],
    ["n1", ["APP/S vanished"]],
  ] as const) {
    scene.server.create("S");
    await scene.recordRestore({ site: [site], backups: [scene.entry().takenAt] });
    scene.server.streams.delete("S");
    assert.deepEqual(await scene.backUp(), findings);
    await assertLost(scene);
  }
});

describe("a deleted copy from a restore under another name", () => {
  async function startWithCopy(): Promise<BackupScene> {
    const scene = await BackupScene.start();
    scene.server.create("COPY");
    await scene.recordRestore({ stream: "COPY", action: "create", copyOf: "S" });
    await scene.backUp();
    return scene;
  }

  it("is released, and an earlier loss stays open", async () => {
    using scene = await startWithCopy();
    scene.server.streams.delete("S");
    await scene.backUp();
    scene.server.streams.delete("COPY");
    assert.deepEqual(await scene.backUp(), []);
    assert.deepEqual(await scene.releasedStreams(), ["APP/COPY"]);
    assert.equal((await readReleases(scene.repository))[0]?.isExpectedDeletion, undefined);
    assert.equal(scene.entry("COPY"), undefined);
    assert.ok(scene.entry().vanishedAt);
  });

  it("is not spare if an overlapping run has stored a new message", async () => {
    using scene = await startWithCopy();
    const outdated = scene.entry("COPY");
    scene.server.publish("COPY", 1);
    await scene.backUp();
    assert.equal(await areSpareCopies(scene.repository, [outdated], await listReports(scene.repository)), false);
  });

  it("is a loss if another stream vanishes with it", async () => {
    using scene = await startWithCopy();
    scene.server.streams.clear();
    assert.deepEqual(await scene.backUp(), ["APP/COPY vanished", "APP/S vanished"]);
    await assertLost(scene, "COPY");
  });

  const cases: Record<string, Step> = {
    "a message of its own": (scene) => {
      scene.server.publish("COPY", 1);
      return scene.backUp();
    },
    "a pinned backup": (scene) => {
      scene.server.purge("COPY");
      return scene.backUp();
    },
    "another creation time": (scene) => {
      scene.server.create("COPY");
      return scene.recordRestore({ stream: "COPY", copyOf: "S" });
    },
    "no original in the repository": (scene) => scene.recordRestore({ stream: "COPY", copyOf: "GONE" }),
    "a later restore under its own name": (scene) => scene.recordRestore({ stream: "COPY" }),
    "a damaged record": (scene) => scene.corruptPack(scene.entry("COPY").record.pack),
  };
  for (const [name, prepare] of Object.entries(cases)) {
    it(`is not spare with ${name}`, async () => {
      using scene = await startWithCopy();
      await prepare(scene);
      const { repository } = scene;
      assert.equal(await areSpareCopies(repository, [scene.entry("COPY")], await listReports(repository)), false);
    });
  }
});

describe("a missing memory stream", () => {
  const cases: Record<string, readonly [readonly string[], Step]> = {
    "is no loss after a restart": [["APP/S restarted"], ({ server }) => server.restart()],
    "is a loss without a restart": [["APP/S vanished"], () => {}],
    "is a loss if a file stream is gone too": [
      ["APP/S vanished", "APP/T vanished"],
      ({ server }) => {
        server.restart();
        server.streams.clear();
      },
    ],
    "is a loss if its record is damaged": [
      ["APP/S vanished"],
      (scene) => {
        scene.server.restart();
        return scene.corruptPack(scene.entry().record.pack);
      },
    ],
  };
  for (const [name, [findings, prepare]] of Object.entries(cases)) {
    it(name, async () => {
      using scene = await BackupScene.start({ S: { storage: "memory" }, T: {} });
      await prepare(scene);
      scene.server.streams.delete("S");
      assert.deepEqual(await scene.backUp(), findings);
    });
  }

  it("does not close the earlier loss of another stream", async () => {
    using scene = await BackupScene.start({ S: {}, MEMORY: { storage: "memory" } });
    scene.server.streams.delete("S");
    await scene.backUp();
    scene.server.restart();
    scene.server.streams.clear();
    assert.deepEqual(await scene.backUp(), ["APP/MEMORY restarted"]);
    await assertLost(scene);
  });
});

describe("a recreated stream whose only record cannot be read", () => {
  for (const isRestored of [false, true]) {
    it(isRestored ? "is no loss if a restore has created it" : "is a loss", async () => {
      using scene = await BackupScene.start();
      await scene.corruptPack(scene.entry().record.pack);
      scene.server.create("S");
      if (isRestored) await scene.recordRestore();
      assert.equal((await scene.backUp()).includes("APP/S went-back"), !isRestored);
    });
  }
});
