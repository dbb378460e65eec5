import assert from "node:assert/strict";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { inTemporaryDirectory } from "../../../../test/support/temporary-directory.ts";
import { writeReport } from "../../../repository/reports/reports.ts";
import { Repository } from "../../../repository/repository.ts";
import { DiskStore } from "../../../repository/store/disk/disk-store.ts";
import { ActivityLog } from "./activity-log.ts";

const withRepository = (work: (repository: Repository, log: ActivityLog) => Promise<void>): Promise<void> =>
  inTemporaryDirectory(async (directory) => {
    const repository = await Repository.init(new DiskStore(directory), undefined);
    await work(repository, new ActivityLog(repository));
  });

it("lists failures with their errors, and never shows an unreadable record as successful", () =>
  withRepository(async (repository, log) => {
    const failure = { text: "disk full", hint: "Free some space." };
    await writeReport(repository, "copy-offsite", { place: "/b", copied: 0, damaged: [], failure, durationMs: 7 });
    await writeReport(repository, "verification-0-of-2", { snapshots: 1, packs: 1, read: 1, damages: [{}] });
    await writeReport(repository, "retention-policy", {});
    const damaged = await writeReport(repository, "retention", {});
    const path = join(repository.store.address, damaged.name);
    await rm(path);
    await writeFile(path, "garbage");
    const { rows, failing } = await log.list({}, { drill: failure });
    assert.deepEqual(rows.map(({ kind, result, errors, durationMs }) => [kind, result, errors, durationMs]).sort(), [
      ["copy", "failed", ["disk full"], 7],
      ["retention", "unknown", [], undefined],
      ["verification", "failed", ["1 object damaged"], undefined],
    ]);
    assert.deepEqual(failing, [{ ...failure, kind: "drill" }]);
  }));

it("shows a user's action once, and updates it when it ends", () =>
  withRepository(async (repository, log) => {
    const action = { id: "1", user: "alice", what: "Restore ORDERS", command: "" };
    const list = async (): Promise<unknown> =>
      (await log.list({})).rows.map(({ result, user, errors }) => [result, user, errors]);
    await writeReport(repository, "page-change", { ...action, state: "begun", text: "" });
    assert.deepEqual(await list(), [["unfinished", "alice", []]]);
    await writeReport(repository, "page-change", { ...action, state: "failed", text: "no leader" });
    assert.deepEqual(await list(), [["failed", "alice", ["no leader"]]]);
  }));

it("pages through all runs, newest first", () =>
  withRepository(async (repository, log) => {
    const ids: string[] = [];
    for (let kept = 0; kept < 53; kept++)
      ids.unshift((await writeReport(repository, "retention", { forgotten: 0, kept, freedBytes: 0 })).id);
    const first = await log.list({});
    const second = await log.list({ before: first.next ?? assert.fail("no second page") });
    assert.deepEqual(
      [...first.rows, ...second.rows].map(({ id }) => id),
      ids,
    );
    assert.equal(second.next, null);
    assert.deepEqual((await log.list({ kind: "copy" })).rows, []);
  }));
