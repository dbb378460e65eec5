import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { RecoveryCluster } from "../../test/support/recovery-cluster.ts";
import { WatchProcess } from "../../test/support/watch-process.ts";
import type { Ledger } from "../cluster/state/ledger.ts";

describe("relight cluster watch", () => {
  it("shows a stream that the cluster has lost as gone, and not one that somebody deleted", async () => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 3 });
    await on.fillReplicated("ORDERS", 3);
    await on.fillReplicated("OLD", 3);
    await on.goodDay();
    const ledger = on.at("ledger.json");
    const known = JSON.parse(readFileSync(ledger, "utf8")) as Ledger;
    // It was last seen before the servers started.
    const lost = { ...known.streams[0], name: "LOST", countersAt: "2020-01-01T00:00:00.000Z" };
    writeFileSync(ledger, JSON.stringify({ ...known, streams: [...known.streams, lost] }));

    await using watch = WatchProcess.start(on, ["--interval", "1s", "--json"], { ledger });
    await watch.line("change", ({ name, light }) => name === "APP/LOST" && light === "red");
    await on.session.api.deleteStream("OLD");
    const deleted = await watch.line("change", ({ name }) => name === "APP/OLD");
    assert.notEqual(deleted.light, "red");
    await watch.remembers("ORDERS");
    assert.equal(watch.lines.filter(({ name }) => name === "APP/LOST").length, 1, "it stays gone");
  });
});
