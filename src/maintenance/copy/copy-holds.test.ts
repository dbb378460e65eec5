import assert from "node:assert/strict";
import { it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { signedReport } from "../../drill/restore/sign-report.ts";
import { markDifference, readDifferences } from "../../repository/reports/differences.ts";
import { signatureOf } from "../../repository/reports/report-signature.ts";
import { listReports, restoreDrill, writeReport } from "../../repository/reports/reports.ts";
import { Repository } from "../../repository/repository.ts";
import { holdSnapshot, placeSafetyHold, readHolds, releaseSnapshot } from "../../repository/retention/holds.ts";
import { dayMs } from "../../time/duration.ts";
import { holdsOnlyInCopy } from "./copy-holds.ts";
import { copySnapshots } from "./copy-snapshots.ts";

const emptyRepository = (): Promise<Repository> => Repository.init(new MemoryStore(), undefined);

it("a copy takes held snapshots with their holds, and keeps a hold until it is released there or expires", async (context) => {
  const scene = await RepositoryScene.start(context);
  const source = scene.repository;
  const target = await emptyRepository();
  const [manual = "", safety = "", promoted = "", _skipped, newest] = await Array.fromAsync(
    [9, 8, 7, 6, 5],
    async (age) => scene.snapshot(age, [await scene.backup("ORDERS", age)]),
  );
  await holdSnapshot(source, manual);
  for (const id of [safety, promoted]) await placeSafetyHold(source, id, [{ account: "APP", stream: "ORDERS" }]);
  const copy = () => copySnapshots(source, target, { tool: "test", policy: { last: 1 } });
  await copy();
  assert.deepEqual(
    (await target.snapshots()).map(({ id }) => id),
    [manual, safety, promoted, newest],
  );
  assert.deepEqual(await readHolds(target), await readHolds(source));

  await holdSnapshot(source, promoted);
  await releaseSnapshot(source, manual);
  await copy();
  scene.advance(31 * dayMs);
  assert.deepEqual(await readHolds(target), [{ snapshot: manual }, { snapshot: promoted }]);
  assert.deepEqual(await holdsOnlyInCopy(source, target), [manual]);
  await releaseSnapshot(target, manual);
  await copy();
  assert.deepEqual(await readHolds(target), [{ snapshot: promoted }]);
});

it("a copied drill report keeps its name and its signature, and is copied once", async (context) => {
  const scene = await RepositoryScene.start(context);
  const source = scene.repository;
  const report = { passed: true, streams: [] };
  await scene.at(401 * 24, () => writeReport(source, restoreDrill, report));
  const { id } = await writeReport(source, restoreDrill, report);
  const signature = signatureOf(source, { id, report });
  const [first, second] = [await emptyRepository(), await emptyRepository()];
  await copySnapshots(source, first, { tool: "test" });
  await copySnapshots(first, second, { tool: "test" });
  assert.deepEqual(
    (await listReports(second, restoreDrill)).map((name) => name.id),
    [id],
  );
  assert.equal((await signedReport(second, signature)).id, id);
  await assert.rejects(signedReport(second, `${signature.slice(0, -1)}x`), { code: "SIGNATURE_WRONG" });
  scene.fail("get", "reports/", "STORE_FAILED");
  await copySnapshots(source, first, { tool: "test" });
});

it("a copy knows which of its backups the server has contradicted", async (context) => {
  const scene = await RepositoryScene.start(context);
  const entry = await scene.backup("ORDERS", 1);
  const id = await scene.snapshot(1, [entry]);
  const { account, stream, takenAt } = entry;
  const difference = { account, stream, first: 1, from: takenAt, until: takenAt, text: "another payload" };
  await markDifference(scene.repository, difference);
  const target = await emptyRepository();
  await copySnapshots(scene.repository, target, { tool: "test", snapshots: [id] });
  assert.deepEqual((await readDifferences(target))(entry), [difference]);
});
