import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { failWith, pendingOne } from "../../../test/support/scripted-steps.ts";
import { remembered, rememberingServer, three } from "../../../test/support/sketch-situation.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { WrittenRepository } from "../../../test/support/written-repository.ts";
import type { ErrorCode } from "../../errors.ts";
import { emptyLedger } from "../state/ledger.ts";
import { recoveryPlaces } from "./find-ledger-path.ts";
import { changeLedgerFile } from "./ledger-file.ts";
import { shareLedger } from "./open-ledger.ts";
import { RecoveryReports } from "./recovery-reports.ts";
import { SharedRecovery } from "./shared-recovery.ts";

/** A recovery with a local safety backup. `share` writes a new report, in which its restore is pending or not. */
async function openRecovery({ repository }: WrittenRepository, directory: string, cluster = "C") {
  const ledger = join(directory, `${cluster}.json`);
  const { newBackups } = recoveryPlaces(ledger);
  const saved = join(newBackups, "ONE");
  await mkdir(saved, { recursive: true });
  await writeFile(join(saved, "archive"), "messages");
  const shared = await SharedRecovery.open({ repository, cluster, ledger, newBackups, onWarning: assert.fail });
  let revision = 0;
  return async (isPending: boolean): Promise<void> => {
    const streams = isPending
      ? [remembered("ONE", three, { owed: { ...pendingOne, backup: saved, lastSeq: ++revision } })]
      : [];
    await changeLedgerFile(ledger, (current) => ({ ...rememberingServer("n3", 0, 0, { cluster })(current), streams }));
    await shared.share();
  };
}

const countObjects = ({ store }: WrittenRepository) =>
  Promise.all(["reports/", "attachments/"].map(async (prefix) => (await store.list(prefix)).length));

describe("the cleanup of recovery reports", () => {
  it("keeps the newest report of each cluster, with the attachments that it needs", () =>
    inTemporaryDirectory(async (directory) => {
      const written = await WrittenRepository.init();
      await (await openRecovery(written, directory, "C2"))(true);
      const share = await openRecovery(written, directory);
      await share(true);
      await share(true);
      assert.deepEqual(await countObjects(written), [2, 2]);
      await share(false);
      assert.deepEqual(await countObjects(written), [2, 1]);
    }));

  it("deletes nothing until the new report or ledger is stored", ({ mock }) =>
    inTemporaryDirectory(async (directory) => {
      const written = await WrittenRepository.init();
      const share = await openRecovery(written, directory);
      await share(true);
      await shareLedger(written.repository, emptyLedger);
      mock.method(written.store, "put", failWith("STORE_FAILED"));
      await assert.rejects(share(false), { code: "STORE_FAILED" });
      await assert.rejects(shareLedger(written.repository, emptyLedger), { code: "STORE_FAILED" });
      assert.deepEqual(await countObjects(written), [2, 1]);
    }));

  it("keeps a report whose attachment cannot be deleted", ({ mock }) =>
    inTemporaryDirectory(async (directory) => {
      const written = await WrittenRepository.init();
      const share = await openRecovery(written, directory);
      await share(true);
      mock.method(written.store, "delete", failWith("DELETION_REFUSED"), { times: 1 });
      await share(false);
      assert.deepEqual(await countObjects(written), [2, 1]);
    }));

  it("is fenced by a host that wrote the first report", () =>
    inTemporaryDirectory(async (directory) => {
      const written = await WrittenRepository.init();
      const slowHost = await openRecovery(written, join(directory, "slow"));
      await (await openRecovery(written, directory))(true);
      await assert.rejects(slowHost(true), { code: "LOCKED" });
    }));

  it("does not take an unreadable report for none", () =>
    inTemporaryDirectory(async (directory) => {
      const written = await WrittenRepository.init();
      await (await openRecovery(written, directory))(true);
      const reportsWith = (code: ErrorCode) => new RecoveryReports(written.open({ get: failWith(code) }), "C");
      await assert.rejects(reportsWith("STORE_FAILED").list(), { code: "STORE_FAILED" });
      const reports = reportsWith("REPOSITORY_DAMAGED");
      assert.deepEqual([await reports.list(), reports.damaged.size], [[], 1]);
    }));
});
