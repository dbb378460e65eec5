import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { backupOf, planFor, targetOf } from "../../../test/support/swap-model/fake-backup.ts";
import {
  FakeServer,
  permissionError,
  second,
  serverError,
  streamInfo,
  timedOut,
  unlimitedAccount,
  withState,
} from "../../../test/support/swap-model/fake-server.ts";
import { SwapScene } from "../../../test/support/swap-model/swap-scene.ts";
import { apiError } from "../../jetstream/api-error.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import { setAside } from "../../jetstream/set-aside-config.ts";
import { replicaWait } from "../plan/replicas-behind.ts";
import type { ExecutedRestore } from "../send/execute-restore.ts";
import { RestoredOrigins } from "../send/restored-origins.ts";
import { requireRestorable } from "../swap/may-restore.ts";
import { prepareRollback } from "../swap/rollback.ts";
import type { Sending } from "../swap/swap-order.ts";
import { verifyCapacity } from "../swap/verify-capacity.ts";
import { Replacement } from "./replacement.ts";

const deletion = "STREAM.DELETE.S";
const trialRestore = "STREAM.RESTORE.S";

async function replace(scene: SwapScene, { isHalfMade = false } = {}): Promise<ExecutedRestore> {
  const job = { ...scene.job, origins: new RestoredOrigins(), wait: replicaWait(), isHalfMade: () => isHalfMade };
  const replacement = await Replacement.prepare(scene.context, job, await planFor(targetOf(scene)));
  return await replacement.finish();
}

/** Rejects a trial restore, but not the empty request that tests the permission. */
const rejectConfig = (body: Record<string, unknown>): void => {
  if (body.config) throw serverError(ApiErrorCode.invalidStreamConfig);
};

describe("a replacement", () => {
  it("restores the stream closed, and ends its journal entry after opening it", async () => {
    const scene = new SwapScene();
    const { safety, info } = await replace(scene);
    const expected = ["save", "STREAM.UPDATE.S", "keep", "note saved", deletion, "verify", "STREAM.UPDATE.S", "end"];
    assert.deepEqual(scene.only(...expected), expected);
    assert.deepEqual([safety, info.config.subjects, info.state.messages], ["saved-1", ["s.>"], 20]);
  });

  it("restores the stream open for a user who may not update it", async () => {
    const { info } = await replace(new SwapScene().fail("STREAM.UPDATE.S", permissionError()));
    assert.deepEqual([info.config.subjects, info.state.messages], [["s.>"], 20]);
  });

  it("changes nothing if the user may not restore, or the server rejects the backup", async () => {
    const cases = [
      [new SwapScene().fail(trialRestore, permissionError(), 1), "PERMISSION_DENIED"],
      [new SwapScene().fail("$JS.SNAPSHOT.RESTORE.S.", permissionError()), "PERMISSION_DENIED"],
      [new SwapScene().on(trialRestore, rejectConfig, 2), "RESTORE_REFUSED"],
      [new SwapScene().fail(trialRestore, serverError(ApiErrorCode.invalidJson), 2), "RESTORE_REFUSED"],
      [new SwapScene().fail(trialRestore, timedOut(), 2), "TIMEOUT"],
    ] as const;
    for (const [scene, code] of cases) {
      await assert.rejects(replace(scene), { code });
      assert.deepEqual(scene.writes, []);
    }
  });

  it("requires a possible rollback, unless the old stream is a partial restore", async () => {
    const withoutRollback = (): SwapScene => {
      const scene = new SwapScene();
      return scene.once("save", () => scene.on(trialRestore, rejectConfig));
    };
    const scene = withoutRollback();
    await assert.rejects(replace(scene), { code: "RESTORE_REFUSED" });
    assert.deepEqual(scene.writes, []);
    await replace(withoutRollback(), { isHalfMade: true });
  });

  it("tests the permission to purge with a request that no server executes", async () => {
    const scene = new SwapScene();
    const prepared = await planFor(targetOf(scene), withState(streamInfo(), { first_seq: 2, messages: 4 }));
    const purges: unknown[] = [];
    scene.on("STREAM.PURGE.S", (body) => purges.push(body));
    await requireRestorable(scene.session, { ...prepared, plan: { ...prepared.plan, route: "by-message" } });
    assert.deepEqual(purges, [{ filter: "_RELIGHT.PERMISSION", seq: 1, keep: 1 }]);
  });

  it("SW-02: does not delete a stream that another client has created or restored since the plan", async () => {
    const blocked = streamInfo({ subjects: ["_RELIGHT.BLOCKED.s.>"] }, 2, 900);
    for (const [stream, isByRestore] of [
      [streamInfo({}, 2, 900), false],
      [blocked, false],
      [streamInfo({}, 21, 10), true],
    ] as const) {
      const scene = new SwapScene();
      scene.once("confirm lock", () => scene.put(stream)).on("read journal", () => isByRestore, 1);
      await assert.rejects(replace(scene), { code: "PLAN_OUTDATED" });
      assert.deepEqual(scene.only(deletion, "end"), []);
    }
  });

  it("continues after a race for the lock, but only if the stream is unchanged", async () => {
    const contested = () => new SwapScene().on("check lock", () => true, 1);
    assert.equal((await replace(contested())).info.state.messages, 20);
    await assert.rejects(replace(contested().fail("keep", timedOut())), /nothing was changed/);
    for (const stream of [streamInfo({}, 6), streamInfo({ max_msgs: 9 }), { ...streamInfo(), created: second(99) }]) {
      const scene = contested();
      await assert.rejects(replace(scene.once("confirm lock", () => scene.put(stream))), { code: "PLAN_OUTDATED" });
      assert.deepEqual(scene.writes, []);
    }
  });

  it("SW-04: takes over a stream that another restore has left blocked", async () => {
    const scene = new SwapScene();
    scene.once("note saved", () => scene.on("read journal", () => true, 1));
    assert.equal((await replace(scene)).info.state.messages, 20);
  });
});

