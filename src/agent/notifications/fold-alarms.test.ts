import assert from "node:assert/strict";
import { it } from "node:test";
import { stepAlarms } from "../../../test/support/sketch-overview.ts";
import { type Alarm, causedBy, type RaisedAlarm } from "../../maintenance/overview/alarm.ts";
import { foldChanges, foldIncidents, gatheringFinder, markTogether } from "./fold-alarms.ts";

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
    assert.ok(found.every(gatheringFinder([], found, second(1))));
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

it("AL-4: a deletion waits while further ones are being found, but not for long", () => {
  const deleted = (at: number): Alarm => ofStream(`S${at}`, { kind: "history", code: "vanished", since: second(at) });
  const waits = (at: number, ...later: Alarm[]) => gatheringFinder([], [deleted(0), ...later], second(at))(deleted(0));
  assert.deepEqual([waits(1), waits(5), waits(5, deleted(3)), waits(31, deleted(30))], [true, false, true, false]);
  const purged = ofStream("P", { kind: "history", code: "messages-lost" });
  assert.equal(gatheringFinder([], [deleted(0), purged], second(1))(purged), false);
});
