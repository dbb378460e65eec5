import assert from "node:assert/strict";
import { it } from "node:test";
import { RelightError } from "../../../errors.ts";
import type { RaisedAlarm } from "../../../maintenance/overview/alarm.ts";
import { noFacts } from "../../../maintenance/overview/facts.ts";
import type { Targets } from "../../../repository/reports/targets.ts";
import { overviewDocument } from "./overview-document.ts";

it("shows each alarm once, also one about the cluster", () => {
  const at = "2026-12-18T09:00:00.000Z";
  const alarm: RaisedAlarm = {
    id: "cluster n2",
    kind: "cluster",
    account: null,
    stream: null,
    since: at,
    until: null,
    text: "n2 does not answer",
    hint: "Start it again.",
  };
  const targets: Targets = {
    accounts: [],
    streams: null,
    exclude: [],
    exceptions: [],
    loseAtMostMs: 900_000,
    backWithinMs: null,
    verifiedWithinMs: null,
    provenWithinMs: null,
  };
  const newest = { targets: { at, content: targets }, alarms: { at, content: { lasting: [alarm], ended: [] } } };
  const { alarms, state } = overviewDocument({
    facts: { ...noFacts, newest },
    now: new Date(at),
    address: "/backups/nats",
    trouble: undefined,
    histories: { since: "", pointsOf: () => [], bytesOf: () => null },
  });
  const { hint: cure, ...rest } = alarm;
  assert.deepEqual(alarms, [{ ...rest, cure, state: "wrong" }]);
  assert.equal(state, "wrong");
});

it("calls no stream safe while the repository cannot be read", () => {
  const now = new Date();
  const entry = {
    account: "APP",
    stream: "ORDERS",
    record: { pack: "", offset: 0, length: 0 },
    packs: [],
    messages: 1,
    lastSequence: 1,
    takenAt: now.toISOString(),
    vanishedAt: null,
  };
  const { headline, streams } = overviewDocument({
    facts: { ...noFacts, streams: [entry] },
    now,
    address: "/backups/nats",
    trouble: new RelightError("REPOSITORY_NOT_FOUND", "it is gone"),
    histories: { since: "", pointsOf: () => [], bytesOf: () => null },
  });
  assert.doesNotMatch(headline.join(" "), /safe|would be gone/);
  assert.equal(streams[0]?.state, "wrong");
});