describe("the plan of a rollback", () => {
  const original = streamInfo({ max_bytes: 4_096, max_age: 1e9 });
  async function planRollback(mayClose: boolean, max_streams = -1) {
    const info = { ...original, config: setAside(original.config, "blocked") };
    const sending = { taken: [{ info, saved: { source: backupOf(info) } }], mayClose } as unknown as Sending;
    const account = { ...unlimitedAccount, streams: 5, limits: { ...unlimitedAccount.limits, max_streams } };
    const { plan, content } = await prepareRollback(sending, { ...targetOf(new FakeServer()), account });
    return [plan.action, content.basis, plan.config.subjects, plan.config.max_bytes];
  }

  it("is verified, and closes the stream only if it can be opened again", async () => {
    assert.deepEqual(await planRollback(true), ["merge", "verified", ["_RELIGHT.RESTORED.s.>"], -1]);
    assert.deepEqual(await planRollback(false), ["merge", "verified", ["s.>"], 4_096]);
  });

  it("is not refused because of an estimate of the account's limits", async () => {
    assert.equal((await planRollback(true, 1))[0], "merge");
  });
});

it("the capacity check deletes only its own temporary stream, and refuses if there is no space", async () => {
  const full = apiError("", { code: 400, err_code: ApiErrorCode.noPeers, description: "insufficient storage" });
  const check = (server: FakeServer) =>
    verifyCapacity(server.context, server, streamInfo(), { grows: 2 ** 30, stages: 0 });
  const cluster = () => new FakeServer({ isCluster: true }).put(streamInfo());
  for (const server of [cluster(), cluster().fail("STREAM.CREATE.", timedOut())]) {
    await check(server);
    assert.deepEqual(
      server.writes,
      ["DELETE", "CREATE", "DELETE"].map((verb) => `STREAM.${verb}.S_relight_ID`),
    );
  }
  await assert.rejects(check(cluster().fail("STREAM.CREATE.", full, 1)), { code: "RESTORE_REFUSED" });
});
