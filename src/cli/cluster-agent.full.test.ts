import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { RecoveryCluster } from "../../test/support/recovery-cluster.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { readLedgerFile } from "../cluster/ledger/ledger-file.ts";
import { takeOverLedger } from "../cluster/ledger/open-ledger.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

const common = ["repository: repository", "listen: 0", "drill: {every: never}"];

describe("an agent whose cluster is in trouble", () => {
  it("waits while a stream has no leader, but not for too long, and says so", async () => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 3 });
    await on.fillReplicated("ORDERS", 3);
    await on.fillOneOn("n3", "ONE");
    const repository = await Repository.init(new DiskStore(on.at("repository")), undefined);
    const servers = on.cluster.servers.slice(0, 2).map(({ url }) => url);
    writeFileSync(on.at("sys.json"), JSON.stringify({ url: servers.join(","), user: "sys", password: "sys" }));
    const settings = [`server: ${servers.join(",")}`, "system_context: sys.json", "rpo: 60s", ...common];
    await using agent = new AgentProcess(on.directory, on.at("relight.yaml"), settings);
    await agent.says("backup", /\(2 changed,/);
    const checked = await runRelight(on.directory, ["agent", "--agent-config", on.at("relight.yaml"), "--check"]);
    assert.match(checked.stdout, /^ok +system account: .*3 servers/m);
    // A recovery on any host needs to know that after the death of n3.
    const ledger = on.at("ledger.json");
    await eventually(async () => {
      await takeOverLedger(repository, on.cluster.name, ledger);
      const { streams = [] } = (await readLedgerFile(ledger)) ?? {};
      assert.deepEqual(streams.find(({ name }) => name === "ONE")?.servers, ["n3"]);
    });
    const seen = agent.lines.length;
    await on.cluster.node("n3").terminate("SIGTERM");
    await agent.says("paused", /delayed because the cluster is unhealthy: .*ONE has no leader/);
    assert.ok(!agent.lines.slice(seen).some(({ type }) => type === "backup-failed"), "it did not wait");
    await agent.says("backup-failed", /\/ONE: /);
    await agent.says("alarm", /n3 is unreachable/);
    await on.cluster.node("n3").launch();
    await agent.says("paused", /the cluster is healthy again/);
    await agent.says("alarm-ended", /n3 is unreachable/);
  });
});
