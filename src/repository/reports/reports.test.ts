import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { newKeyPair } from "../packs/keys.ts";
import { Repository } from "../repository.ts";
import { forgetSnapshots } from "../retention/forget.ts";
import { pruneRepository } from "../retention/prune.ts";
import { DiskStore } from "../store/disk/disk-store.ts";
import { listReports, readReport, writeReport } from "./reports.ts";

describe("reports in a repository", () => {
  it("can be written and read with a write-only key, and outlast forget and prune", async () => {
    await inTemporaryDirectory(async (directory) => {
      const owner = await newKeyPair();
      const host = await newKeyPair();
      const store = new DiskStore(directory);
      const repository = await Repository.init(store, { recipients: [owner.recipient] });
      await repository.keyRing.add({ recipients: [host.recipient] }, { messages: false });
      const writeOnly = await Repository.open(store, { identities: [host.identity as string] });
      await writeReport(writeOnly, "alarm", { text: "ORDERS vanished" });
      await writeReport(repository, "drill-restore", { ok: true });
      await forgetSnapshots(repository, { last: 1 });
      await pruneRepository(repository, { graceMs: 0 });
      assert.deepEqual((await listReports(writeOnly)).map(({ kind }) => kind).sort(), ["alarm", "drill-restore"]);
      const [alarm = assert.fail("no alarm")] = await listReports(repository, "alarm");
      assert.deepEqual(await readReport(repository, alarm), { text: "ORDERS vanished" });
      assert.ok(Math.abs(alarm.time.getTime() - Date.now()) < 60_000);
      await assert.rejects(writeReport(repository, "No/Kind", {}), RangeError);
    });
  });
});
