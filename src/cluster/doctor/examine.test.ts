import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type DoctorCase, itFinds } from "../../../test/support/doctor-cases.ts";
import {
  sketchClusterState,
  sketchPeer,
  sketchProbe,
  sketchServer,
  sketchStream,
} from "../../../test/support/sketch-cluster.ts";
import {
  backup,
  consumer,
  empty,
  good,
  healthy,
  memoryOnly,
  now,
  remembered,
  replica,
  three,
  verified,
  whole,
  withStream,
} from "../../../test/support/sketch-health.ts";
import { emptyLedger } from "../state/ledger.ts";
import { mergeLedger } from "../state/merge-ledger.ts";
import { checks, examine } from "./examine.ts";

const emptied = sketchProbe(three, [
  sketchStream("S", { peers: ["+n1"], leader: "n1" }, { state: empty, replicas: [replica("n1", 0)] }),
]);

const cases: readonly DoctorCase[] = [
  {
    title: "an R1 stream",
    later: sketchProbe(three, [sketchStream("ONE", { peers: ["+n1"], leader: "n1" })]),
    id: "D1",
    severity: "info",
    evidence: /^APP > ONE$/,
  },
  {
    title: "an R1 stream in memory",
    later: sketchProbe(three, [memoryOnly]),
    id: "D1",
    severity: "info",
    evidence: /^APP > TMP$/,
  },
  {
    title: "an R2 stream",
    later: sketchProbe(three, [sketchStream("TWO", { peers: ["+n1", "+n2"], leader: "n1" })]),
    id: "D1",
    severity: "info",
    evidence: /^APP > TWO: R2$/,
  },
  {
    title: "what a killed restore left",
    later: sketchProbe(three, [good, sketchStream("S_relight_d9CFA4WvEZKRWLzdJcP0Ki", whole)]),
    id: "D19",
    severity: "warning",
    evidence: /^APP > S_relight_d9CFA4WvEZKRWLzdJcP0Ki: temporary stream for S$/,
  },
  {
    title: "all replicas in one zone",
    later: {
      ...sketchProbe([...three, "n4"], [good]),
      servers: [...three, "n4"].map((name) => sketchServer(name, { tags: [name === "n4" ? "az:b" : "az:a"] })),
    },
    id: "D4",
    severity: "warning",
    evidence: /^APP > S: all 3 replicas are in az:a$/,
  },
  {
    title: "no slack left",
    later: sketchProbe(["n1", "n2", "!n3"], [{ ...good, replicas: [replica("n1", 10), replica("n2", 10)] }]),
    id: "D5",
    severity: "critical",
    evidence: /^meta group: 2 of 3 members online, quorum 2$/,
  },
  {
    title: "streams without slack",
    later: sketchProbe(
      [...three, "n4", "!n5"],
      [{ ...good, name: "EDGE", peers: [sketchPeer("+n1"), sketchPeer("+n2"), sketchPeer("-n5")] }],
    ),
    id: "D5",
    severity: "critical",
    evidence: /^streams at minimum quorum: APP > EDGE$/,
  },
  {
    title: "a stream short of a replica",
    later: withStream({ peers: [sketchPeer("+n1"), sketchPeer("+n2")] }),
    id: "D7",
    severity: "warning",
    evidence: /^APP > S: only 2 of 3 replicas assigned$/,
  },
  {
    title: "a change that is stuck",
    later: withStream({ desired: { peers: ["n4"], type: "blocked", description: "no suitable peer" } }),
    id: "D7",
    severity: "warning",
    evidence: /^APP > S: no suitable peer$/,
  },
  {
    title: "a stream without a leader",
    later: withStream({ leader: null, claimants: [] }),
    id: "D8",
    severity: "critical",
    evidence: /^APP > S: 3 of 3 replicas online, but no leader is elected$/,
  },
  {
    title: "a consumer without a leader",
    later: withStream({
      consumers: [{ ...consumer, leader: null }],
    }),
    id: "D8",
    severity: "critical",
    evidence: /^APP > S > billing$/,
  },
  {
    title: "a stream that two servers say they lead",
    later: withStream({ claimants: ["n1", "n2"] }),
    id: "D8",
    severity: "critical",
    evidence: /^APP > S: n1 and n2$/,
  },
  {
    title: "a leader with an empty store",
    later: withStream({ replicas: [replica("n1", 0), replica("n2", 500), replica("n3", 0)] }),
    id: "D9",
    severity: "critical",
    evidence: /^APP > S: n2 has 500 messages \(sequences 1 to 500\); leader n1 has 0/,
  },
  {
    title: "a replica that lost messages",
    later: withStream({ replicas: [replica("n1", 10), replica("n2", 10, 10, 3), replica("n3", 10)] }),
    id: "D9",
    severity: "critical",
    evidence: /^APP > S on n2: 3 messages$/,
  },
  {
    title: "replicas that hold different messages",
    later: withStream({ replicas: [replica("n1", 10), replica("n2", 10, 9), replica("n3", 10)] }),
    id: "D9",
    severity: "warning",
    evidence: /^APP > S: n2 has 9 messages \(sequences 1 to 10\); leader n1 has 10/,
  },
  {
    title: "replicas that hold as many messages, of another size",
    later: withStream({ replicas: [replica("n1", 10), replica("n2", 10, 10, 0, 999), replica("n3", 10)] }),
    id: "D9",
    severity: "warning",
    evidence: /^APP > S: n2 has .*, 999 bytes\); leader n1 has .*, 1000 bytes\)$/,
  },
  {
    title: "a stream that no other server can take a replica of",
    later: healthy,
    id: "D5",
    severity: "info",
    evidence: /^n1: APP > S \(requires a server in cluster C\)$/,
  },
  {
    title: "a stream in no backup",
    later: healthy,
    background: { backups: [] },
    id: "D2",
    severity: "warning",
    evidence: /^APP > S$/,
  },
  {
    title: "an old backup",
    later: healthy,
    background: { backups: [{ ...backup(7), takenAt: "2025-12-30T00:00:00Z" }] },
    id: "D2",
    severity: "warning",
    evidence: /^APP > S: 60 h old, 3 sequence numbers behind/,
  },
  {
    title: "a stream that ends before its backup does",
    later: healthy,
    background: { backups: [backup(500)] },
    id: "D2",
    severity: "critical",
    evidence: /^APP > S: last sequence is 10, but 500 in the backup from .*$/,
  },
  {
    title: "an R1 stream that was created again, empty",
    earlier: emptied,
    later: { ...emptied, takenAt: "2026-01-01T00:00:12Z" },
    background: { ledger: remembered({}) },
    id: "D10",
    severity: "critical",
    evidence: /^APP\/S lost sequences 1 to 10, /,
  },
  {
    title: "a stream that is gone",
    later: sketchProbe(three, []),
    background: { ledger: remembered({}) },
    id: "D10",
    severity: "warning",
    evidence: /^APP\/S no longer exists \(last seen at .*\)$/,
  },
  {
    title: "a consumer that went back",
    later: withStream({ consumers: [{ ...consumer, delivered: 0, ackFloor: 0 }] }),
    background: { ledger: mergeLedger(emptyLedger, sketchClusterState(withStream({ consumers: [consumer] }))) },
    id: "D10",
    severity: "warning",
    evidence: /^the ack floor of consumer APP\/S > billing rolled back from 5 to 0$/,
  },
  {
    title: "a stream whose content nobody could read",
    later: healthy,
    background: { verified: [{ ...verified, verdict: "unproven", reason: "a work queue" }] },
    id: "D11",
    severity: "info",
    evidence: /^APP > S: a work queue$/,
  },
  {
    title: "a replica that cannot be read",
    later: healthy,
    background: {
      verified: [{ ...verified, verdict: "damaged", reason: "n2: 4 messages cannot be read; whole on n1, n3" }],
    },
    id: "D11",
    severity: "critical",
    evidence: /^APP > S: n2: 4 messages cannot be read/,
  },
  {
    title: "a mirror with another message than its origin",
    later: healthy,
    background: { mirrors: [{ account: "APP", stream: "M", text: "its message 3 is not that of its origin S" }] },
    id: "D21",
    severity: "critical",
    evidence: /^APP > M: its message 3/,
  },
];

describe("examine", () => {
  itFinds(cases);

  it("finds nothing to fix in a healthy cluster", () => {
    const everything = { now, ledger: remembered({}), backups: [backup(10)], verified: [], monitoring: [] };
    const { findings, passed, skipped } = examine(sketchClusterState(healthy), everything);
    assert.deepEqual(
      findings.map(({ id, severity }) => [id, severity]),
      [
        ["D3", "info"],
        // Three servers, three replicas: nobody takes the place of a fourth.
        ["D5", "info"],
      ],
    );
    assert.equal(passed.length, checks.length - 2);
    assert.deepEqual(skipped, []);
  });
});
