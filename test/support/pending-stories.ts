import assert from "node:assert/strict";
import { ConsumerScene, type ConsumerStage } from "./consumer-stories.ts";
import { answer, type Delivery, fetchMessages } from "./pull.ts";

/** Takes the next message of "ship" and leaves it pending. */
async function leavePending(scene: ConsumerScene): Promise<Delivery[]> {
  return await fetchMessages(scene.nc, scene.name, "ship", 1);
}

/** Long enough that no test sees a redelivery by timeout. */
const patient = { ack_wait: 3_600e9 };

/** A stream with 30 old messages. "ship" started after them, received m31 to m40, and left the first one pending. */
async function openLateStarter(name: string, stage: ConsumerStage, settings: object): Promise<ConsumerScene> {
  const scene = await ConsumerScene.open(name, stage);
  await scene.delete("ship");
  await scene.apply("ship", { ...patient, ...settings });
  await scene.send(10);
  await leavePending(scene);
  await scene.consume("ship", 9);
  await scene.backUp();
  return scene;
}

/** Consumers whose ack floor is held back by one pending message, by what they show. */
export const pendingStories = {
  async "a time replays what was acknowledged above a pending message"(stage: ConsumerStage) {
    const scene = await ConsumerScene.open("PENDING", stage, patient);
    await leavePending(scene);
    await scene.backUp();
    const before = new Date().toISOString();
    assert.match(await scene.undoShip("--at", before), /Nothing to undo/);
    await scene.consume("ship", 9);
    assert.match(await scene.undoShip("--at", before, "--verbose"), /10 messages will be redelivered/);
    assert.deepEqual(await scene.consumeAll("ship", 10), scene.sent.slice(20));
    await scene.assertUntouched();
  },

  async "a replay does not go back before the start of a consumer"(stage: ConsumerStage) {
    const scene = await openLateStarter("LATE", stage, { deliver_policy: "new" });
    const before = new Date().toISOString();
    await scene.send(2);
    await scene.consume("ship", 2);
    const plan = await scene.undoShip("--at", before, "--verbose");
    // Clusters of 2.15 do not reveal which messages are pending.
    const expected = /1 earlier message pending/.test(plan) ? ["m31", "m41", "m42"] : scene.sent.slice(30);
    assert.match(plan, new RegExp(`${expected.length} messages will be redelivered`));
    assert.deepEqual((await scene.consumeAll("ship", expected.length)).toSorted(), expected);
    assert.deepEqual(await scene.texts(), scene.sent);
  },

  async "a successor whose first message is pending gets what it has skipped"(stage: ConsumerStage) {
    const scene = await ConsumerScene.open("SUCCESSOR", stage);
    await scene.delete("ship");
    await scene.apply("ship", { ...patient, deliver_policy: "new" });
    await scene.send(1);
    const pending = await leavePending(scene);
    assert.match(await scene.undoShip(), /will receive 10 missed messages/);
    await answer(scene.nc, pending, "-NAK");
    assert.deepEqual((await scene.consumeAll("ship", 11)).toSorted(), scene.sent.slice(20));
    await scene.assertUntouched();
  },

  async "a deleted consumer that goes back to a time may repeat what it received since"(stage: ConsumerStage) {
    const scene = await ConsumerScene.open("DELETED", stage);
    const before = new Date().toISOString();
    await scene.send(2);
    await scene.consume("ship", 12);
    await scene.delete("ship");
    assert.match(await scene.undoShip("--at", before, "--verbose"), /Up to 12 messages may be delivered twice/);
    assert.deepEqual(await scene.consumeAll("ship", 12), scene.sent.slice(20));
  },
} as const;

/** A restore without an exact state: servers before 2.15 make no snapshot of a stream in memory. */
export async function restoreLateStarter(stage: ConsumerStage): Promise<void> {
  const scene = await ConsumerScene.open("MEMORY", stage, {}, { storage: "memory" });
  await scene.delete("ship");
  await scene.apply("ship", { ...patient, deliver_policy: "new", filter_subject: "MEMORY.a" });
  await scene.send(6);
  await leavePending(scene);
  await scene.consume("ship", 2);
  await scene.backUp();
  await scene.session.api.deleteStream("MEMORY");
  await scene.relight(0, "restore", "latest", "MEMORY");
  assert.deepEqual(await scene.consumeAll("ship", 3), ["m31", "m33", "m35"]);
}

/** No backup sees the narrow filter, and a memory stream has no exact state. */
export async function restoreWidenedStarter(stage: ConsumerStage): Promise<void> {
  const scene = await ConsumerScene.open("WIDENED", stage, {}, { storage: "memory" });
  await scene.delete("ship");
  const settings = { ...patient, deliver_policy: "new" };
  await scene.apply("ship", { ...settings, filter_subject: "WIDENED.a" });
  await scene.send(6);
  await leavePending(scene);
  await scene.consume("ship", 2);
  await scene.apply("ship", { ...settings, filter_subject: "WIDENED.*" });
  await scene.backUp();
  await scene.session.api.deleteStream("WIDENED");
  await scene.relight(0, "restore", "latest", "WIDENED");
  assert.deepEqual(await scene.consumeAll("ship", 6), scene.sent.slice(30));
}
