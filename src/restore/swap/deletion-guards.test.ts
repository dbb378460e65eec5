import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  permissionError,
  second,
  serverError,
  streamInfo,
  timedOut,
} from "../../../test/support/swap-model/fake-server.ts";
import { SwapScene } from "../../../test/support/swap-model/swap-scene.ts";
import { RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { keeperDescription } from "../../jetstream/capture/own-consumers.ts";
import { setAside } from "../../jetstream/set-aside-config.ts";
import { saveAndDeleteCopy, saveAndDeleteStream } from "./save-and-delete.ts";
import type { Swapped } from "./swap.ts";
import type { SwapOrder } from "./swap-order.ts";

const deletion = "STREAM.DELETE.S";
const update = "STREAM.UPDATE.S";
const failure = new RelightError("RESTORE_FAILED", "failed");
const replacement = { keeps: false, mayGoUnblocked: true };
const rival = streamInfo({}, 2, 900);
const silentConsumer = () => ({ total: 1, consumers: [], missing: ["c"] });

async function assertNotDeleted(scene: SwapScene, code: string, order: Partial<SwapOrder> = {}): Promise<void> {
  await assert.rejects(scene.swap(order).run(), { code });
  assert.deepEqual(scene.only(deletion, "transfer"), []);
  assert.deepEqual(scene.get().config.subjects, scene.config.subjects);
}

const savedCounts = ({ deleted }: Swapped): number[] => deleted.map(({ taken }) => taken.saved.messages);

describe("the deletion of a live stream", () => {
  it("follows the block, the safety backup and the journal entry, and the stream opens last", async () => {
    const scene = new SwapScene();
    const result = await scene.swap().run();
    const expected = [
      update,
      "save",
      "keep",
      "note saved",
      "prepare",
      "take turn",
      deletion,
      "pass turn",
      "while missing",
      "transfer",
      "verify",
      update,
    ];
    assert.deepEqual(scene.only(...expected, "withdraw", "end", "note complete"), expected);
    assert.deepEqual(scene.events, ["blocking", "opened"]);
    assert.deepEqual(result.info, streamInfo({}, 20, 10));
    assert.deepEqual([result.sent?.info.state.messages, result.blockedAt, result.notes], [20, 1_000_000, []]);
  });

  it("SW-01: sends no request between the last check and the deletion", async () => {
    const scene = new SwapScene({ storage: "file" });
    await scene.swap().run();
    const index = scene.log.indexOf(deletion);
    assert.deepEqual(scene.log.slice(index - 3, index), ["read journal", "STREAM.INFO.S", "check lock"]);
  });

  for (const moment of ["save", "keep", "note saved", "prepare", "take turn", "STREAM.CREATE."]) {
    it(`SW-01: saves again if a message arrives at "${moment}"`, async () => {
      for (const order of [{}, replacement]) {
        const scene = new SwapScene({ storage: "file" });
        scene.once(moment, () => scene.storeMessage());
        assert.deepEqual(savedCounts(await scene.swap(order).run()), [6]);
      }
    });
  }

  it("SW-01: also checks again when the stream is only taken away", async () => {
    const scene = new SwapScene({ storage: "file" });
    scene.once("take turn", () => scene.storeMessage());
    assert.deepEqual(
      savedCounts(await saveAndDeleteStream(scene.context, scene.job, { ...scene.order, live: scene.get() })),
      [6],
    );
    assert.deepEqual(scene.writes, [update, deletion]);
  });

  it("does not take away a copy that was recreated since the plan", async () => {
    const scene = new SwapScene();
    const leaving = { ...scene.order, live: scene.get() };
    await assert.rejects(saveAndDeleteCopy(scene.context, scene.put(rival).job, leaving), {
      code: "PLAN_OUTDATED",
      message: /downstream stream "S"/,
    });
    assert.deepEqual(scene.writes, []);
  });

  it("SW-01: does not trust a response that is older than 250 ms", async () => {
    const scene = new SwapScene();
    const respondLate = (): StreamInfo => {
      const stale = scene.get();
      scene.storeMessage();
      scene.clock.time += 251;
      return stale;
    };
    scene.once("take turn", () => scene.on("STREAM.INFO.S", respondLate, 1));
    assert.deepEqual(savedCounts(await scene.swap().run()), [6]);
  });

  it("SW-01: does not trust the response of a follower", async () => {
    const scene = new SwapScene({}, { isCluster: true });
    scene.once("prepare", () => {
      const stale = { ...scene.get(), cluster: { leader: "n2", replicas: [{ name: "n2" }] } };
      scene.on("STREAM.INFO.S", () => stale, 1).storeMessage();
    });
    assert.deepEqual(savedCounts(await scene.swap().run()), [6]);
    assert.deepEqual(scene.only("take turn"), []);
  });

  it("blocks again if a controller has reopened the stream", async () => {
    const scene = new SwapScene();
    await scene
      .once("take turn", () => scene.put(streamInfo()))
      .swap()
      .run();
    assert.deepEqual(scene.writes, [update, update, deletion, update]);
    assert.deepEqual(scene.events, ["blocking", "opened"]);
  });

  for (const step of ["save", "keep", "note saved", "prepare", "CONSUMER.LIST.S"]) {
    it(`SW-03: is skipped if "${step}" fails`, () =>
      assertNotDeleted(new SwapScene().fail(step, failure), failure.code));
  }

  it("waits for another check if the last one times out, as during an election", async () => {
    const scene = new SwapScene();
    await scene
      .once("take turn", () => scene.fail("STREAM.INFO.S", timedOut(), 1))
      .swap()
      .run();
    assert.deepEqual(scene.only("pass turn", deletion).slice(0, 2), ["pass turn", deletion]);
  });

  it("is skipped if the last check fails", async () => {
    const scene = new SwapScene();
    await assertNotDeleted(
      scene.once("take turn", () => scene.fail("STREAM.INFO.S", failure, 1)),
      failure.code,
    );
    assert.deepEqual(scene.only("pass turn"), ["pass turn"]);
  });

  it("is skipped if the safety backup does not match the stream", async () => {
    for (const backup of [{ messages: 4 }, { messages: 6 }, { streamLastSequence: 4 }, { streamLastSequence: 6 }]) {
      await assertNotDeleted(
        new SwapScene().on("save", () => backup),
        "SOURCE_CHANGED",
      );
    }
  });

  it("is skipped if the restore is refused", async () => {
    const scene = new SwapScene().on("prepare", () => ({ plan: { action: "refuse", refusals: [] } }));
    await assertNotDeleted(scene, "RESTORE_REFUSED");
  });

  it("is skipped if a streamed backup cannot be read", async () => {
    const scene = Object.assign(new SwapScene(), { isStreamed: true });
    await assertNotDeleted(scene.fail("read backup", failure), failure.code);
  });

  it("is skipped after a cancellation", async () => {
    for (const [moment, updates] of [
      ["confirm lock", 0],
      ["take turn", 2],
    ] as const) {
      const scene = new SwapScene();
      await assertNotDeleted(
        scene.once(moment, () => scene.cancellation.abort()),
        "CANCELLED",
      );
      assert.equal(scene.writes.length, updates);
    }
  });

  it("is skipped if a merge cannot read the position of a consumer", async () => {
    for (const moment of ["save", "take turn"]) {
      const scene = new SwapScene().putConsumer("S", "c").fail("CONSUMER.INFO.", timedOut());
      await assertNotDeleted(
        scene.once(moment, () => scene.on("CONSUMER.LIST.S", silentConsumer)),
        "STREAM_OFFLINE",
      );
    }
  });

  it("reports the application's consumers as they were just before it", async () => {
    const scene = new SwapScene()
      .putConsumer("S", "early")
      .putConsumer("S", "own", { config: { description: keeperDescription } });
    const { deleted } = await scene
      .once("take turn", () => scene.putConsumer("S", "late"))
      .swap()
      .run();
    assert.deepEqual(
      deleted[0]?.taken.consumers.map(({ name }) => name),
      ["early"],
    );
    assert.deepEqual(
      deleted[0]?.consumers.map(({ name }) => name),
      ["early", "late"],
    );
  });

  for (const [moment, source] of [
    ["take turn", "read journal"],
    ["take turn", "check lock"],
    ["note saved", "confirm lock"],
  ] as const) {
    it(`SW-02: is skipped if "${source}" shows another process`, async () => {
      const scene = new SwapScene();
      scene.once(moment, () => scene.on(source, () => true, 1));
      await assert.rejects(scene.swap().run(), { code: "PLAN_OUTDATED", message: /no messages were lost/ });
      assert.deepEqual(scene.only(deletion, "withdraw", "plan after restore"), ["plan after restore"]);
    });
  }

  it("SW-02: is skipped if the stream differs from the plan", async () => {
    const oldMessage = () => ({ message: { seq: 5, time: second(104) } });
    const changes: ((scene: SwapScene) => unknown)[] = [
      (scene) => scene.put(rival),
      (scene) => scene.put(streamInfo({ max_msgs: 7 })),
      (scene) => scene.on("STREAM.MSG.GET.S", oldMessage).storeMessage(),
    ];
    for (const change of changes) {
      const scene = new SwapScene();
      await assertNotDeleted(
        scene.once("confirm lock", () => change(scene)),
        "PLAN_OUTDATED",
      );
      assert.ok(scene.log.includes("plan after foreign"));
    }
  });

  it("is skipped if the stream has outgrown the plan", async () => {
    const scene = new SwapScene();
    await assertNotDeleted(
      scene.once(update, () => scene.storeMessage()),
      "PLAN_OUTDATED",
      { holdsUpTo: 5 },
    );
    assert.ok(scene.log.includes("plan after growth"));
  });

  it("needs a blocked stream, unless the order allows a refused block", async () => {
    await assertNotDeleted(new SwapScene().fail(update, permissionError()), "PERMISSION_DENIED");
    await assertNotDeleted(new SwapScene().fail(update, timedOut()), "TIMEOUT", replacement);
    for (const error of [permissionError(), serverError(10052)]) {
      const scene = new SwapScene({ storage: "file" }).fail(update, error);
      assert.equal((await scene.swap(replacement).run()).blockedAt, undefined);
      assert.deepEqual(scene.writes, [update, deletion]);
    }
  });

  it("gives up on an unblocked stream that keeps receiving messages", async () => {
    const scene = new SwapScene().fail(update, permissionError());
    scene.on("note saved", () => scene.storeMessage());
    await assert.rejects(scene.swap(replacement).run(), /publishes cannot be blocked; nothing was changed$/);
    assert.deepEqual(scene.writes, [update]);
  });

  it("omits the safety backup only while the stream is not worth saving", async () => {
    const order = { isWorthSaving: ({ state }: StreamInfo) => state.messages > 5 };
    assert.deepEqual(savedCounts(await new SwapScene().swap(order).takeAway()), []);
    const scene = new SwapScene();
    scene.once("take turn", () => scene.storeMessage());
    assert.deepEqual(savedCounts(await scene.swap(order).takeAway()), [6]);
  });

  it("SW-01: saves a stream that a controller creates during the transfer", async () => {
    for (const isStreamed of [false, true]) {
      const scene = Object.assign(new SwapScene(), { isStreamed });
      assert.deepEqual(
        savedCounts(
          await scene
            .once("transfer", () => scene.put(rival))
            .swap()
            .run(),
        ),
        [5, 2],
      );
      assert.equal(scene.transfers.length, isStreamed ? 1 : 2);
    }
  });

  it("SW-01: restarts a streamed transfer if the controller's stream changes after its backup", async () => {
    for (const moment of ["note saved", "take turn"]) {
      const scene = Object.assign(new SwapScene(), { isStreamed: true });
      scene.once("transfer", () => scene.put(rival).once(moment, () => scene.storeMessage()));
      assert.deepEqual(savedCounts(await scene.swap().run()), [5, 3]);
      assert.equal(scene.transfers.length, 2);
    }
  });

  it("SW-02: leaves a stream that another process has restored during the transfer", async () => {
    const scene = Object.assign(new SwapScene(), { isStreamed: true });
    await assert.rejects(
      scene
        .once("transfer", () => scene.put(streamInfo({}, 30, 20)))
        .swap()
        .run(),
      { code: "PLAN_OUTDATED" },
    );
    assert.deepEqual(scene.writes, [update, deletion]);
    assert.ok(scene.log.includes("plan after restore"));
  });

  it("SW-05: spares a partial restore that was opened at the last moment", async () => {
    const scene = new SwapScene();
    scene.put(streamInfo(setAside(scene.config, "restored"))).once("take turn", () => scene.put(streamInfo()));
    await assertNotDeleted(scene, "SOURCE_CHANGED", {
      work: "create",
      keeps: false,
      isContinued: true,
      live: undefined,
    });
  });

  it("is skipped if an interest origin cannot retain its messages meanwhile", async () => {
    const scene = new SwapScene({ sources: [{ name: "O" }] }).put(streamInfo({ name: "O", retention: "interest" }));
    await assertNotDeleted(scene.fail("CONSUMER.CREATE.", permissionError()), "RESTORE_REFUSED");
    assert.deepEqual(scene.only(update), []);
  });

  it("is skipped if a merge cannot pause the mirror of a busy work queue", async () => {
    const scene = new SwapScene({ mirror: { name: "O" } }).put(
      streamInfo({ name: "O", retention: "workqueue" }, 5, 990),
    );
    await assertNotDeleted(scene, "RESTORE_REFUSED");
  });
});
