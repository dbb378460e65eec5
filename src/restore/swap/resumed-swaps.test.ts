import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import {
  serverError,
  skipSystemSleeps,
  streamInfo,
  timedOut,
  withState,
} from "../../../test/support/swap-model/fake-server.ts";
import { SwapScene } from "../../../test/support/swap-model/swap-scene.ts";
import { RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import { keepAtOrigins } from "./keep-at-origins.ts";
import { prepareRollback } from "./rollback.ts";
import { ServerSteps } from "./server-steps.ts";
import type { SwapArchives } from "./swap-job.ts";

const deletion = "STREAM.DELETE.S";
const update = "STREAM.UPDATE.S";
const reserve = "STREAM.CREATE.S_relight_ID";
const failure = new RelightError("RESTORE_FAILED", "failed");
const closedSubjects = { subjects: ["_RELIGHT.RESTORED.s.>"] };
const rival = streamInfo({}, 2, 900);

beforeEach(skipSystemSleeps);
afterEach(() => mock.reset());

describe("a resumed swap", () => {
  it("adds missing replicas and awaits a quorum before it opens a complete stream", async () => {
    const group = (current: boolean) => ({
      cluster: { name: "east", leader: "n1", replicas: [{ name: "n2", current, active: 0 }] },
    });
    for (const [num_replicas, expected] of [
      [1, ["closed 3", "quorum", "open 3"]],
      [3, ["quorum", "open 3"]],
    ] as const) {
      const scene = new SwapScene({ num_replicas: 3 }, { isCluster: true }).put({
        ...streamInfo({ ...closedSubjects, num_replicas }),
        ...group(false),
      });
      const events: string[] = [];
      scene.on(update, (config) => void events.push(`${holderOf(streamInfo(config)).kind} ${config.num_replicas}`));
      scene
        .on("STREAM.INFO.S", () => {}, 3)
        .once("STREAM.INFO.S", () => {
          scene.put({ ...scene.get(), ...group(true) });
          events.push("quorum");
        });
      await scene.swap({ work: "open", isContinued: true }).run();
      assert.deepEqual([events, scene.only(deletion)], [expected, []]);
    }
  });

  it("reserves a free name where that is needed, and sends no deletion for it", async () => {
    for (const [retention, isContinued, expected] of [
      ["interest", true, [reserve]],
      ["interest", false, []],
      ["limits", true, []],
    ] as const) {
      const scene = new SwapScene({ retention }, { version: "2.12.0", isCluster: true });
      scene.streams.clear();
      await scene.swap({ isContinued }).run();
      assert.deepEqual([scene.only(reserve, deletion), scene.clock.time], [expected, 1_000_000]);
    }
  });

  it("does not take a partial restore for a controller's stream", async () => {
    for (const [retention, isContinued] of [
      ["limits", true],
      ["interest", false],
    ] as const) {
      const scene = new SwapScene({ retention }, { version: "2.12.0", isCluster: true }).put(
        streamInfo(closedSubjects),
      );
      await scene.swap({ isContinued, live: undefined }).run();
      // The pause lets a controller's creation finish before the restore begins.
      assert.deepEqual([scene.only(reserve, deletion, "save"), scene.clock.time], [[deletion], 1_000_400]);
    }
  });

  it("gives up without changes if the name is still free", async () => {
    const scene = new SwapScene().fail("prepare", failure).fail("CONSUMER.", serverError(10059));
    scene.streams.clear();
    await assert.rejects(scene.swap({ isContinued: true }).run(), /previous restore is still unfinished/);
    assert.deepEqual(scene.writes, []);
  });

  it("frees an orphaned name in a cluster, but not the name that its own transfer has reserved", async () => {
    const leaderless = { ...streamInfo(closedSubjects), cluster: {} };
    const scene = Object.assign(new SwapScene({}, { isCluster: true }), { isStreamed: true });
    scene
      .put(leaderless)
      .fail("STREAM.MSG.", timedOut())
      .once("transfer", () => scene.put(leaderless));
    await assert.rejects(scene.swap({ work: "create", keeps: false, live: undefined, isContinued: true }).run(), {
      code: "STREAM_OFFLINE",
    });
    assert.deepEqual(scene.only(deletion, "transfer"), [deletion, "transfer"]);
  });

  it("reports an origin that still retains messages, and leaves origins and copies alone in a creation", async () => {
    for (const work of ["swap", "create"] as const) {
      const scene = new SwapScene({ retention: "interest", sources: [{ name: "O" }] });
      scene.put(streamInfo({ name: "O", retention: "interest", sources: [{ name: "S" }] })).streams.delete("S");
      await keepAtOrigins(scene.api, scene.config);
      const { notes } = await scene.swap({ work }).run();
      if (work === "create") assert.deepEqual([notes, scene.events], [[], []]);
      else assert.match(String(notes), /"O" is still retaining messages/);
    }
  });
});

describe("a swap with concurrent clients", () => {
  const withConsumer = (info: StreamInfo) => withState(info, { consumer_count: 1 });
  const withWorker = () => new SwapScene().put(withConsumer(streamInfo())).putConsumer("S", "c", { num_waiting: 1 });

  it("does not block a stream that has changed while its consumers were drained", async () => {
    for (const [planned, changed] of [
      [streamInfo(), streamInfo({ max_msgs: 9 })],
      [undefined, rival],
    ] as const) {
      const scene = withWorker();
      const steps = new ServerSteps(scene.context, scene.job, { ...scene.order, live: planned });
      scene.once("CONSUMER.CREATE.S.c", () => scene.put(changed));
      await steps.look();
      await steps.block();
      assert.deepEqual(scene.only(update), []);
    }
  });

  it("keeps a configuration change from that time when a replacement gives up", async () => {
    const scene = withWorker().fail("save", failure);
    scene.once("CONSUMER.CREATE.S.c", () => scene.put(streamInfo({ max_msgs: 9 })));
    await assert.rejects(scene.swap({ keeps: false }).run(), /nothing was changed; a client resumed/);
    assert.equal(scene.get().config.max_msgs, 9);
  });

  it("reports the pull requests that its deletion has interrupted", async () => {
    const { workers } = await withWorker().swap().run();
    assert.match(String((await workers?.findings)?.notes), /were interrupted/);
  });

  it("reuses an early safety backup unless a merge has held consumers", async () => {
    for (const [scene, keeps] of [
      [new SwapScene(), true],
      [withWorker(), false],
    ] as const) {
      const { safety } = scene.job;
      await safety.saveAhead({}, [scene.get()]);
      await scene.swap({ keeps }, { safety }).run();
      assert.deepEqual(scene.only("save"), ["save"]);
    }
  });

  it("does not wait for the server turn inside a transfer, which already holds it", async () => {
    const scene = Object.assign(new SwapScene(), { isStreamed: true });
    await scene.swap().run();
    assert.deepEqual(scene.only("take turn", deletion), [deletion]);
  });

  it("offers a transfer only a stream that was created after the deletion, and is blocked and saved", async () => {
    const scene = Object.assign(new SwapScene(), { isStreamed: true });
    const findLatecomer = async () => await scene.sendings[0]?.findLatecomer();
    const executeRestore: SwapArchives["executeRestore"] = async (_, __, { beforeRequest }) => {
      assert.equal(await findLatecomer(), undefined);
      await beforeRequest?.();
      scene.put(streamInfo(closedSubjects));
      assert.equal(await findLatecomer(), undefined);
      scene.put(rival).once(update, () => scene.once("read journal", () => scene.put(rival)));
      await assert.rejects(findLatecomer(), { code: "SOURCE_CHANGED" });
      throw failure;
    };
    const steps = new ServerSteps(
      scene.context,
      { ...scene.job, archives: { prepareRollback, executeRestore } },
      scene.order,
    );
    for (const step of ["look", "block", "look", "save", "look"] as const) await steps[step]();
    await assert.rejects(steps.restore(), failure);
    assert.deepEqual(scene.only("save"), ["save"]);
  });
});
