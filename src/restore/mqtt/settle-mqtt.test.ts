import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { backupOf, targetOf } from "../../../test/support/swap-model/fake-backup.ts";
import {
  FakeServer,
  permissionError,
  streamInfo,
  timedOut,
  withState,
} from "../../../test/support/swap-model/fake-server.ts";
import { MqttStream } from "../../jetstream/mqtt-streams.ts";
import { settleMqtt } from "./settle-mqtt.ts";

const all = [MqttStream.sessions, MqttStream.messages, MqttStream.retained];
const named = (name: string, messages = 5) => streamInfo({ name, subjects: [name] }, messages);
const idle = () =>
  new FakeServer()
    .put(...all.map((name) => named(name, 0)))
    .putConsumer(MqttStream.retained, "app", { push_bound: true });
const inUse = (push_bound = true) =>
  idle().putConsumer(MqttStream.retained, `${MqttStream.retained}_n1`, { push_bound });

/** What happens to the backup of MQTT's messages. An ordinary stream must always pass. */
async function outcomeOf(
  server: FakeServer,
  choices: object,
  { notes = [] as object[], missing = [] as string[] } = {},
) {
  const statuses: string[] = [];
  const job = { ...server, choices, settle: ({ status }: { status: string }) => statuses.push(status) };
  const sources = [backupOf(named("S")), backupOf(named(MqttStream.messages))];
  const passed = await settleMqtt(
    job as never,
    { sources, target: { ...targetOf(server), missing }, pending: { found: notes } } as never,
  );
  assert.deepEqual(passed, sources.slice(0, 2 - statuses.length));
  return statuses[0] ?? "passed";
}

describe("the restore of one MQTT stream", () => {
  const replace = { ifExists: "replace" };

  it("is refused while MQTT is in use, or if that cannot be checked", async () => {
    assert.equal(await outcomeOf(inUse(), replace), "refused");
    assert.equal(await outcomeOf(idle().fail("CONSUMER.", permissionError()), replace), "refused");
    assert.equal(await outcomeOf(new FakeServer().fail("CONSUMER.", timedOut()), replace, { missing: all }), "refused");
    assert.equal(await outcomeOf(inUse(false), replace), "passed");
  });

  it("passes under another name, or if an interrupted run has begun it", async () => {
    assert.equal(await outcomeOf(inUse(), { ...replace, as: "COPY" }), "passed");
    assert.equal(
      await outcomeOf(inUse(), replace, { notes: [{ restore: { stream: MqttStream.messages } }] }),
      "passed",
    );
  });

  it("is never merged into a live stream", async () => {
    const live = named(MqttStream.messages);
    for (const [state, expected] of [
      [{}, "skipped"],
      [{ messages: 4 }, "refused"],
      [{ last_seq: 6 }, "refused"],
    ] as const) {
      assert.equal(await outcomeOf(idle().put(withState(live, state)), { ifExists: "merge" }), expected);
    }
  });
});
