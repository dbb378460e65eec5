import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { dropRequest, precededBy, refuse } from "../../../../test/support/memory-jetstream/memory-jetstream.ts";
import { letTimePass, MergeScene, outcomeText } from "../../../../test/support/memory-jetstream/merge-scene.ts";
import { SleeplessClock } from "../../../../test/support/test-clock.ts";
import { RelightError } from "../../../errors.ts";
import type { ConsumerMove } from "../../../repository/restores/consumer-move.ts";
import { resetConsumer, withSwapOffer } from "./reset-consumer.ts";

const positionOf = ({ stream }: MergeScene, name = "ship") => stream.consumers.get(name)?.delivered.stream_seq;

describe("the undo of a consumer", () => {
  const request = { consumer: "ship" };

  /** "ship" had acknowledged 4 of 10 messages, and was deleted after the backup. */
  async function afterDeletion(config = {}): Promise<MergeScene> {
    const scene = new MergeScene();
    scene.publish(10);
    scene.stream.setConsumer("ship-2", 9);
    scene.stream.setConsumer("ship", 4, config);
    await scene.backUp();
    scene.stream.consumers.delete("ship");
    return scene;
  }

  it("creates it paused, resets it and resumes it, and touches nothing else", async () => {
    const scene = await afterDeletion();
    const pauseOf = () => scene.stream.consumers.get("ship")?.config.pause_until;
    scene.server.intercept(
      /RESET/,
      precededBy(() => assert.ok(Date.parse(`${pauseOf()}`) > Date.now())),
    );
    assert.equal(outcomeText(await scene.undo({}, { request })), "restored");
    assert.deepEqual(
      scene.server.changes,
      ["CREATE", "RESET", "PAUSE"].map((verb) => `CONSUMER.${verb}.ORDERS.ship`),
    );
    assert.deepEqual([positionOf(scene), pauseOf()], [4, undefined]);
    scene.stream.setConsumer("ship", 6);
    assert.equal(outcomeText(await scene.undo({}, { request })), "skipped");
  });

  it("restores no message and resolves no loss", async () => {
    const scene = await afterDeletion();
    scene.stream.purge();
    scene.publish(1);
    await scene.backUp();
    assert.equal(outcomeText(await scene.undo({ append: false }, { request })), "restored");
    assert.deepEqual(scene.stream.texts, ["m11"]);
    assert.deepEqual((await scene.restores())[0]?.backups, []);
    assert.equal((await scene.openLosses()).length, 1);
  });

  it("uses a swap for a deliver policy that allows no reset", async () => {
    const scene = await afterDeletion({ deliver_policy: "new" });
    assert.equal((await scene.undo({}, { request })).plan?.merge?.way, "swap");
    assert.deepEqual([positionOf(scene), positionOf(scene, "ship-2"), scene.stream.texts.length], [4, 9, 10]);
  });

  it("does not skip new messages that have reused its sequences", async () => {
    const scene = await afterDeletion();
    scene.stream.messages.length = 2;
    scene.stream.lastSequence = 2;
    scene.publish(10);
    await scene.undo({}, { request });
    assert.equal(positionOf(scene), 2);
  });

  it("rewinds a successor to exactly the first message that it skipped", async () => {
    const scene = await afterDeletion();
    await letTimePass();
    scene.stream.setConsumer("ship", 5, { deliver_policy: "by_start_sequence", opt_start_seq: 6 });
    const { plan } = await scene.undo({ dryRun: true }, { request });
    const [move] = plan?.merge?.moved?.moves ?? [];
    assert.deepEqual([plan?.merge?.way, move?.position, move?.missed], ["swap", 4, 1]);
  });

  it("CU-03: does not let a redelivery hide a message that a successor skipped while it started", async () => {
    const scene = await afterDeletion();
    await letTimePass();
    const created = scene.stream.setConsumer("ship", 10, { deliver_policy: "new" });
    await letTimePass();
    scene.publish(3);
    // It started after message 11, and received 12 twice.
    const position = { consumer_seq: 3, stream_seq: 13 };
    scene.stream.consumers.set("ship", { ...created, delivered: position, ack_floor: position });
    const { plan } = await scene.undo({ dryRun: true }, { request });
    assert.deepEqual(plan?.merge?.moved?.moves[0]?.kept?.pending, [[5, 12]]);
  });

  it("CU-03: does not skip a restored message from one of many gaps in the position's backup", async () => {
    const scene = new MergeScene();
    scene.publish(300);
    scene.stream.setConsumer("ship", 0);
    const complete = await scene.backUp();
    const remaining = scene.stream.messages.filter(({ seq }) => seq % 2 === 1);
    scene.stream.messages.splice(0, 300, ...remaining);
    scene.stream.setConsumer("ship", 300);
    await scene.backUp();
    scene.stream.consumers.delete("ship");
    scene.stream.setConsumer("ship", 0);
    await scene.backUp();
    await scene.undo({ append: false }, { sources: [scene.source(complete)] });
    assert.equal(scene.stream.texts.length, 300);
    const { plan } = await scene.undo({ dryRun: true }, { request });
    assert.equal(plan?.merge?.moved?.moves[0]?.position, 1);
  });
});

