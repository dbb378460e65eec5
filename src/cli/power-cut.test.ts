import assert from "node:assert/strict";
import { cpSync, globSync, rmSync } from "node:fs";
import { describe, it } from "node:test";
import { fillStream } from "../../test/support/fill.ts";
import { RecoveryCluster } from "../../test/support/recovery-cluster.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import type { RecoveryOutcome } from "../cluster/apply/recovery-request.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

describe("a power cut whose sequences were used again before any probe", () => {
  it("CP-119: is red until what a backup has is merged, and the rest is accepted (2.15)", async () => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 3 });
    await Repository.init(new DiskStore(on.at("repository")), undefined);
    const repository = ["-r", on.at("repository")];
    const relight = async (code: number, ...args: string[]): Promise<string> => {
      const servers = ["--server", on.cluster.servers.map(({ url }) => url).join(",")];
      const system = args[0] === "cluster" ? ["--system-user", "sys", "--system-password", "sys"] : [];
      const run = await runRelight(on.directory, [...servers, ...args, ...system]);
      assert.equal(run.code, code, run.stdout + run.stderr);
      return run.stdout;
    };
    const publish = (stream: string, messages: number): Promise<unknown> =>
      fillStream(on.nc, stream, { messages, size: 300, kind: "json", subjects: [`${stream.toLowerCase()}.a`] });
    const whileStopped = async (change: (store: string, copy: string) => void): Promise<void> => {
      const { servers } = on.cluster;
      await Promise.all(servers.map((server) => server.terminate("SIGTERM")));
      for (const [index, { storeDirectory }] of servers.entries()) change(storeDirectory, on.at(`synced-${index}`));
      await Promise.all(servers.map((server) => server.launch()));
      await on.reconnect();
      await on.elected("ORDERS", "ONE");
    };
    await on.fillReplicated("ORDERS", 3);
    await on.fillOneOn("n3", "ONE");
    await whileStopped((store, copy) => cpSync(store, copy, { recursive: true }));
    await publish("ORDERS", 60);
    await relight(0, "backup", ...repository);
    await Promise.all([publish("ORDERS", 40), publish("ONE", 100)]);
    await relight(0, "cluster", "status");

    await whileStopped((store, copy) => {
      rmSync(store, { recursive: true });
      cpSync(copy, store, { recursive: true });
    });
    await Promise.all([publish("ORDERS", 110), publish("ONE", 110)]);
    const { streams } = JSON.parse(await relight(3, "cluster", "status", "--once", "--json")) as {
      readonly streams: readonly { readonly reason: string }[];
    };
    for (const { reason } of streams) assert.match(reason, /\/(?:ONE|ORDERS) lost sequences 401 to 500, /);
    await relight(16, "backup", ...repository);

    const mistyped = await relight(2, "cluster", "apply", "--accept", "APP/ONE", "APP/TYPO", "--yes");
    assert.doesNotMatch(mistyped, /Accepted/);
    // With a copy of the ledger and no repository, both losses stay open for the recovery below.
    const [ledger = assert.fail("no ledger")] = globSync(on.at(".local/state/relight/clusters/*.json"));
    cpSync(ledger, on.at("copy.json"));
    const acceptBoth = ["--ledger", on.at("copy.json"), "--accept", "APP/ONE", "APP/ORDERS", "--yes"];
    const accepted = await relight(0, "cluster", "apply", ...acceptBoth);
    assert.deepEqual(accepted.match(/(?<=^Accepted data loss: )\S+/gm), ["APP/ONE", "APP/ORDERS"]);

    const words = ["--if-exists", "merge", "--accept", "APP/ONE", "--yes", "--json"];
    const { lossReport } = JSON.parse(await relight(0, "cluster", "apply", ...repository, ...words)) as RecoveryOutcome;
    assert.deepEqual(
      [lossReport.back.map(({ count }) => count), lossReport.inNoBackup.map(({ atLeast }) => atLeast)],
      [[60], [40]],
    );
    assert.equal((await on.session.api.streamInfo("ORDERS")).state.messages, 400 + 60 + 110);
    await relight(0, "cluster", "status");
    await relight(0, "backup", ...repository);
    await relight(0, "status", ...repository);
  });
});
