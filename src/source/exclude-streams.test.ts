import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { AccountNames } from "../jetstream/accounts/account-names.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { Exclusion } from "./exclude-streams.ts";

const accountNames = new AccountNames([
  { id: "KEY1", name: "SHOP" },
  { id: "KEY2", name: "BANK" },
]);
const inAccount = (account: string, ...streams: readonly string[]) => streams.map((stream) => ({ account, stream }));
const selected = [
  ...inAccount("KEY1", "ORDERS", "KV_conf", "$MQTT_sess", "$MQTT_msgs"),
  ...inAccount("KEY2", "ORDERS", "$MQTT_sess"),
];
const reported = inAccount("KEY1", "TMP_deleted");
const known = [...selected, ...reported, ...inAccount("KEY1", "UNSELECTED")];

const exclude = (...patterns: readonly string[]): string[] =>
  new Exclusion(patterns, { accountNames, selected, reported, known }).streams.map(keyOf);

describe("the exclusion of streams from a restore", () => {
  it("takes names, buckets, patterns, and accounts by name or key", () => {
    assert.deepEqual(exclude("ORDERS"), ["KEY1/ORDERS", "KEY2/ORDERS"]);
    assert.deepEqual(exclude("SHOP/ORDERS", "KEY1/ORDERS"), ["KEY1/ORDERS"]);
    assert.deepEqual(exclude("conf", "TMP_*"), ["KEY1/KV_conf", "KEY1/TMP_deleted"]);
    assert.deepEqual(exclude("BA*/*"), ["KEY2/ORDERS", "KEY2/$MQTT_sess"]);
    assert.deepEqual(exclude("UNSELECTED"), []);
  });

  it("refuses each pattern that matches nothing, and suggests what was meant", () => {
    const refuses = (pattern: string, error: object): void =>
      assert.throws(() => exclude("KV_conf", pattern), { code: "STREAM_NOT_FOUND", ...error });
    refuses("ORDRES", { message: /^--exclude ORDRES matches no stream .*; did you mean ORDERS\?$/ });
    refuses("SHOP/orders", { message: /did you mean SHOP\/ORDERS\?$/ });
    refuses("BANK", { message: /did you mean 'BANK\/\*'\?$/ });
    refuses("ORDERS,TMP_*", { hint: /^Repeat --exclude/ });
    refuses("NOBODY*/*", {});
    refuses("", {});
  });

  it("refuses to leave nothing", () => {
    assert.throws(() => exclude("SHOP/*", "BANK/*"), { code: "NO_STREAMS" });
  });

  it("refuses to split the MQTT streams of an account", () => {
    assert.throws(() => exclude("*_msgs"), { code: "USAGE", hint: /--exclude 'SHOP\/\$MQTT_\*'$/ });
    assert.deepEqual(exclude("SHOP/$MQTT_*"), ["KEY1/$MQTT_sess", "KEY1/$MQTT_msgs"]);
  });
});