describe("resetConsumer", () => {
  /** Plans a move to position 4 from the given one, or of a missing consumer. */
  function planned(from: number | null, fields: Partial<ConsumerMove> = {}) {
    const scene = new MergeScene();
    scene.publish(10);
    if (from !== null) scene.stream.setConsumer("ship", from);
    const info = scene.stream.info();
    const move = { name: "ship", from, position: 4, config: { durable_name: "ship" }, ...fields } as ConsumerMove;
    return { scene, reset: () => resetConsumer({ clock: new SleeplessClock() }, scene.server.session.api, info, move) };
  }

  it("changes nothing if the stream or the consumer is not the planned one", async () => {
    const cases: [number | null, (scene: MergeScene) => unknown][] = [
      [8, ({ stream }) => Object.assign(stream, { created: "2020-01-01T00:00:00Z" })],
      [8, ({ stream }) => stream.lastSequence--],
      [8, ({ stream }) => stream.consumers.clear()],
      [null, ({ stream }) => stream.setConsumer("ship", 0)],
    ];
    for (const [from, change] of cases) {
      const { scene, reset } = planned(from);
      change(scene);
      await assert.rejects(reset(), { code: "PLAN_OUTDATED" });
      assert.deepEqual(scene.server.changes, []);
    }
  });

  it("does not take a failed lookup for a missing consumer", async () => {
    const { scene, reset } = planned(null);
    scene.server.intercept(/CONSUMER\.INFO/, refuse);
    await assert.rejects(reset(), { code: "API_ERROR" });
    assert.deepEqual(scene.server.changes, []);
  });

  it("neither updates nor deletes a consumer that a client creates first", async () => {
    const { scene, reset } = planned(null);
    scene.server.intercept(
      /CONSUMER\.CREATE/,
      precededBy(() => scene.stream.setConsumer("ship", 7)),
    );
    await assert.rejects(reset(), { code: "API_ERROR" });
    assert.equal(positionOf(scene), 7);
  });

  it("skips a forward move once the consumer has reached the target", async () => {
    for (const reached of [3, 4, 5]) {
      const { scene, reset } = planned(0, { kept: { least: 4, pending: [] } });
      scene.stream.setConsumer("ship", reached);
      assert.match(String(await reset()), reached < 4 ? /^$/ : /already reached/);
      assert.deepEqual(scene.server.changes, reached < 4 ? ["CONSUMER.RESET.ORDERS.ship"] : []);
    }
  });

  it("rolls back only a consumer that it has created", async () => {
    for (const from of [8, null]) {
      for (const reply of [refuse, () => ({ reset_seq: 6 }), () => ({ reset_seq: 4 }), () => ({})]) {
        const { scene, reset } = planned(from);
        scene.server.intercept(/RESET/, reply);
        await assert.rejects(reset(), /refused|expected consumer "ship" to resume at sequence 5/);
        assert.equal(positionOf(scene), from ?? undefined);
      }
    }
  });

  it("retries an unanswered reset, and reports progress since the plan", async () => {
    const { scene, reset } = planned(7);
    scene.publish(1);
    scene.stream.setConsumer("ship", 9);
    scene.server.intercept(/RESET/, dropRequest);
    assert.match(String(await reset()), /up to 2 more messages/);
    assert.equal(positionOf(scene), 4);
    assert.deepEqual(await planned(7).reset(), []);
  });

  it("restores the consumer's own pause, and reports a failed resume", async () => {
    const paused = planned(null, { config: { pause_until: "2999-01-01T00:00:00Z" } });
    assert.match(String(await paused.reset()), /^restart the consumer's clients/);
    assert.equal(paused.scene.stream.consumers.get("ship")?.config.pause_until, "2999-01-01T00:00:00Z");
    const { scene, reset } = planned(null);
    scene.server.intercept(/PAUSE/, refuse);
    assert.match(String(await reset()), /stay paused for up to 60 s/);
  });
});

it("a swap is offered only after the server has failed to reset a named consumer", () => {
  const choices = { ifExists: "merge", consumer: { name: "ship", former: [] } } as const;
  for (const code of ["API_ERROR", "RESTORE_FAILED", "PERMISSION_DENIED", "TIMEOUT"] as const) {
    const error = new RelightError(code, "failed");
    const hint = (keepOrder: boolean) =>
      (withSwapOffer(error, "ORDERS", { ...choices, keepOrder }) as RelightError).hint;
    assert.match(hint(false), /relight undo ORDERS --consumer ship --no-append$/);
    assert.match(hint(true), /--no-append --keep-order$/);
    assert.equal(withSwapOffer(error, "ORDERS", { ifExists: "merge" }), error);
  }
  const outdated = new RelightError("PLAN_OUTDATED", "outdated");
  assert.equal(withSwapOffer(outdated, "ORDERS", choices), outdated);
});
