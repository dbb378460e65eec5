import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { describe, it, type TestContext } from "node:test";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { RelightError } from "../../errors.ts";
import { findMissingSnapshots, missingSnapshotIds } from "../../repository/reports/missing-snapshots.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { forgetSnapshots } from "../../repository/retention/forget.ts";
import { pruneRepository } from "../../repository/retention/prune.ts";
import { Run } from "../../repository/runs/run.ts";
import { deleteSnapshots } from "../../repository/snapshots/receipts.ts";
import type { Shard } from "../../repository/snapshots/shard.ts";
import { readOnlyStore } from "../../repository/store/guarded-store.ts";
import { type ReportOptions, verifyAndReport } from "../../repository/verify/verify-repository.ts";
import { removeSite } from "../sites/change-site.ts";
import { FactReader } from "./facts.ts";
import { findingAlarms } from "./finding-alarms.ts";
import { knownDamage } from "./present-damage.ts";

const minuteMs = 60_000;

/** A site with three snapshots from one host. Hosts differ by their location, which keys their state. */
async function start(context: TestContext) {
  const scene = await RepositoryScene.start(context);
  const site = await scene.site(1);
  const host = (location = randomUUID()) => {
    const open = (store = scene.store): Repository => {
      const whole = scene.repository.through(store);
      whole.location = location;
      return whole.ofSite(site);
    };
    const backUp = async (shard?: Shard): Promise<string> => {
      scene.advance(minuteMs);
      await using run = await Run.begin(open(), undefined, shard);
      const takenAt = run.started.toISOString();
      const entry = await scene.backup("ORDERS", 0);
      return (await run.commit({ tool: "", server: "", unexpected: [], streams: [{ ...entry, takenAt }] })).id;
    };
    const facts = () => new FactReader(open(readOnlyStore(scene.store))).read(new Date());
    return {
      open,
      backUp,
      facts,
      /** Like the command, it writes nothing to the repository. */
      status: async () => missingSnapshotIds(knownDamage(await facts())),
      verify: async (options?: ReportOptions) => missingSnapshotIds((await verifyAndReport(open(), options)).damages),
    };
  };
  const own = host();
  const ids = [await own.backUp(), await own.backUp(), await own.backUp()] as const;
  /** Returns a function that puts the objects back. */
  const remove = async (...names: string[]) => {
    const contents = await Array.fromAsync(names, (name) => scene.memory.get(name));
    for (const name of names) await scene.memory.delete(name);
    return () => Promise.all(names.map((name, index) => scene.memory.put(name, contents[index] as Uint8Array)));
  };
  const rollBack = () => remove(`snapshots/${ids[2]}`, `receipts/${ids[2]}`);
  return { scene, site, host, own, ids, remove, rollBack };
}

describe("RP-130: a snapshot that is gone without a forget", () => {
  it("is found by any host's verify, and is an alarm until it is put back", async (context) => {
    const { host, ids, remove } = await start(context);
    for (const id of ids) {
      const putBack = await remove(`snapshots/${id}`);
      assert.deepEqual([await host().status(), await host().verify()], [[id], [id]]);
      await putBack();
      assert.deepEqual([await host().status(), await host().verify()], [[], []]);
    }
  });

  it("is found among the snapshots of shards, and by its own shard only", async (context) => {
    const { host, own, remove } = await start(context);
    const shard = { index: 1, count: 2 };
    const id = await own.backUp(shard);
    await remove(`snapshots/${id}`);
    assert.deepEqual(
      [await host().verify({ shard }), await host().verify({ shard: { index: 0, count: 2 } })],
      [[id], []],
    );
  });

  it("raises no alarm once it was put back and then forgotten", async (context) => {
    const { own, ids, remove } = await start(context);
    const putBack = await remove(`snapshots/${ids[0]}`);
    await own.verify();
    await putBack();
    await forgetSnapshots(own.open(), { last: 1 });
    assert.deepEqual(await own.status(), []);
  });

  it("keeps its packs until it is accepted, also if the store keeps its receipt", async (context) => {
    const { scene, host, own, ids, remove } = await start(context);
    await remove(`snapshots/${ids[2]}`);
    const prune = async () => {
      await pruneRepository(own.open(), { graceMs: 0 });
      const { deleted, missingSnapshots } = await pruneRepository(own.open(), { graceMs: 0 });
      return [deleted.packs, missingSnapshots];
    };
    assert.deepEqual(await prune(), [0, [ids[2]]]);
    assert.match(findingAlarms(await own.facts())[0]?.text ?? "", /1 snapshot is missing/);
    scene.fail("delete", "receipts/", "DELETION_REFUSED");
    assert.deepEqual(await host().verify({ accepts: true }), []);
    assert.deepEqual([await own.status(), await own.verify(), await prune()], [[], [], [1, undefined]]);
  });
});

describe("RP-131: a repository that was rolled back", () => {
  it("is noticed by the next backup, which tells all hosts until somebody accepts it", async (context) => {
    const { host, own, ids, rollBack } = await start(context);
    await rollBack();
    assert.deepEqual(await host().verify(), [], "another location, such as a mirror that lags");
    await own.backUp();
    // The status on a new host looks only at the newest receipts.
    const reader = new FactReader(host().open());
    await reader.read(new Date());
    assert.deepEqual(missingSnapshotIds(knownDamage(await reader.read(new Date()))), [ids[2]]);
    assert.deepEqual(await host().verify(), [ids[2]]);
    await host().verify({ accepts: true });
    assert.deepEqual(await own.status(), []);
  });

  it("stays an alarm on a read-only host after another host's backup, until it is undone", async (context) => {
    const { host, ids, rollBack } = await start(context);
    const monitor = host();
    await monitor.status();
    const putBack = await rollBack();
    assert.deepEqual(await monitor.status(), [ids[2]]);
    await host().backUp();
    assert.deepEqual(await monitor.status(), [ids[2]]);
    await putBack();
    assert.deepEqual(await monitor.status(), []);
  });

  it("can be dismissed with read-only access", async (context) => {
    const { scene, own, rollBack } = await start(context);
    await rollBack();
    await assert.rejects(verifyAndReport(own.open(readOnlyStore(scene.store)), { accepts: true }));
    assert.deepEqual(await own.status(), []);
  });

  it("is not an earlier version that was opened on purpose", async (context) => {
    const { scene, own, rollBack } = await start(context);
    await rollBack();
    assert.deepEqual(await own.open({ ...scene.store, asOf: new Date() }).witness.check(), []);
  });
});

