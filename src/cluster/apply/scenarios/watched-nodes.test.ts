/** `relight cluster watch --auto` with nodes that only look dead, and nodes that really die. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { assertSameStream } from "../../../../test/support/compare-streams.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { RecoveryCluster } from "../../../../test/support/recovery-cluster.ts";
import { runRelight } from "../../../../test/support/relight-process.ts";
import { pauseServer, resumeServer } from "../../../../test/support/server-signals.ts";
import { testedVersions, widens } from "../../../../test/support/tested-versions.ts";
import { WatchProcess } from "../../../../test/support/watch-process.ts";

const quick = ["--interval", "1s", "--auto", "--json"];

for (const version of testedVersions(["2.15"], "2.10")) {
  describe(`an automatic watch on a cluster of ${version}`, { concurrency: 2 }, () => {
    it("WA-07: does not replace a suspended node, neither after 20 s nor when the cluster reports it as offline", async () => {
      await using on = await RecoveryCluster.start({ version, size: 4 });
      const [still = ""] = await on.fillReplicated("ORDERS", 3);
      await on.fillOneOn(still, "ONE");
      await on.goodDay();
      const before = await on.contents("ORDERS", "ONE");
      const ledger = on.at("watch.json");
      const others = on.cluster.servers.filter(({ name }) => name !== still).map(({ url }) => url);
      await using watch = WatchProcess.start(on, [...quick, "--gone-after", "2s", "--backups", on.at("all")], {
        ledger,
        url: others.join(","),
      });
      await watch.remembers("ONE");
      await pauseServer(on.cluster.node(still));
      await sleep(20_000);
      const acts = (): readonly string[] =>
        watch.lines.filter(({ type }) => type === "acting" || type === "step").map(({ type }) => type);
      assert.deepEqual(acts(), []);
      // By now, everything speaks for a replacement, except that the node is not dead.
      const proposal = await watch.line("proposal", ({ plan }) => plan?.outlook === "act");
      const reasons = proposal.unasked?.reasons ?? [];
      assert.ok(
        reasons.some(({ code, text }) => code === "runs" && /accepts connections but does not respond/.test(text)),
        JSON.stringify(reasons),
      );
      await sleep(5_000);
      assert.deepEqual(acts(), []);
      resumeServer(on.cluster.node(still));
      await on.cluster.ready();
      await watch.line("change", ({ name, light }) => name === `APP/ONE` && light === "green");
      assert.equal((await watch.stop()).code, 0);
      assert.deepEqual(acts(), []);
      assert.ok(!existsSync(on.at("watch.audit.jsonl")), "nothing was begun");
      await on.reconnect();
      // Consumers may still be electing their leaders.
      const after = await eventually(() => on.contents("ORDERS", "ONE"));
      for (const [index, stream] of before.entries()) assertSameStream(stream, after[index] ?? assert.fail());
    });

    it("WA-07: replaces a killed node when the cluster reports it as offline, and survives an outage of all servers", async () => {
      await using on = await RecoveryCluster.start({ version, size: 4 });
      const [victim = ""] = await on.fillReplicated("ORDERS", 3);
      await on.fillOneOn(victim, "ONE");
      await on.goodDay();
      const before = await on.contents("ORDERS", "ONE");
      await using watch = WatchProcess.start(on, [...quick, "--gone-after", "15s", "--backups", on.at("all")], {
        ledger: on.at("watch.json"),
        url: on.cluster.node(victim).url,
      });
      await watch.remembers("ONE");
      await Promise.all(on.cluster.servers.map((server) => server.terminate("SIGTERM")));
      await watch.line("lost");
      await Promise.all(on.cluster.servers.map((server) => server.launch()));
      await on.cluster.ready();
      await watch.line("back");
      await watch.remembers("ONE");
      await on.cluster.node(victim).kill();
      const { recovery } = await watch.line("acted", undefined);
      assert.equal(recovery?.status, "recovered", JSON.stringify(recovery?.left));
      assert.equal((await watch.stop()).code, 0);
      await on.reconnect();
      const after = await on.contents("ORDERS", "ONE");
      for (const [index, stream] of before.entries()) {
        // A snapshot of a 2.15 cluster has no pending acknowledgements, so those messages are delivered again.
        const rolledBackToAckFloor = stream.name === "ONE" && version === "2.15";
        assertSameStream(stream, after[index] ?? assert.fail(), { rolledBackToAckFloor });
      }
    });
  });
}

it(
  "an automatic watch restores a lost stream from a backup that reached the repository after its start",
  widens,
  async () => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 4 });
    const repository = ["-r", on.at("repository"), "--password-file", on.at("password")];
    const relight = async (...words: readonly string[]): Promise<void> => {
      const { code, stderr } = await runRelight(on.directory, [...words, ...repository]);
      assert.equal(code, 0, stderr);
    };
    const { url } = on.cluster.node("n1");
    await writeFile(on.at("password"), "secret");
    await relight("init");
    await on.fillOneOn("n4", "ONE");
    const [before = assert.fail()] = await on.contents("ONE");
    await using watch = WatchProcess.start(on, [...quick, "--gone-after", "15s", ...repository], {
      ledger: on.at("watch.json"),
      url,
    });
    await watch.remembers("ONE");
    await relight("backup", "--server", url);
    await on.cluster.node("n4").kill();
    const { recovery } = await watch.line("acted", undefined);
    assert.equal(recovery?.status, "recovered", JSON.stringify(recovery?.left));
    assert.equal((await watch.stop()).code, 0);
    await on.reconnect();
    assertSameStream(before, (await on.contents("ONE"))[0] ?? assert.fail(), { rolledBackToAckFloor: true });
  },
);
