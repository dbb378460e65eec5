import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import {
  permissionError,
  serverError,
  skipSystemSleeps,
  streamInfo,
  timedOut,
  withState,
} from "../../../test/support/swap-model/fake-server.ts";
import { SwapScene } from "../../../test/support/swap-model/swap-scene.ts";
import { RelightError } from "../../errors.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import { held } from "../../jetstream/held-consumer.ts";
import { interimNames } from "../../jetstream/restore-leftovers.ts";
import { setAside } from "../../jetstream/set-aside-config.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { leftPlaceholders, placeholderOf, temporaryOf } from "./name-keeper.ts";
import { againHint, nameTaken } from "./swap-errors.ts";

const deletion = "STREAM.DELETE.S";
const update = "STREAM.UPDATE.S";
const reserve = "STREAM.CREATE.S_relight_ID";
const unreserve = "STREAM.DELETE.S_relight_ID";
const failure = new RelightError("RESTORE_FAILED", "failed");
const mismatch = new RelightError("RESTORE_MISMATCH", "mismatch");
const replacement = { keeps: false, mayGoUnblocked: true };
const creation = { work: "create", keeps: false, live: undefined } as const;
const original = streamInfo();
const unopened = streamInfo(setAside(original.config, "restored"));
const rival = streamInfo({}, 2, 900);

beforeEach(skipSystemSleeps);
afterEach(() => mock.reset());

describe("a swap that fails", () => {
  it("SW-03: rolls back to the original configuration, and then withdraws its journal entry", async () => {
    for (const step of ["while missing", "transfer", "verify"]) {
      const scene = new SwapScene().fail(step, failure, 1);
      const content = { ...scene.content, originals: new Map([["O", 7]]), openConfig: () => ({ name: "S" }) };
      const swap = scene.swap({ ...replacement, content });
      await assert.rejects(swap.run(), {
        message: "failed; the stream was rolled back to its original state",
        context: { safety: "saved-1" },
      });
      assert.deepEqual([scene.get(), scene.log.at(-1), swap.putBack?.saved.messages], [original, "withdraw", 5]);
      assert.deepEqual(scene.events, ["blocking", "put-back"]);
      assert.equal(scene.transfers.at(-1)?.restored, content.originals);
    }
  });

  it("rolls back without an update if the user may not update streams", async () => {
    const scene = new SwapScene().fail(update, permissionError()).fail("transfer", failure, 1);
    await assert.rejects(scene.swap(replacement).run(), /was rolled back/);
    assert.deepEqual(scene.get(), original);
  });

  it("SW-04: keeps its journal entry if the rollback fails, or an earlier run is unfinished", async () => {
    const lost = new SwapScene().fail("transfer", failure, 3).fail("transfer", mismatch);
    const message =
      "failed; rollback FAILED, but the original messages are in the safety backup. Rollback error: mismatch";
    await assert.rejects(lost.swap().run(), { message, hint: againHint });
    assert.deepEqual(lost.events, ["blocking", "putting-back"]);
    const resumed = new SwapScene().fail("save", failure);
    await assert.rejects(resumed.swap({ isContinued: true }).run(), /still unfinished/);
    for (const scene of [lost, resumed]) assert.deepEqual(scene.only("withdraw", "end"), []);
  });

  it("keeps a verified merge that cannot be opened", async () => {
    const scene = new SwapScene().once(update).fail(update, failure);
    await assert.rejects(scene.swap().run(), /was restored but still rejects publishes/);
    assert.deepEqual(scene.only(deletion, "withdraw"), [deletion]);
  });

  it("finishes a merge that is cancelled after the deletion, but rolls a replacement back", async () => {
    for (const [isStreamed, failures] of [
      [false, 0],
      [true, 0],
      [false, 1],
    ] as const) {
      const scene = Object.assign(new SwapScene(), { isStreamed }).fail("transfer", failure, failures);
      await scene
        .once(deletion, () => scene.cancellation.abort())
        .swap()
        .run();
      assert.equal(scene.get().state.messages, 20);
    }
    const scene = new SwapScene();
    await assert.rejects(
      scene
        .once(deletion, () => scene.cancellation.abort())
        .swap(replacement)
        .run(),
      { code: "CANCELLED" },
    );
    assert.deepEqual(scene.get(), original);
  });

  it("neither opens nor deletes the closed stream of an interrupted run", async () => {
    for (const step of [update, "save"]) {
      const scene = new SwapScene().put(unopened).fail(step, failure);
      await assert.rejects(scene.swap().run(), /nothing was changed/);
      assert.deepEqual(scene.get(), unopened);
    }
  });

  it("removes its partial restore from a name that was free, but no other client's stream", async () => {
    const partial = new SwapScene().fail("verify", failure);
    partial.streams.clear();
    await assert.rejects(partial.swap().run(), /nothing was changed/);
    assert.equal(partial.streams.size, 0);
    for (const step of [update, "save"]) {
      const scene = new SwapScene().put(rival).fail(step, failure);
      await assert.rejects(scene.swap({ live: undefined }).run(), /nothing was changed/);
      assert.deepEqual(scene.get(), rival);
    }
  });

  it("frees the name only if its single replica was placed on a dead server", async () => {
    const cases = [
      [3, {}, "RESTORE", 2],
      [1, {}, "RESTORE", 1],
      [3, replacement, "RESTORE", 1],
      [3, {}, "INFO", 1],
    ] as const;
    for (const [num_replicas, order, request, deletions] of cases) {
      const scene = new SwapScene({ num_replicas }, { isCluster: true });
      const replicas = ["n2", "n3"].slice(0, num_replicas - 1).map((name) => ({ name, current: true, active: 1 }));
      scene.put({ ...scene.get(), cluster: { name: "east", leader: "n1", replicas } });
      scene.once("transfer", () => {
        scene.on("STREAM.NAMES", () => ({ total: 1, streams: ["S"] }), 1).on(deletion, () => ({}));
        scene.fail("STREAM.INFO.S", timedOut(), 6);
        throw timedOut(`$JS.API.STREAM.${request}.S`);
      });
      await Promise.allSettled([scene.swap(order).run()]);
      assert.equal(scene.only(deletion).length, deletions);
      if (deletions === 2)
        assert.deepEqual(
          scene.transfers.map(({ scalesUp }) => scalesUp),
          [true, false],
        );
    }
  });
});

