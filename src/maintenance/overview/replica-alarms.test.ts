import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { stepAlarms } from "../../../test/support/sketch-overview.ts";
import type { Alarm } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";
import { replicaAlarms } from "./replica-alarms.ts";

const at = "2026-12-18T10:00:00.000Z";
const damage = { servers: ["n2"], range: [7, 7], since: at, typed: ["--context", "app"] };
const streams = [
  { account: "APP", stream: "ORDERS", damage },
  { account: "APP", stream: "JOBS", notChecked: "work queue" },
];
const alarmsWith = (targets: object): readonly Alarm[] =>
  replicaAlarms({
    newest: { targets: { at, content: targets }, replicas: { at, content: { streams } } },
  } as unknown as RepositoryFacts);

describe("the alarm for a damaged replica", () => {
  it("names the replica and one command, and ends when the agent no longer reads replicas", () => {
    const [alarm, ...others] = alarmsWith({ verifiesReplicas: true });
    assert.equal(alarm?.text, "APP/ORDERS: the replica on n2 is damaged at sequence 7");
    assert.match(alarm.hint, /: relight cluster verify --deep --stream APP\/ORDERS --context app$/);
    assert.deepEqual([others, alarmsWith({})], [[], []]);
  });

  it("stands for what the watch and the backups see of that stream afterwards", () => {
    const [own = assert.fail()] = alarmsWith({ verifiesReplicas: true });
    const plain = { account: null, stream: null, text: "", hint: "", until: null };
    const alarms: readonly Alarm[] = [
      own,
      { ...own },
      { ...plain, id: "cluster stream APP/ORDERS", kind: "cluster", code: "stream-group", subject: "APP/ORDERS" },
      { ...plain, id: "cluster stream APP/JOBS", kind: "cluster", code: "stream-group", subject: "APP/JOBS" },
      { ...plain, id: "late", kind: "stream-not-backed-up", account: "APP", stream: "ORDERS" },
    ];
    const { began } = stepAlarms([], alarms, at);
    assert.deepEqual(
      began.map(({ id }) => id),
      [own.id, "cluster stream APP/JOBS"],
    );
  });
});
