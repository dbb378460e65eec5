import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { MqttStream } from "../../jetstream/mqtt-streams.ts";
import { judgeSessions } from "./check-sessions.ts";
import { decideMqtt, type MqttCase } from "./decide-mqtt.ts";
import { timeBeforeLosses } from "./mqtt-losses.ts";

const all: readonly string[] = Object.values(MqttStream);
const one = all.slice(0, 1);
const others = all.slice(1);
const inUse = { wanted: all, live: all, mixed: [], begun: [], isInUse: true, hasCleanSessions: false };
const decide = (ifExists: MqttCase["ifExists"], given: Partial<MqttCase> = {}) =>
  decideMqtt({ ...inUse, ifExists, ...given });

describe("what a restore does to the streams of MQTT", () => {
  it("MQ-3: a merge leaves healthy ones alone, and refuses all if one has lost something", () => {
    assert.deepEqual(decide("merge"), { skipped: all });
    for (const isInUse of [true, false]) assert.equal(decide("merge", { mixed: one, isInUse }).refusal, "merge");
  });

  it("MQ-4: only all of them are changed while MQTT is in use", () => {
    assert.deepEqual(decide("replace"), { skipped: [] });
    assert.deepEqual(decide("replace", { live: others }), { skipped: [] });
    assert.equal(decide("replace", { wanted: one }).refusal, "part");
    for (const mode of ["fail", "skip", "merge"] as const) assert.equal(decide(mode, { live: others }).refusal, "part");
  });

  it("MQ-4: they may come one by one before the first client", () => {
    assert.deepEqual(decide("replace", { wanted: one, isInUse: false }), { skipped: [] });
    assert.deepEqual(decide("merge", { live: others, isInUse: false }), { skipped: others });
  });

  it("MQ-4: what a killed run has begun is finished", () => {
    assert.deepEqual(decide("replace", { wanted: one, begun: one, hasCleanSessions: true }), { skipped: [] });
    assert.deepEqual(decide("merge", { mixed: one, begun: one }), { skipped: others });
    assert.deepEqual(decide("fail", { live: one, begun: one }), { skipped: [] });
  });

  it("MQ-5: they are not replaced under clients with clean sessions", () => {
    assert.equal(decide("replace", { hasCleanSessions: true }).refusal, "connected");
    assert.equal(decide("replace", { hasCleanSessions: true, isInUse: false }).refusal, undefined);
  });

  it("MQ-6: the backup to go back to is the last one before any of them had its loss", () => {
    const loss = (notBefore: string, seenAt?: string) => ({ stream: "", isUnfinished: false, notBefore, seenAt });
    assert.equal(timeBeforeLosses([]), undefined);
    assert.equal(timeBeforeLosses([loss("1", "5"), loss("2", "5")]), "2");
    assert.equal(timeBeforeLosses([loss("1", "5"), loss("6")]), "1");
  });
});

describe("the sessions of a restored MQTT", () => {
  const consumer = (name: string, more = {}) =>
    ({ name, config: { deliver_subject: "$MQTT.sub.x", ...more } }) as unknown as ConsumerInfo;
  const session = (id: string, clean: boolean) => ({ id, clean, cons: { topic: { durable_name: `of-${id}` } } });

  it("MQ-7: are right if each has its consumer", () => {
    const harmless = [consumer("expires", { inactive_threshold: 1 }), consumer("own", { deliver_subject: "app" })];
    const found = judgeSessions([session("a", false), session("left", true)], [consumer("of-a"), ...harmless]);
    assert.deepEqual(found, { faults: [], notes: [] });
  });

  it("MQ-7: name a session without its consumer, and a consumer that nobody may read", () => {
    const { faults, notes } = judgeSessions(
      [session("a", false), session("b", true)],
      [consumer("of-b"), consumer("of-c")],
    );
    assert.deepEqual(
      faults.map(({ text }) => text.split(": ")[1]),
      ['"a"', "of-c"],
    );
    assert.match(notes.join(), /nats consumer rm '\$MQTT_msgs' of-b$/);
  });
});