describe("the restored stream of a swap", () => {
  it("is restored again if another client created its consumers, but only while it is closed", async () => {
    const overtaken = () => ({ overtaken: ["c"] });
    const scene = new SwapScene().on("verify", overtaken);
    assert.deepEqual((await scene.swap().run()).overtaken, ["c"]);
    assert.equal(scene.transfers.length, 4);
    const unblocked = new SwapScene().fail(update, permissionError()).on("verify", overtaken);
    await unblocked.swap(replacement).run();
    assert.equal(unblocked.transfers.length, 1);
  });

  it("is restored once more if the meta leader ignored its consumers, also in a creation", async () => {
    const ignored = new RelightError("RESTORE_MISMATCH", "ignored", { context: { areConsumersIgnored: true } });
    for (const isCreation of [false, true]) {
      const scene = new SwapScene().fail("transfer", ignored, 1);
      if (isCreation) scene.streams.clear();
      const { overtaken } = await scene.swap(isCreation ? creation : {}).run();
      assert.deepEqual([scene.transfers.map(({ failsIfIgnored }) => failsIfIgnored), overtaken], [[true, false], []]);
    }
  });

  it("is restored again if the update has opened another stream", async () => {
    const scene = new SwapScene();
    await scene
      .once(update)
      .once(update, () => scene.put(rival))
      .swap()
      .run();
    assert.equal(scene.get().state.messages, 20);
  });

  it("is awaited if a cluster does not report it yet", async () => {
    const scene = new SwapScene({}, { isCluster: true });
    await scene
      .once("verify", () => scene.fail("STREAM.INFO.S", serverError(10059), 2))
      .swap()
      .run();
    assert.equal(scene.transfers.length, 1);
  });

  it("is recorded as complete before a queue opens, unless it was rolled back", async () => {
    const scene = new SwapScene({ retention: "workqueue" });
    await scene.swap().run();
    assert.deepEqual(scene.only("verify", "note complete", update), [update, "verify", "note complete", update]);
    const rolledBack = new SwapScene({ retention: "workqueue" }).fail("transfer", failure, 3);
    await assert.rejects(rolledBack.swap().run(), /was rolled back/);
    assert.deepEqual(rolledBack.only("note complete"), []);
  });

  it("retains messages for its copies before an interest stream opens", async () => {
    const scene = new SwapScene({ retention: "interest" }).put(streamInfo({ name: "C", mirror: { name: "S" } }));
    assert.match(String((await scene.swap().run()).notes), /"C" can resume/);
    assert.match(scene.writes.join(" "), /CONSUMER.CREATE.S.relight_keeps.*UPDATE.S$/);
  });

  it("is adopted from an interrupted run only if it passes verification", async () => {
    for (const [error, writes] of [
      [undefined, [update]],
      [mismatch, [deletion]],
      [failure, []],
    ] as const) {
      const scene = new SwapScene().put(unopened);
      if (error) scene.fail("verify", error, 1);
      const content = { ...scene.content, stageOf: async () => "transferred" as const };
      const [{ status }] = await Promise.allSettled([scene.swap({ ...creation, isContinued: true, content }).run()]);
      assert.deepEqual([status, scene.writes], [error === failure ? "rejected" : "fulfilled", writes]);
      assert.deepEqual([scene.sendings[0]?.isSent, scene.sendings[0]?.mayClose], [true, true]);
    }
  });

  it("SW-05: does not replace an existing stream during a creation", async () => {
    for (const isContinued of [false, true]) {
      const scene = new SwapScene();
      await assert.rejects(scene.swap({ ...creation, isContinued }).run(), nameTaken("S"));
      assert.deepEqual(scene.writes, []);
    }
  });
});

