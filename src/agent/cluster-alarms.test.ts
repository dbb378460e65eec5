import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { commandsIn } from "../hints/read-hint.ts";
import { ClusterAlarms } from "./cluster-watch.ts";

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

  it("begins at once for a server with an empty disk, and has the command that recovers it", () => {
    const alarms = new ClusterAlarms(["-r", "my backups"]);
    alarms.see([dead, { ...dead, subject: "disk" }], 0);
    assert.deepEqual(
      alarms.open([], 0).flatMap(({ hint }) => commandsIn(hint)),
      ["relight cluster apply --if-exists merge --yes -r 'my backups'"],
    );
  });
});
