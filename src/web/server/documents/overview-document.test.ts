import assert from "node:assert/strict";
import { it } from "node:test";
import { ago, backedUp, byStream, now, sketchFacts } from "../../../../test/support/sketch-overview.ts";
import { RelightError } from "../../../errors.ts";
import type { RaisedAlarm } from "../../../maintenance/overview/alarm.ts";
import { noFacts, type RepositoryFacts } from "../../../maintenance/overview/facts.ts";
import type { Targets } from "../../../repository/reports/targets.ts";
import type { StreamEntry } from "../../../repository/snapshots/snapshot.ts";
import type { VerifiedRepository } from "../../../repository/verify/verification-reports.ts";
import { overviewDocument } from "./overview-document.ts";

const entry = {
  account: "APP",
  stream: "ORDERS",
  record: { pack: "", offset: 0, length: 0 },
  packs: [],
  messages: 1,
  lastSequence: 1,
  takenAt: new Date().toISOString(),
  vanishedAt: null,
};
const source = {
  address: "/backups/nats",
  trouble: undefined,
  histories: { since: "", pointsOf: () => [], bytesOf: () => null },
};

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
    ...source,
  });
  const { hint: cure, ...rest } = alarm;
  assert.deepEqual(alarms, [{ ...rest, cure, state: "wrong" }]);
  assert.equal(state, "wrong");
});

it("calls no stream safe while the repository cannot be read", () => {
  const now = new Date();
  const { headline, streams } = overviewDocument({
    facts: { ...noFacts, streams: [entry] },
    now,
    ...source,
    trouble: new RelightError("REPOSITORY_NOT_FOUND", "it is gone"),
  });
  assert.doesNotMatch(headline.join(" "), /protected|at risk/);
  assert.equal(streams[0]?.state, "wrong");
});

it("calls no stream safe whose account the last backup could not read, also within its RPO", () => {
  const stateAfter = (account: string) => {
    const streams = [{ ...entry, takenAt: "2026-12-18T09:00:00.000Z" }];
    const failure = { account, stream: "*", code: "failed" as const, text: "refused", at: "2026-12-18T09:05:00.000Z" };
    const facts = { ...noFacts, streams, unexpected: [failure] };
    return overviewDocument({ ...source, facts, now: new Date("2026-12-18T09:06:00Z") });
  };
  const { state, headline } = stateAfter("APP");
  assert.equal(state, "late");
  assert.match(headline.join(" "), /The last backup was incomplete. Could not reach APP\/ORDERS/);
  assert.equal(stateAfter("OTHER").streams[0]?.state, "safe");
});

it("gives the cause and the remedy of a refused backup, until the stream is backed up", () => {
  const refusal = {
    account: "APP",
    stream: "JOBS",
    code: "failed" as const,
    text: "too large",
    hint: "Connect directly.",
  };
  const statusAfter = (backups: readonly string[]): string => {
    const streams = [backedUp("ORDERS", ago(1)), ...backups.map((takenAt) => backedUp("JOBS", takenAt))];
    const facts = { ...noFacts, streams, unexpected: [{ ...refusal, at: ago(2) }] };
    const { state, headline } = overviewDocument({ ...source, facts, now });
    return `${state}: ${headline.join(" ")}`;
  };
  for (const status of [statusAfter([]), statusAfter([ago(3)])]) {
    assert.match(status, /^late: Cannot back up APP\/JOBS\. Cause: too large\. Connect directly\./);
    assert.doesNotMatch(status, /Could not reach/);
  }
  assert.match(statusAfter([ago(1)]), /^safe: /);
});

it("shows a leaf node as unreachable if a command has failed to reach its context", () => {
  const accounts = ["hub", "edge"].map((domain) => ({ label: `context ${domain}`, name: `APP@${domain}` }));
  const streams = accounts.map(({ name }) => backedUp("EVENTS", ago(2), { account: name }));
  const unexpected = [{ account: 'context "edge"', stream: "*", code: "failed" as const, text: "refused", at: ago(1) }];
  const facts = sketchFacts(streams, { unexpected }, { accounts });
  const document = overviewDocument({ ...source, facts, now });
  assert.deepEqual([document.state, ...document.streams.map(({ note }) => note)], ["late", "unreachable", ""]);
});

