import assert from "node:assert/strict";
import { cp } from "node:fs/promises";
import { it } from "node:test";
import { releasedSample } from "../../test/support/released-samples.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { HistoryReader } from "../maintenance/history/read-history.ts";
import { readPeriodReport } from "../maintenance/report/read-report.ts";
import { DayReader, readDays } from "../repository/daily/day-reader.ts";
import { Repository } from "../repository/repository.ts";
import { readHolds } from "../repository/retention/holds.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import { verifyRepository } from "../repository/verify/verify-repository.ts";

it("the audit log, the daily records, the receipts and the key names of release 2.0.0 are read", () =>
  inTemporaryDirectory(async (directory) => {
    await cp(releasedSample("history"), directory, { recursive: true });
    const store = new DiskStore(directory);
    const repository = await Repository.open(store, { password: "second" });
    assert.equal(repository.keyRing.name, "rotated");
    assert.equal((await readHolds(repository)).filter(({ until }) => !until).length, 1);

    const { entries, unreadable } = await new HistoryReader(repository).read({});
    const kinds = ["accident", "undo", "verification", "forget", "export", "key", "key", "key", "key", "hold"];
    assert.deepEqual([entries.map(({ kind }) => kind), unreadable], [kinds, []]);
    assert.deepEqual(entries[1]?.by?.host, "backup1");

    const period = { since: new Date("2027-01-03"), until: new Date("2027-01-10") };
    const { streams, copies } = await readPeriodReport(repository, period);
    const { days, accidents, drills } = streams[0] ?? assert.fail();
    assert.deepEqual([days.missed.length, accidents[0]?.outcome, drills.checks.length], [4, "recovered", 1]);
    assert.deepEqual([copies[0]?.name, copies[0]?.updates], ["offsite", 3]);
    const reader = await DayReader.open(repository, []);
    assert.equal((await readDays(reader, reader.days)).at(-1)?.record.followed[0]?.isClosed, true);

    assert.deepEqual((await verifyRepository(repository, { share: 1 })).damages, []);
    const name = `snapshots/${(await store.list("receipts/")).at(-1)?.name.slice("receipts/".length)}`;
    await store.delete(name);
    assert.deepEqual(
      (await verifyRepository(repository)).damages.map(({ object }) => object),
      [name],
    );
  }));
