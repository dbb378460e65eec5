import assert from "node:assert/strict";
import { it } from "node:test";
import type { LostStream } from "./find-lost-streams.ts";
import { mqttBlockers } from "./mqtt-blockers.ts";

it("MQ-8: a recovery leaves a stream of MQTT that answers to a person, and restores a dead or missing one", () => {
  const lost = { account: "APP", name: "$MQTT_sess", stub: true, health: { leader: "n1" } };
  const hintOf = (more: object) => mqttBlockers({ ...lost, ...more } as LostStream)?.[0]?.hint;
  assert.match(hintOf({}) ?? "", /relight restore latest 'APP\/\$MQTT_\*' --if-exists merge$/);
  for (const other of [{ name: "ORDERS" }, { stub: false }, { health: { leader: null } }, { cutOff: { wait: null } }])
    assert.equal(hintOf(other), undefined);
});
