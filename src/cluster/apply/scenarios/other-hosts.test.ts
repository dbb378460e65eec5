/** A recovery whose host dies again and again. Each run has a new ledger, and only the repository connects them. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../../test/support/eventually.ts";
import type { KillPoint } from "../../../../test/support/killed-recovery.ts";
import { publishOne } from "../../../../test/support/publish.ts";
import type { StreamContents } from "../../../../test/support/read-stream.ts";
import { RecoveryCluster } from "../../../../test/support/recovery-cluster.ts";
import { runRelight } from "../../../../test/support/relight-process.ts";
import { runKilled, Watcher } from "../../../../test/support/run-killed.ts";
import { testedVersions } from "../../../../test/support/tested-versions.ts";
import { backupToRepository } from "../../../backup/repository/backup-to-repository.ts";
import { Repository } from "../../../repository/repository.ts";
import { DiskStore } from "../../../repository/store/disk/disk-store.ts";
import type { RecoveryOutcome } from "../recovery-request.ts";

const messagesOf = ({ messages }: StreamContents = assert.fail()): readonly string[] =>
  Array.from(
    { length: messages.length },
    (_, index) => `${messages.at(index).subject} ${messages.at(index).payloadHash}`,
  );

describe("a recovery with a repository that is killed (SIGKILL) and continued on another host", () => {
  for (const version of testedVersions(["2.15"], "2.10")) {
    it(`CA-17, CA-18, ${version}: brings back messages, replicas and consumers, after a kill at every step`, async () => {
      await using on = await RecoveryCluster.start({ version, size: 5 });
      const gone = await on.fillReplicated("PAIR", 2);
      await on.fillOneOn(gone[0] ?? "", "ONE");
      const repository = await Repository.init(new DiskStore(on.at("repository")), undefined);
      const backUp = () => backupToRepository(repository, on.session, { tool: "test" });
      await backUp();
      const before = await on.contents("PAIR", "ONE");
      for (const server of gone) await on.cluster.wipe(server);
      await on.reconnect();
      await on.elected();
      await using watcher = new Watcher(on);
      const url = on.cluster.servers.flatMap(({ running, url }) => (running ? [url] : [])).join(",");
      let hosts = 0;
      const recover = async (killAt: KillPoint, host = ++hosts): Promise<RecoveryOutcome | "killed"> => {
        const places = { ledger: on.at(`host-${host}/ledger.json`), repository: on.at("repository") };
        const { signal, stdout, stderr } = await runKilled({
          url,
          gone,
          ...places,
          earlier: await watcher.old(),
          killAt,
        });
        assert.ok(signal === "SIGKILL" || stdout.startsWith("{"), stderr);
        return signal === "SIGKILL" ? "killed" : (JSON.parse(stdout) as RecoveryOutcome);
      };
      const kill = async (killAt: KillPoint): Promise<void> => {
        const outcome = await recover(killAt);
        assert.equal(outcome, "killed", `${JSON.stringify(killAt)}: ${JSON.stringify(outcome)}`);
      };

      await kill({ request: "SERVER.REMOVE", when: "after" });
      await kill({ event: "step-ended", step: "peer-remove:" });
      // The stub takes messages, and a scheduled backup stores it as the newest state of the stream.
      await on.elected("ONE");
      for (let index = 0; index < 20; index++) await publishOne(on.nc, { subject: "one.a", payload: `new ${index}` });
      const meanwhile = messagesOf((await on.contents("ONE"))[0]);
      assert.equal(meanwhile.length, 20);
      await backUp();
      await kill({ request: "STREAM.DELETE.ONE", when: "before" });
      await kill({ request: "STREAM.DELETE.ONE", when: "after" });
      await kill({ event: "progress", step: "restore:APP/ONE", text: "waiting for the server to create" });
      const interrupted = hosts;
      let outcome: RecoveryOutcome | "killed" = "killed";
      while (outcome === "killed" && hosts < 20) outcome = await recover({ event: "step-ended", step: "" });
      assert.ok(outcome !== "killed" && outcome.status === "whole", JSON.stringify(outcome));
      // The last run has restored nothing, and reports what the killed ones have.
      const gaps = outcome.lossReport.inNoBackup.map(({ stream }) => stream);
      assert.deepEqual([...new Set(gaps)], ["ONE", "PAIR"], JSON.stringify(outcome.lossReport));

      const assertWhole = async (): Promise<void> => {
        const [pair, one] = await on.contents("PAIR", "ONE");
        assert.deepEqual(messagesOf(pair), messagesOf(before[0]));
        assert.deepEqual(messagesOf(one), [...messagesOf(before[1]), ...meanwhile]);
        assert.equal((await on.homes("PAIR")).length, 2);
        for (const stream of [pair, one])
          assert.deepEqual(
            stream?.consumers.map(({ name }) => name),
            ["work"],
            `the consumers of ${stream?.name}`,
          );
      };
      await eventually(assertWhole);
      // The ledger of this host still says that a restore was cut off.
      const again = await recover(null, interrupted);
      assert.deepEqual(again === "killed" ? again : [again.status, again.steps], ["whole", []]);
      const flags = ["--server", url, "--system-user", "sys", "--system-password", "sys", "--yes"];
      const words = gone.flatMap((server) => ["--gone", server]);
      const same = await runRelight(on.directory, ["cluster", "apply", "-r", on.at("repository"), ...words, ...flags]);
      assert.equal(same.code, 0, same.stdout + same.stderr);
      await assertWhole();
      assert.deepEqual(await repository.store.list("attachments/"), []);
    });
  }
});