describe("the consumers of a swapped stream", () => {
  const config = { durable_name: "c", max_expires: 7e9, description: "orders" };
  const change = "CONSUMER.CREATE.S.c";
  const withWorker = () =>
    new SwapScene().put(withState(original, { consumer_count: 1 })).putConsumer("S", "c", { config, num_waiting: 1 });

  it("are held before the block, and released before the stream opens", async () => {
    for (const isFailing of [false, true]) {
      const scene = withWorker().fail("save", failure, Number(isFailing));
      await Promise.allSettled([scene.swap().run()]);
      assert.deepEqual(scene.only(change, update), [change, update, change, update]);
      assert.deepEqual(scene.consumers.get("S.c")?.config, config);
    }
  });

  it("are saved again after a merge has held them", async () => {
    const scene = withWorker();
    const { safety } = scene.job;
    await safety.saveAhead({}, [scene.get()]);
    await scene.swap({}, { safety }).run();
    assert.equal(scene.only("save").length, 2);
  });

  it("are released if an interrupted run or the backup has them held", async () => {
    const consumer = { config: held(config, 0) };
    for (const isContinued of [true, false]) {
      const scene = new SwapScene().putConsumer("S", "c", consumer);
      if (!isContinued) scene.on("prepare", () => ({ facts: { consumers: [consumer, { config }] } }));
      await scene.swap({ isContinued }).run();
      assert.deepEqual(scene.consumers.get("S.c")?.config, config);
    }
  });

  it("do not cause the block of a stream that was recreated during their hold", async () => {
    const scene = withWorker();
    await assert.rejects(
      scene
        .once(change, () => scene.put(rival))
        .swap()
        .run(),
      { code: "PLAN_OUTDATED" },
    );
    assert.deepEqual(scene.only(update), []);
  });
});