describe("RP-132: no snapshot is reported missing", () => {
  it("after another host's retention, or its deletion of the newest one on a full disk", async (context) => {
    const { scene, host, own } = await start(context);
    const other = host();
    await other.backUp();
    await forgetSnapshots(other.open(), { last: 1 });
    assert.deepEqual(await own.status(), []);

    const newest = await own.backUp();
    scene.onRequest = async ({ kind }) => {
      if (kind === "put" && (await scene.names(`snapshots/${newest}`)).length > 0)
        throw new RelightError("FILE_SYSTEM", "full");
    };
    await deleteSnapshots(other.open(), [newest], other.open());
    assert.deepEqual([await own.status(), await own.verify()], [[], []]);
  });

  it("at any request of a backup or a forget, where a kill would leave the same objects", async (context) => {
    const { scene, own } = await start(context);
    const observer = scene.repository.through(scene.memory);
    scene.onRequest = async ({ name }) => assert.deepEqual((await findMissingSnapshots(observer)).missing, [], name);
    await own.backUp();
    await forgetSnapshots(own.open(), { last: 1 });
    assert.equal((await scene.names("receipts/")).length, 1);
  });

  it("if a forget runs at any request of the search", async (context) => {
    for (const requestsBefore of [0, 1, 2]) {
      const { scene, own } = await start(context);
      let requests = 0;
      scene.onRequest = () =>
        requests++ === requestsBefore && forgetSnapshots(scene.repository.through(scene.memory), { last: 1 });
      assert.deepEqual((await findMissingSnapshots(own.open())).missing, []);
    }
  });

  it("if it is forgotten before its run has written the receipt", async (context) => {
    const { scene, host, own } = await start(context);
    scene.onRequest = async ({ kind, name }) => {
      if (kind !== "put" || !name.startsWith("receipts/")) return;
      scene.heal();
      await host().backUp();
      await forgetSnapshots(host().open(), { last: 1 });
    };
    const id = await own.backUp();
    assert.deepEqual([await scene.names(`snapshots/${id}`), await own.verify()], [[], []]);
  });

  it("if the store refuses to write or to delete receipts", async (context) => {
    const { scene, own } = await start(context);
    scene.fail("delete", "receipts/", "DELETION_REFUSED");
    scene.fail("put", "receipts/", "STORE_DENIED");
    await own.backUp();
    await forgetSnapshots(own.open(), { last: 1 });
    assert.deepEqual([(await own.open().snapshots()).length, await own.verify()], [4, []]);
  });

  it("while a site is being removed, and its packs are locked", async (context) => {
    const { scene, own } = await start(context);
    const whole = scene.repository;
    scene.repository = whole.ofSite(await scene.site(2));
    await scene.snapshot(0);
    scene.repository = whole;
    scene.fail("delete", "packs/", "DELETION_REFUSED");
    await removeSite({}, whole, { name: "site1", dryRun: false, agree: async () => {} });
    assert.deepEqual([await own.open().snapshots(), await own.status()], [[], []]);
  });

  it("after the retention of an earlier release's agent, which never deletes the newest one", async (context) => {
    const { own, ids, remove } = await start(context);
    await remove(`snapshots/${ids[0]}`, `snapshots/${ids[2]}`);
    const missing = async () => (await findMissingSnapshots(own.open())).missing;
    await writeReport(own.open(), "retention", { forgotten: 1, deletesReceipts: true });
    await writeReport(own.open(), "retention", { forgotten: 0 });
    assert.deepEqual(await missing(), [ids[0], ids[2]]);
    await writeReport(own.open(), "retention", { forgotten: 1 });
    assert.deepEqual(await missing(), [ids[2]]);
  });

  it("after a backup by an earlier release, even once that backup is forgotten", async (context) => {
    const { scene, own, ids, remove } = await start(context);
    await remove(`snapshots/${ids[0]}`);
    const withoutReceipt = `snapshots/${await scene.snapshot(-1)}`;
    scene.advance(60 * minuteMs);
    assert.deepEqual((await findMissingSnapshots(own.open())).missing, [ids[0]]);
    const stored = (await own.open().readNote(withoutReceipt)) as object;
    await remove(withoutReceipt);
    await own.open().writeNote(withoutReceipt, { ...stored, receipts: undefined });
    assert.deepEqual(await own.status(), []);
    await own.backUp();
    await forgetSnapshots(own.open(), { last: 1 });
    assert.deepEqual([await scene.names(withoutReceipt), await own.status()], [[], []]);
  });
});

it("a backup adds one request for its receipt, and none for the check", async (context) => {
  const { scene, own } = await start(context);
  const requests: string[] = [];
  scene.onRequest = ({ kind, name }) => /^receipts\/|^snapshots\/2/.test(name) && kind !== "get" && requests.push(kind);
  await own.backUp();
  assert.deepEqual(requests, ["put", "put"]);
});
