import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { entryOf, hoursAgo, PlainCatalogue } from "../../../test/support/plain-catalogue.ts";
import { writeReport } from "../reports/reports.ts";
import { writeRelease } from "../snapshots/releases.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { forgetBackups } from "./forget.ts";

/** Each backup has a pack of its own, which is named after its age. */
function withBackups(ages: readonly number[], fields: Readonly<Record<number, Partial<StreamEntry>>> = {}) {
  const catalogue = new PlainCatalogue();
  catalogue.put("packs/record");
  for (const age of ages) {
    catalogue.put(`packs/${age}`);
    catalogue.addSnapshot(age, { streams: [entryOf("ORDERS", age, { packs: [`${age}`], ...fields[age] })] });
  }
  return catalogue;
}

async function keptAges(catalogue: PlainCatalogue): Promise<readonly number[]> {
  await forgetBackups(catalogue, { last: 1 });
  return catalogue.ages();
}

describe("RT-24: while a needed backup is damaged, retention keeps the newest undamaged one", () => {
  it("past missing and corrupt packs and a safety backup, until the next backup", async () => {
    const catalogue = withBackups([10, 9, 8, 7, 6, 5], { 7: { isSafety: true } });
    await writeReport(catalogue, "verification", { damages: [{ object: "packs/8" }] });
    catalogue.objects.delete("packs/5");
    await writeReport(catalogue, "damaged-packs", { packs: ["6"] });
    assert.deepEqual(await keptAges(catalogue), [9, 5]);
    catalogue.addSnapshot(4);
    assert.deepEqual(await keptAges(catalogue), [4]);
  });

  it("from before a loss, until that is released", async () => {
    const catalogue = withBackups([9, 8, 7, 6], { 6: { packs: ["6", "7"], beforeLosses: [hoursAgo(7)] } });
    catalogue.objects.delete("packs/7");
    assert.deepEqual(await keptAges(catalogue), [8, 7, 6]);
    await writeRelease(catalogue, { account: "APP", stream: "ORDERS", until: hoursAgo(6) });
    assert.deepEqual(await keptAges(catalogue), [6]);
  });

  it("and nothing more if only older backups are damaged", async () => {
    const catalogue = withBackups([9, 8, 7]);
    catalogue.objects.delete("packs/8");
    assert.deepEqual(await keptAges(catalogue), [7]);
  });
});
