import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { remembered, replicated, sketchRequest, three } from "../../test/support/sketch-situation.ts";
import { clusterStatus } from "../cluster/diagnose/cluster-status.ts";
import { acceptStream, type Ledger } from "../cluster/state/ledger.ts";
import { commandsIn } from "../hints/read-hint.ts";
import { noFacts } from "../maintenance/overview/facts.ts";
import { ClusterAlarms } from "./cluster-alarms.ts";
import { settledLosses, thingsWithDisks } from "./emptied-servers.ts";

const dead = { subject: "server", name: "n2", light: "red", reason: "it does not answer" } as const;

describe("an alarm about the cluster", () => {
  it("begins after a minute, survives a change of agents, and ends only when the cause is seen to be gone", () => {
    const first = new ClusterAlarms();
    first.see([dead], 0);
    assert.deepEqual(first.open([], 59_000), []);
    const raised = first.open([], 60_000);
    assert.equal(raised[0]?.text, "server n2: it does not answer");

    const second = new ClusterAlarms();
    assert.deepEqual(second.open(raised, 0), raised);
    second.see([dead], 0);
    assert.deepEqual(second.open(raised, 1), raised);
    second.loseSight("no connection", 2);
    assert.deepEqual(second.open(raised, 3), raised);
    second.see([{ ...dead, light: "unknown" }], 4);
    assert.deepEqual(second.open(raised, 5), raised);
    second.see([{ ...dead, light: "green" }], 6);
    assert.deepEqual(second.open(raised, 7), []);
  });

  it("ends for an emptied stream without a backup when this host's ledger has accepted the loss", () => {
    const streams = [replicated("ONE", ["+n1"], "n1", { lastSeq: 0 })];
    const { clusterState, ledger } = sketchRequest({ servers: three, streams, memory: [remembered("ONE", ["n1"])] });
    const disks = (inFile: Ledger | undefined): number =>
      thingsWithDisks(clusterStatus(clusterState, ledger), settledLosses(noFacts, clusterState, inFile)).filter(
        ({ subject }) => subject === "disk",
      ).length;
    assert.deepEqual([undefined, ledger, acceptStream(ledger, "APP/ONE")].map(disks), [1, 1, 0]);
  });

  it("begins at once for a server with an empty disk, and has the command that recovers it", () => {
    const alarms = new ClusterAlarms(["-r", "my backups"]);
    alarms.see([dead, { ...dead, subject: "disk" }], 0);
    assert.deepEqual(
      alarms.open([], 0).flatMap(({ hint }) => commandsIn(hint)),
      ["relight cluster apply --if-exists merge --yes -r 'my backups'"],
    );
  });
});
