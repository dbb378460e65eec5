import assert from "node:assert/strict";
import { it } from "node:test";
import { stepAlarms } from "../../../test/support/sketch-overview.ts";
import { type Alarm, causedBy, type RaisedAlarm } from "../../maintenance/overview/alarm.ts";
import { foldChanges, foldIncidents, markTogether, planGathering } from "./fold-alarms.ts";

const unread = (account: string): Alarm => ({
  id: `no-access ${account}`,
  kind: "no-access",
  account,
  stream: null,
  until: null,
  ...causedBy(`account ${account} cannot be read`, { text: "no key", hint: "Add it." }),
});

it("tells one alarm for accounts that became unreadable together, and its end with the last of them", () => {
  let lasting: readonly RaisedAlarm[] = [];
  let round = 0;
  const tell = (...accounts: string[]) => {
    const changes = markTogether(stepAlarms(lasting, accounts.map(unread), new Date(++round).toISOString()));
    lasting = changes.lasting;
    return foldChanges(changes);
  };
  const many = Array.from({ length: 200 }, (_, index) => `T${index}`);
  const { began } = tell(...many);
  assert.equal(began.length, 1);
  assert.match(began[0]?.text ?? "", / 200 accounts \(T0, .*\)\. Cause: no key$/);
  const [id] = began.map((one) => one.id);

  const later = tell("T7", "NEW");
  assert.deepEqual([later.began.map((one) => one.id), later.ended], [["no-access NEW"], []]);
  assert.deepEqual(
    later.lasting.map((one) => one.id),
    [id, "no-access NEW"],
  );
  assert.deepEqual(
    tell("NEW").ended.map((one) => one.id),
    [id],
  );
});

const second = (count: number): string => new Date(count * 1_000).toISOString();
const ofStream = (stream: string, more: Partial<Alarm>): Alarm => ({
  ...{ id: stream, kind: "consumer", account: "APP", stream, since: second(0), until: null },
  ...{ text: `APP/${stream} has a problem`, hint: `Undo ${stream}.`, ...more },
});

const waitingAt = (at: number, fresh: readonly Alarm[]): string[] => [
  ...planGathering(fresh, { at: second(at), triedAt: [], streams: [] }).waiting,
];

it("AL-4: the skipping consumers and rollbacks of a power cut are one notification", () => {
  const tell = (...found: Alarm[]) => foldIncidents(markTogether(stepAlarms([], found, second(9)))).began;
  const skipping = [ofStream("A", {}), ofStream("B", {})];
  assert.deepEqual(
    tell(...skipping).map(({ text }) => text),
    ["2 streams have consumers that skip messages: APP/A and APP/B"],
  );
  const [all, ...others] = tell(ofStream("C", { kind: "history", code: "went-back" }), ...skipping);
  assert.match(all?.text ?? "", /^APP\/C has a problem; 2 streams have consumers/);
  assert.match(all?.hint ?? "", /^Undo C\. `relight status` lists/);
  assert.deepEqual(others, []);
});

it("AL-4: a renamed account is one notification with both remedies, which ends when both are done", () => {
  const successor = ofStream("", { id: "new", kind: "no-backup", account: "SHOP", subject: "APP", hint: "Restart." });
  for (const streams of [["A"], ["A", "B"]]) {
    const incident = streams.length > 1 ? "gone" : undefined;
    const lost = streams.map((name) =>
      ofStream(name, { kind: "history", code: "vanished", unreachableAccount: true, incident }),
    );
    const found = [{ ...successor, text: "SHOP is not backed up" }, ...lost];
    assert.equal(waitingAt(1, found).length, found.length);
    const changes = markTogether(stepAlarms([], found, second(9)));
    const { began } = foldIncidents(changes);
    assert.deepEqual(
      began.map(({ hint }) => hint),
      ["Restart. Undo A."],
    );
    assert.match(began[0]?.text ?? "", /APP\/A.*; SHOP is not backed up$/);
    const restarted = foldIncidents(stepAlarms(changes.lasting, lost, second(10)));
    assert.deepEqual([restarted.ended, restarted.lasting[0]?.kind], [[], began[0]?.kind]);
    assert.equal(foldIncidents(stepAlarms(changes.lasting, [], second(10))).ended.length, 1);
  }
});

it("AL-4: losses wait while further ones are being found, but not for long", () => {
  const purged = (at: number): Alarm =>
    ofStream(`S${at}`, { kind: "history", code: "messages-lost", since: second(at) });
  const deleted = (at: number): Alarm => ({ ...purged(at), code: "vanished" });
  assert.deepEqual([waitingAt(1, [purged(0)]), waitingAt(5, [purged(0)])], [["S0"], []]);
  assert.deepEqual(waitingAt(5, [purged(0), deleted(3)]), ["S0", "S3"]);
  assert.deepEqual(waitingAt(31, [deleted(0), deleted(30)]), []);
  assert.deepEqual(waitingAt(1, [purged(0), ofStream("D", { kind: "damaged" })]), ["S0"]);
});

it("AL-4: a loss that an audit event has shown waits for a backup of the other streams", () => {
  const audit = { kind: "purge", at: second(9), client: {} } as const;
  const purged = ofStream("JOBS", { kind: "history", code: "messages-lost", since: second(10), audit });
  const plan = (at: number, triedAt: number[], streams = ["APP/JOBS", "APP/KV_CONF"]) => {
    const { waiting, backupFrom } = planGathering([purged], { at: second(at), triedAt: triedAt.map(second), streams });
    return [waiting.size, backupFrom];
  };
  assert.deepEqual(plan(16, [11, 15]), [1, second(14)]);
  assert.deepEqual(plan(16, [14, 15]), [0, undefined]);
  assert.deepEqual(plan(40, [0]), [0, undefined]);
  assert.deepEqual(plan(16, [0], ["APP/JOBS"]), [0, undefined]);
});

it("names the account of an incident at its beginning and its end, unless it has several", () => {
  for (const [account, expected] of [
    ["APP", "APP"],
    ["SHOP", null],
  ] as const) {
    const lost = { kind: "history", code: "vanished", incident: "gone" } as const;
    const found = [ofStream("A", lost), ofStream("B", { ...lost, account })];
    const changes = markTogether(stepAlarms([], found, second(9)));
    const { ended } = foldIncidents(stepAlarms(changes.lasting.slice(1), [], second(10)));
    assert.deepEqual([foldIncidents(changes).began[0]?.account, ended[0]?.account], [expected, expected]);
  }
});