it("counts a lost stream as restorable only while its backups have no known fault", () => {
  const lost = (name: string): StreamEntry => backedUp(name, ago(10), { vanishedAt: ago(5), packs: [name] });
  const streams = [lost("A"), lost("B"), backedUp("HEALTHY")];
  const count = (more: Partial<RepositoryFacts>, trouble?: RelightError): number | undefined =>
    overviewDocument({ ...source, facts: sketchFacts(streams, more), now, trouble }).restorableStreams;
  const afterVerification = (findings: Partial<VerifiedRepository>): number | undefined => {
    const content = { snapshots: 1, packs: 2, read: 2, messages: 2, damages: [], ...findings };
    return count({ newest: { verification: { at: ago(1), content } } });
  };
  const damage = {
    code: "REPOSITORY_DAMAGED",
    object: "packs/older",
    text: "",
    snapshots: [],
    streams: ["APP/A"],
  } as const;
  assert.equal(afterVerification({}), 2);
  assert.equal(afterVerification({ damages: [damage] }), 1);
  assert.equal(afterVerification({ damages: [{ ...damage, streams: [] }] }), 0);
  assert.equal(afterVerification({ accepted: [{ ...damage, since: ago(1) }] }), 1);
  assert.equal(afterVerification({ unavailable: [{ ...damage, code: "OBJECT_ARCHIVED", objects: [], hint: "" }] }), 1);
  assert.equal(count({ failedPacks: ["A"] }), 1);
  assert.equal(count({ drills: byStream({ A: { lastAt: ago(20), hasFailed: true, proven: null } }) }), 1);
  assert.equal(count({}, new RelightError("REPOSITORY_NOT_FOUND", "it is gone")), 0);
});

it("warns that NATS is unreachable, without an alarm, in place of an incomplete backup", () => {
  const outage = { since: ago(0, 10_000), cause: "connection refused" };
  const failed = { account: "APP", stream: "*", code: "failed" as const, text: "refused", at: ago(0) };
  for (const unexpected of [[], [failed]]) {
    const facts = sketchFacts([backedUp("ORDERS")], { outage, unexpected });
    const { state, headline, notices, alarms, streams } = overviewDocument({ ...source, facts, now });
    assert.deepEqual(
      [state, headline[0], streams[0]?.note, alarms],
      ["late", "NATS is unreachable.", "unreachable", []],
    );
    assert.equal(notices.length, 1);
    assert.doesNotMatch(headline.join(" "), /protected|incomplete/);
  }
});

it("is not green while the agent sees a dead server whose alarm is still waiting", () => {
  const facts = { ...noFacts, streams: [entry, { ...entry, stream: "ELSEWHERE" }] };
  const clusterFaults = [{ text: "server n1 is unhealthy: no response", hint: "Restart it.", streams: ["APP/ORDERS"] }];
  assert.equal(overviewDocument({ ...source, facts, now: new Date() }).state, "safe");
  const { state, headline, streams, notices } = overviewDocument({ ...source, facts, now: new Date(), clusterFaults });
  assert.deepEqual(
    [state, headline[0], notices.length, streams.map((row) => `${row.stream} ${row.state}`)],
    ["late", "Server n1 is unhealthy: no response.", 1, ["ELSEWHERE safe", "ORDERS late"]],
  );
});

it("is not green while the backup of an account fails whose streams are all gone", () => {
  const emptied = backedUp("CACHE", ago(50), { account: "EDGE", vanishedAt: ago(40), isRestart: true });
  const failure = { account: "EDGE", stream: "*", code: "failed", text: "not authorized", at: ago(1) } as const;
  const stateWith = (...unexpected: RepositoryFacts["unexpected"]): string =>
    overviewDocument({ ...source, now, facts: sketchFacts([backedUp("ORDERS"), emptied], { unexpected }) }).state;
  assert.deepEqual([stateWith(failure), stateWith()], ["late", "safe"]);
});

it("shows a stalled off-site copy without an agent", () => {
  const documentAfter = (hours: number) => {
    const doneAt = ago(60 * hours);
    const content = { place: "/offsite", doneAt, newestAt: doneAt, copied: 1, damaged: [], retainedAt: null };
    const facts: RepositoryFacts = {
      ...noFacts,
      streams: [backedUp("ORDERS")],
      withoutAgent: { shards: [], faults: [] },
      fileTargets: { copies: [{ name: "offsite", place: "/offsite", withinMs: 3_600_000 }] },
      newest: { "copy-offsite": { at: doneAt, content: { ...content, failure: null } } },
    };
    return overviewDocument({ ...source, now, facts });
  };
  assert.deepEqual([documentAfter(20).state, documentAfter(20).copies.length], ["safe", 1]);
  const [alarm] = documentAfter(30).alarms;
  assert.deepEqual([alarm?.id, alarm?.cure.endsWith("relight copy --to-copy offsite")], ["no-copy offsite", true]);
});
