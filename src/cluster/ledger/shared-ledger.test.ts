import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { Repository } from "../../repository/repository.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { emptyLedger, type Ledger, withEntry } from "../state/ledger.ts";
import { changeLedgerFile, readLedgerFile } from "./ledger-file.ts";
import { shareLedger, takeOverLedger } from "./open-ledger.ts";

const ledgerOf = (updatedAt: string, ...streams: readonly string[]): Ledger => {
  const servers = [
    { name: "n1", peer: "P", cluster: "east", tags: [], lastSeen: updatedAt, missedAt: null, removedAt: null },
  ];
  const known: Ledger = { ...emptyLedger, updatedAt, servers };
  return streams.reduce<Ledger>(
    (ledger, name) => withEntry(ledger, { account: "APP", name, created: null }, updatedAt),
    known,
  );
};
const earlier = "2026-12-18T10:00:00Z";
const later = "2026-12-18T11:00:00Z";

describe("the ledger in a repository", () => {
  it("replaces an older one on another host, but none of another cluster, and none with pending restores", () =>
    inTemporaryDirectory(async (directory) => {
      const repository = await Repository.init(new DiskStore(join(directory, "repository")), undefined);
      const after = async (known: Ledger | undefined, cluster = "east"): Promise<readonly string[] | undefined> => {
        const path = join(directory, `${Math.random()}.json`);
        if (known) await changeLedgerFile(path, () => known);
        await takeOverLedger(repository, cluster, path);
        return (await readLedgerFile(path))?.streams.map(({ name }) => name);
      };
      assert.equal(await after(undefined), undefined);
      await shareLedger(repository, ledgerOf(earlier, "OLD"));
      await shareLedger(repository, ledgerOf(later, "NEW"));
      assert.equal((await repository.store.list("reports/")).length, 1);
      assert.deepEqual(await after(undefined), ["NEW"]);
      assert.deepEqual(await after(ledgerOf(earlier, "OLD")), ["NEW"]);
      assert.deepEqual(await after(ledgerOf("2026-12-18T12:00:00Z", "OWN")), ["OWN"]);
      assert.equal(await after(undefined, "west"), undefined);
      const { streams, ...rest } = ledgerOf(earlier, "PENDING");
      const withPending = { ...rest, streams: streams.map((stream) => ({ ...stream, restoringAt: earlier })) };
      assert.deepEqual(await after(withPending), ["PENDING"]);
    }));
});
