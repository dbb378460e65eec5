import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchServer } from "../../test/support/sketch-cluster.ts";
import { stepAlarms } from "../../test/support/sketch-overview.ts";
import {
  backup,
  remembered,
  replicated,
  type Situation,
  sketchRequest,
  three,
  unanswered,
} from "../../test/support/sketch-situation.ts";
import { advise } from "../cluster/advice/advise.ts";
import { clusterStatus } from "../cluster/diagnose/cluster-status.ts";
import { knownOr } from "../cluster/state/known.ts";
import type { ObservedJetStream } from "../cluster/state/observed-server.ts";
import { commandsIn } from "../hints/read-hint.ts";
import type { Alarm } from "../maintenance/overview/alarm.ts";
import { ClusterAlarms } from "./cluster-alarms.ts";
import { type ClusterSight, clusterSight } from "./cluster-faults.ts";

function sightOf(situation: Situation): ClusterSight {
  const request = sketchRequest({ memory, backups: [backup("ONE", 480), backup("TWO")], ...situation });
  return clusterSight(clusterStatus(request.clusterState, request.ledger), advise(request), request.ledger);
}

const memory = [remembered("ONE", ["n3"]), remembered("TWO", ["n3"]), remembered("ORDERS", three)];
const orders = replicated("ORDERS", ["+n1", "+n2", "+n3"], "n1");
const onN3 = (name: string, lastSeq: number) => replicated(name, ["+n3"], "n3", { lastSeq });
const withoutN3 = [unanswered("ONE"), unanswered("TWO"), replicated("ORDERS", ["+n1", "+n2", "-n3"], "n1")];
const down = sightOf({ servers: ["n1", "n2", "!n3"], streams: withoutN3 });
const well = sightOf({ servers: three, streams: [onN3("ONE", 500), onN3("TWO", 500), orders] });
const emptied = sightOf({ servers: three, streams: [onN3("ONE", 3), onN3("TWO", 0), orders] });
const idsOf = (alarms: readonly Alarm[]): readonly string[] => alarms.map(({ id }) => id);