describe("the placeholder stream of a swap", () => {
  it("MG-16: exists from the start only where a controller's stream could lose messages", async () => {
    const cases = [
      [{ storage: "file" }, false, true],
      [{ storage: "file" }, true, false],
      [{ storage: "memory" }, false, false],
      [{ retention: "interest" }, true, true],
    ] as const;
    for (const [config, isCluster, isReserved] of cases) {
      for (const order of [{}, replacement]) {
        const scene = new SwapScene(config, { isCluster });
        await scene.swap(order).run();
        assert.deepEqual(
          scene.writes.slice(1, -1),
          isReserved ? [unreserve, reserve, deletion, unreserve] : [deletion],
        );
      }
    }
  });

  it("MG-16: is created after the third rival, or after the first if that is costly or can collide", async () => {
    for (const [version, order, rivals] of [
      ["2.15.0", {}, 3],
      ["2.15.0", replacement, 1],
      ["2.12.0", {}, 1],
    ] as const) {
      const scene = new SwapScene({}, { version, isCluster: true });
      scene.on(
        "transfer",
        () => scene.streams.size === 0 && scene.put(streamInfo({}, 1, 900 + scene.transfers.length)),
      );
      assert.equal((await scene.swap(order).run()).deleted.length, 1 + rivals);
    }
  });

  it("MG-16: is not created by a user who may not delete it", async () => {
    const scene = new SwapScene({ storage: "file" }).fail(unreserve, permissionError());
    await scene.swap().run();
    assert.deepEqual(scene.only(reserve), []);
  });

  it("MG-16: covers the subjects of the backup and the live stream, and never acknowledges", async () => {
    const scene = new SwapScene({ storage: "file" }).put(streamInfo({ subjects: ["live", "other"] }));
    let config: Record<string, unknown> = {};
    await scene
      .once(reserve, (body) => {
        config = body;
      })
      .swap(replacement)
      .run();
    assert.match(String(config.subjects), /^_RELIGHT\.ORIGIN\.(\w+),s\.\1,live$/);
    assert.equal(config.no_ack, true);
  });

  it("is deleted even if its creation timed out, or the swap gives up", async () => {
    const scene = new SwapScene({ storage: "file" }).fail(reserve, timedOut());
    await assert.rejects(scene.fail(deletion, failure).swap(replacement).run(), /nothing was changed/);
    assert.deepEqual(scene.only(reserve, unreserve), [unreserve, reserve, unreserve]);
  });

  it("is taken over from an interrupted run", async () => {
    const scene = new SwapScene({ storage: "file" }).put(streamInfo({ name: "LEFT" }), streamInfo({ name: "OTHER" }));
    await scene
      .swap(
        {},
        {
          placeholders: new Map([
            ["T", "OTHER"],
            ["S", "LEFT"],
          ]),
        },
      )
      .run();
    assert.deepEqual(scene.writes, [update, deletion, "STREAM.DELETE.LEFT", update]);
  });

  it("MG-16: makes way if the restore hits a limit, or the server is 2.9", async () => {
    const full = new SwapScene({ storage: "file" }).fail("transfer", serverError(ApiErrorCode.streamsLimit), 1);
    await full.swap({ ...replacement, isContinued: true }).run();
    assert.deepEqual(full.only(reserve, unreserve, "transfer").slice(1), [reserve, "transfer", unreserve, "transfer"]);
    const old = new SwapScene({ storage: "file" }, { version: "2.9.25" });
    await old.swap().run();
    assert.deepEqual(old.only(reserve, unreserve, "transfer").slice(1), [reserve, unreserve, "transfer"]);
  });

  function unansweredRestore({ isNameTaken = false, isCollisionFree = false }): SwapScene {
    const scene = new SwapScene({}, { version: "2.11.8", isCluster: true });
    const timeOut = (): never => {
      if (isNameTaken) scene.put(streamInfo({ subjects: ["_RELIGHT.RESTORED.s"] }));
      throw new RelightError("TIMEOUT", "timed out", {
        context: { subject: "$JS.API.STREAM.RESTORE.S", isCollisionFree },
      });
    };
    return scene.on("transfer", timeOut, 1);
  }

  it("repeats an unanswered restore that has not taken the name, or that a 2.15 meta leader got", async () => {
    for (const scene of [unansweredRestore({}), unansweredRestore({ isNameTaken: true, isCollisionFree: true })]) {
      await scene.swap().run();
      assert.deepEqual(scene.only("transfer", "verify"), ["transfer", "transfer", "verify"]);
    }
  });

  it("stops the swap if a creation may have collided with it", async () => {
    const inUse = new RelightError("STREAM_EXISTS", "exists", { context: { errCode: ApiErrorCode.streamNameInUse } });
    const recreated = new SwapScene({ storage: "file" });
    const scenes = [
      recreated.once(deletion, () => recreated.once("STREAM.INFO.S", () => recreated.put(rival))),
      new SwapScene({ storage: "file" }).fail("transfer", inUse, 1),
      unansweredRestore({ isNameTaken: true }),
    ];
    for (const scene of scenes) {
      await assert.rejects(scene.swap().run(), { context: { stream: "S", isCollision: true } });
      assert.deepEqual(scene.only(deletion, "withdraw", "verify"), [deletion]);
    }
  });

  it("is recognised only for its own stream", () => {
    const id = "a".repeat(22);
    const placeholder = (name: string) => streamInfo(placeholderOf({ ...original.config, name }, id));
    const probe = streamInfo({ ...placeholderOf(original.config, "b".repeat(22)), max_msgs: -1 });
    const lookalike = streamInfo({ name: `S_relight_${"c".repeat(22)}`, no_ack: true, max_msgs: 1 });
    const partial = streamInfo({ description: interimNames.description(id), no_ack: true, max_msgs: 1 });
    const target = {
      streams: [partial, lookalike, probe, placeholder("S2"), placeholder("S")],
    } as unknown as RestoreTarget;
    assert.deepEqual([...leftPlaceholders(target, ["S", "S22"])], [["S", `S_relight_${id}`]]);
    assert.deepEqual(temporaryOf(target, "S"), [probe.config.name, `S_relight_${id}`]);
  });
});
