import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { emptyRepository, failingWith, fakeAccountSession, recordSite } from "../../../test/support/restore-targets.ts";
import { listReports } from "../../repository/reports/reports.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import { type LoggedStream, type LogOptions, RestoreLog } from "./restore-log.ts";

const backups = [hoursAgo(3)];
const saved = [hoursAgo(1)];
const compared = [{ backups: [hoursAgo(5)], missing: 0 }];
const after = { created: hoursAgo(9), messages: 1, lastSequence: 1, lastTime: hoursAgo(4) };
const merged: LoggedStream = { stream: "S", action: "merge", backups, saved, compared, returned: 1, after };

async function record(options: LogOptions, fields: Partial<LoggedStream> = {}): Promise<void> {
  await using log = new RestoreLog(fakeAccountSession(), options);
  log.add({ ...merged, ...fields });
}

describe("the record of a restore, whose backups close losses", () => {
  it("lists the backups of the account itself", async () => {
    const repository = await emptyRepository();
    await record({ recordIn: repository }, { backupsOf: "APP" });
    const [stored] = await readRestores(repository);
    assert.deepEqual([stored?.backups, stored?.compared], [[...backups, ...saved], compared]);
    assert.deepEqual(
      [stored?.account, stored?.site, stored?.fromAccount, stored?.fromSite],
      ["APP", ["prod"], undefined, undefined],
    );
  });

  it("omits the backups of another account", async () => {
    const repository = await emptyRepository();
    await record({ repository }, { backupsOf: "APP2" });
    const [stored] = await readRestores(repository);
    assert.deepEqual([stored?.account, stored?.backups, stored?.fromAccount], ["APP", saved, "APP2"]);
  });

  it("goes to the target site, and keeps the backups of another site apart", async () => {
    const whole = await emptyRepository();
    const repository = whole.ofSite(await recordSite(whole, 1, "prod"), await recordSite(whole, 2, "spare"));
    for (const options of [{ repository }, { repository: repository.target, fromSite: "prod" }]) {
      await record(options);
      assert.equal(new RestoreLog(fakeAccountSession(), options).ownRepository, undefined);
    }
    const expected = [saved, undefined, { id: "prod", backups, compared }];
    const records = await readRestores(repository.target);
    assert.deepEqual(
      records.map((stored) => [stored.backups, stored.compared, stored.fromSite]),
      [expected, expected],
    );
    assert.deepEqual(await readRestores(repository), []);
  });

  it("is written while one notice makes backups wait", async (t) => {
    for (const announced of [["S"], []]) {
      const repository = await emptyRepository();
      const kinds = async () => (await listReports(repository)).map(({ kind }) => kind);
      const beforeWrites: string[][] = [];
      const writeNote = repository.writeNote.bind(repository);
      t.mock.method(repository, "writeNote", async (name: string, content: object) => {
        beforeWrites.push(await kinds());
        await writeNote(name, content);
      });
      {
        await using log = new RestoreLog(fakeAccountSession(), { repository });
        await log.announce(announced);
        log.add(merged);
      }
      assert.deepEqual(beforeWrites, [[], ["restore-under-way"]]);
      assert.deepEqual(await kinds(), ["restore"]);
    }
  });

  it("counts as settled only if a repository has it", async (t) => {
    const repository = await emptyRepository();
    const warnings: string[] = [];
    await using log = new RestoreLog(fakeAccountSession(), { repository, onUnrecorded: (text) => warnings.push(text) });
    log.add(merged);
    assert.equal(await log.settled(), true);
    assert.equal((await readRestores(repository)).length, 1);
    t.mock.method(repository, "writeNote", failingWith("STORE_FAILED"));
    log.add(merged);
    assert.deepEqual([await log.settled(), warnings.length], [false, 1]);
    assert.equal(await new RestoreLog(fakeAccountSession(), {}).settled(), false);
  });
});
