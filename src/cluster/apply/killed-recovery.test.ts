import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { assertSameStream } from "../../../test/support/compare-streams.ts";
import type { KillPoint } from "../../../test/support/killed-recovery.ts";
import { RecoveryCluster } from "../../../test/support/recovery-cluster.ts";
import { type KilledRun, runKilled, Watcher } from "../../../test/support/run-killed.ts";
import { isLong } from "../../../test/support/tested-versions.ts";
import type { RecoveryOutcome } from "./recovery-request.ts";

describe("a recovery that is killed (SIGKILL) at any moment", () => {
  for (const version of isLong ? ["2.15", "2.10.26"] : ["2.15"]) {
    it(`CA-01, ${version}: continues in the next run and loses nothing, after the loss of a node with R3 and R1 replicas`, async () => {
      await using on = await RecoveryCluster.start({ version, size: 4 });
      const [victim = ""] = await on.fillReplicated("ORDERS", 3);
      await on.fillOneOn(victim, "ONE");
      await on.goodDay();
      const before = await on.contents("ORDERS", "ONE");
      await on.cluster.wipe(victim);
      await on.reconnect();
      await using watcher = new Watcher(on);
      const recover = async (killAt: KillPoint): Promise<KilledRun> =>
        runKilled({
          url: on.cluster.servers.flatMap(({ running, url }) => (running ? [url] : [])).join(","),
          gone: [victim],
          ledger: on.at("ledger.json"),
          backups: on.at("all"),
          earlier: await watcher.old(),
          killAt,
        });

      const moments: readonly KillPoint[] = [
        { event: "step-begun", step: `peer-remove:${victim}` },
        { request: "SERVER.REMOVE", when: "before" },
        { request: "SERVER.REMOVE", when: "after" },
        { event: "step-begun", step: "delete-stub:APP/ONE" },
        { request: "STREAM.DELETE", when: "before" },
        { request: "STREAM.DELETE", when: "after" },
        { event: "step-begun", step: "restore:APP/ONE" },
        { event: "progress", step: "restore:APP/ONE", text: "bytes sent" },
        { event: "progress", step: "restore:APP/ONE", text: "no leader" },
      ];
      const killed: boolean[] = [];
      for (const moment of moments) {
        const { signal, stderr, stdout } = await recover(moment);
        // If an earlier run already did the step at which this one was to be killed, this one ends normally.
        assert.ok(signal === "SIGKILL" || stdout.startsWith("{"), `${JSON.stringify(moment)}: ${stderr}`);
        killed.push(signal === "SIGKILL");
      }
      assert.ok(killed.filter(Boolean).length >= 7, JSON.stringify(killed));

      const last = await recover(null);
      assert.equal(last.signal, null, last.stderr);
      const outcome = JSON.parse(last.stdout) as RecoveryOutcome;
      assert.ok(["whole", "recovered"].includes(outcome.status), last.stdout);
      assert.deepEqual(outcome.plan?.steps, []);
      const after = await on.contents("ORDERS", "ONE");
      for (const [index, stream] of before.entries()) {
        assertSameStream(stream, after[index] ?? assert.fail(), {
          rolledBackToAckFloor: version === "2.15" && stream.name === "ONE",
        });
      }
      // The log has the start of every run on a line of its own, whenever the run was killed.
      const lines = readFileSync(outcome.audit, "utf8").trim().split("\n");
      const events = lines.map((line) => (JSON.parse(line) as { readonly event: string }).event);
      assert.equal(events.filter((event) => event === "begun").length, moments.length + 1);
    });
  }
});
