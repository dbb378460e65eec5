import assert from "node:assert/strict";
import { it } from "node:test";
import { type Alarm, causedBy, type RaisedAlarm } from "../../maintenance/overview/alarm.ts";
import { alarmChanges } from "../../maintenance/overview/alarms.ts";
import { foldChanges, markTogether } from "./fold-alarms.ts";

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
    const changes = markTogether(alarmChanges(lasting, accounts.map(unread), new Date(++round).toISOString()));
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