describe("an alarm about the cluster", () => {
  it("begins after a minute, survives a change of agents, and ends only when the cause is seen to be gone", () => {
    const first = new ClusterAlarms();
    first.see(down, 0);
    assert.deepEqual(first.open([], 59_000), []);
    const raised = first.open([], 60_000);
    assert.deepEqual(idsOf(raised), ["cluster server n3"]);

    const second = new ClusterAlarms();
    assert.deepEqual(second.open(raised, 0), raised);
    second.see(down, 0);
    assert.deepEqual(second.open(raised, 1), raised);
    second.loseSight("no connection", 2);
    assert.deepEqual(second.open(raised, 3), raised);
    second.see({ ...well, unknown: [{ subject: "server", name: "n3" }] }, 4);
    assert.deepEqual(second.open(raised, 5), raised);
    second.see(well, 6);
    assert.deepEqual(second.open(raised, 7), []);
  });

  it("is one for two lost servers, with all their streams", () => {
    const alarms = new ClusterAlarms();
    const streams = [unanswered("ONE"), unanswered("TWO"), replicated("ORDERS", ["+n1", "-n2", "-n3"], null)];
    alarms.see(sightOf({ servers: ["n1", "!n2", "!n3"], streams }), 0);
    const [alarm, ...others] = alarms.open([], 60_000);
    assert.deepEqual([alarm?.id, others], ["cluster meta meta", []]);
    assert.deepEqual(alarm?.streams?.toSorted(), ["APP/ONE", "APP/ORDERS", "APP/TWO"]);

    // The servers are back, and the streams still elect their leaders.
    const electing = [onN3("ONE", 500), onN3("TWO", 500), replicated("ORDERS", ["+n1", "+n2", "+n3"], null)];
    const raised = alarms.open([], 60_000);
    alarms.see(sightOf({ servers: three, streams: electing }), 80_000);
    assert.deepEqual(idsOf(alarms.open(raised, 80_000)), ["cluster meta meta"]);
    assert.doesNotMatch(alarms.open(raised, 80_000)[0]?.text ?? "", /unreachable/);
    alarms.see(emptied, 100_000);
    assert.deepEqual(idsOf(alarms.open(raised, 100_000)), ["cluster disk n3"]);
  });

  it("follows the state of its server, and is not raised again for that", () => {
    const alarms = new ClusterAlarms();
    alarms.see(down, 0);
    const { lasting } = stepAlarms([], alarms.open([], 60_000), "2026-01-01T12:00:00Z");
    assert.match(lasting[0]?.text ?? "", /n3 is unreachable/);
    const full = {
      n3: { jetstream: { ...knownOr(sketchServer("n3").jetstream, null), enabled: false } as ObservedJetStream },
    };
    alarms.see(sightOf({ servers: three, streams: withoutN3, server: full }), 80_000);
    const changes = stepAlarms(lasting, alarms.open(lasting, 80_000), "2026-01-01T12:01:00Z");
    assert.deepEqual([changes.began, changes.ended], [[], []]);
    assert.match(changes.lasting[0]?.text ?? "", /^JetStream is disabled on n3/);
    assert.match(changes.lasting[0]?.hint ?? "", /^Free up or repair/);
  });

  it("begins at once for a server with an empty disk, has one command, and lasts while its streams are restored", () => {
    const alarms = new ClusterAlarms(["-r", "my backups"]);
    alarms.see(emptied, 0);
    const raised = alarms.open([], 0);
    assert.deepEqual(
      raised.flatMap(({ hint }) => commandsIn(hint)),
      ["relight cluster apply --if-exists merge -r 'my backups'"],
    );
    const restoring = { servers: three, streams: [unanswered("ONE"), onN3("TWO", 500), orders] };
    alarms.see(sightOf(restoring), 1_000);
    assert.deepEqual(idsOf(alarms.open(raised, 100_000)), idsOf(raised));
    alarms.see(well, 101_000);
    assert.deepEqual(alarms.open(raised, 101_000), []);
  });

  it("no longer suggests the recovery once the loss is handled, while a stream is still unhealthy", () => {
    const alarms = new ClusterAlarms(["-r", "backups"]);
    alarms.see(emptied, 0);
    const { lasting } = stepAlarms([], alarms.open([], 0), "2026-01-01T12:00:00Z");
    alarms.see({ ...well, unsettled: ["APP/ONE"] }, 1_000);
    const changes = stepAlarms(lasting, alarms.open(lasting, 1_000), "2026-01-01T12:01:00Z");
    assert.deepEqual([changes.began, changes.ended], [[], []]);
    assert.deepEqual(
      changes.lasting.flatMap(({ hint }) => commandsIn(hint)),
      ["relight cluster plan -r backups"],
    );
  });

  it("does not begin anew for a loss whose restore is under way", () => {
    const alarms = new ClusterAlarms();
    alarms.see(down, 0);
    const raised = alarms.open([], 60_000);
    const owed = {
      since: "2026-01-01T11:59:00Z",
      because: "n3 was removed",
      backup: "b",
      created: null,
      takenAt: "2026-01-01T11:00:00Z",
      lastSeq: 480,
      messages: 480,
    };
    const streams = [onN3("ONE", 0), onN3("TWO", 500), orders];
    alarms.see(sightOf({ servers: three, streams, memory: [remembered("ONE", ["n3"], { owed })] }), 80_000);
    assert.deepEqual(idsOf(alarms.open(raised, 80_000)), ["cluster server n3"]);
    assert.deepEqual(idsOf(alarms.open(raised, 140_000)), ["cluster disk n3"]);
  });

  const wentBack: Alarm = {
    id: "went-back APP/ONE 2026-01-01T12:00:00Z",
    code: "went-back",
    kind: "history",
    account: "APP",
    stream: "ONE",
    text: "",
    hint: "",
    until: null,
  };

  it("stands for the alarm of a backup that sees the same loss, unless that one was raised first", () => {
    const alarms = new ClusterAlarms();
    alarms.see(emptied, 0);
    const both = [wentBack, { ...wentBack, id: "other", stream: "ORDERS" }, ...alarms.open([], 0)];
    assert.deepEqual(idsOf(stepAlarms([], both, "").began), ["other", "cluster disk n3"]);
    assert.equal(stepAlarms([{ ...wentBack, since: "" }], both, "").lasting.length, 3);
  });

  it("makes that alarm wait for the next probe, and for no more than a minute", () => {
    const alarms = new ClusterAlarms();
    alarms.see(well, 0);
    assert.equal(alarms.mayExplainSoon(wentBack, 1_000), true);
    assert.equal(
      alarms.mayExplainSoon({ ...wentBack, id: "messages-lost APP/ONE", code: "messages-lost" }, 1_000),
      false,
    );
    alarms.see({ ...well, unsettled: ["APP/ONE"] }, 20_000);
    assert.deepEqual(
      [21_000, 61_000].map((now) => alarms.mayExplainSoon(wentBack, now)),
      [true, false],
    );
    alarms.see(well, 40_000);
    assert.equal(alarms.mayExplainSoon(wentBack, 41_000), false);
  });

  it("makes the alarm of a late backup wait while the stream's server is down", () => {
    const alarms = new ClusterAlarms();
    const late = (stream: string): boolean =>
      alarms.mayExplainSoon({ ...wentBack, kind: "stream-not-backed-up", stream }, 1_000);
    alarms.see(down, 0);
    assert.deepEqual(["ONE", "ORDERS"].map(late), [true, false]);
  });
});
