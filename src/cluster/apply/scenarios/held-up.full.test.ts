/** Troubles that must not keep a lost stream from coming back, nor keep the operator waiting. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { assertRecovered, showEvent, stepsDone } from "../../../../test/support/cluster-harness/recovery-outcome.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { RecoveryCluster } from "../../../../test/support/recovery-cluster.ts";
import { createStream } from "../../../../test/support/stream-setup.ts";
import { RelightError } from "../../../errors.ts";
import type { RecoveryEvent } from "../recovery-request.ts";

const messagesOf = async (on: RecoveryCluster, stream: string): Promise<number> =>
  (await on.session.api.streamInfo(stream)).state.messages;

describe("a recovery that is held up", () => {
  it("CA-19: restores an origin although the stub of its mirror cannot be deleted", async ({ mock }) => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 4 });
    await on.fillOneOn("n4", "ONE");
    await createStream(on.nc, { name: "COPY", mirror: { name: "ONE" }, placement: { tags: ["node:n4"] } });
    const { placement: _, ...anywhere } = (await on.session.api.streamInfo("COPY")).config;
    await on.session.api.updateStream(anywhere);
    await eventually(async () => assert.equal(await messagesOf(on, "COPY"), 400));
    await on.goodDay();
    await on.cluster.wipe("n4");
    await on.reconnect();
    await on.elected();
    const { api } = on.session;
    const request = api.request.bind(api);
    mock.method(api, "request", (...words: Parameters<typeof request>) =>
      words[0] === "STREAM.DELETE.COPY" ? Promise.reject(new RelightError("API_ERROR", "refused")) : request(...words),
    );
    const outcome = await on.recover({ gone: ["n4"] }, { backups: [on.at("all")] }, { onEvent: showEvent });
    assert.deepEqual([outcome.status, outcome.failed], ["failed", ["delete-stub:APP/COPY"]]);
    assert.equal(await messagesOf(on, "ONE"), 400);
  });

  for (const version of ["2.10", "2.15"]) {
    it(`CP-68, ${version}: restores the stream of a removed server that returns at once, and does not wait for it`, async () => {
      await using on = await RecoveryCluster.start({ version, size: 4 });
      await on.fillOneOn("n4", "ONE");
      await on.goodDay();
      await on.cluster.node("n4").kill();
      await on.reconnect();
      await on.elected();
      on.system.subscribe("$JS.API.SERVER.REMOVE", { max: 1, callback: () => void on.cluster.node("n4").launch() });
      const waits: string[] = [];
      const onEvent = (event: RecoveryEvent): void => {
        showEvent(event);
        if (event.kind === "waiting") waits.push(event.step.id);
      };
      const outcome = await on.recover({ gone: ["n4"] }, { backups: [on.at("all")] }, { onEvent });
      assert.deepEqual(outcome.failed, [], outcome.summary);
      assert.ok(!waits.includes("wait:returned:n4"));
      assert.equal(await messagesOf(on, "ONE"), 400);
    });
  }

  it("waits for a restored consumer that the cluster assigns only at its third try", async ({ mock }) => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 4 });
    await on.fillOneOn("n4", "ONE");
    await on.goodDay();
    await on.cluster.wipe("n4");
    await on.reconnect();
    await on.elected();
    const { api } = on.session;
    const consumers = api.consumers.bind(api);
    let firstSeen: number | undefined;
    mock.method(api, "consumers", async (stream: string) => {
      const list = await consumers(stream);
      if (list.consumers.length > 0) firstSeen ??= Date.now();
      return firstSeen && Date.now() < firstSeen + 10_000 ? { ...list, consumers: [] } : list;
    });
    const outcome = await on.recover({ gone: ["n4"] }, { backups: [on.at("all")] }, { onEvent: showEvent });
    assert.ok(firstSeen, "the restore has not listed the consumers");
    assert.deepEqual(outcome.failed, [], outcome.summary);
  });

  it("CP-68: plans again if the old copy answers once in the place of the stub", async ({ mock }) => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 4 });
    await on.fillOneOn("n4", "ONE");
    await on.goodDay();
    const old = await on.session.api.streamInfo("ONE");
    await on.cluster.node("n4").kill();
    await on.reconnect();
    await on.elected();
    let deletions = 0;
    const onEvent = (event: RecoveryEvent): void => {
      showEvent(event);
      if (event.kind !== "step-begun" || event.step.kind !== "delete-stub" || deletions++ > 0) return;
      mock.method(on.session.api, "request", async () => old, { times: 1 });
    };
    const outcome = await on.recover({ gone: ["n4"] }, { backups: [on.at("all")] }, { onEvent });
    assert.equal(outcome.steps[1]?.error?.code, "PLAN_OUTDATED");
    assertRecovered(outcome);
    assert.equal(await messagesOf(on, "ONE"), 400);
  });

  it("CP-37: with one server left, brings every stream back and says how many new servers are needed", async () => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 3 });
    await on.fillReplicated("ORDERS", 3);
    await on.fillOneOn("n2", "TWO");
    await on.fillOneOn("n3", "THREE");
    await on.goodDay();
    for (const server of ["n2", "n3"]) await on.cluster.wipe(server);
    await on.reconnect();
    const outcome = await on.recover({ gone: ["n2", "n3"] }, { backups: [on.at("all")] }, { onEvent: showEvent });
    assert.ok(stepsDone(outcome).includes("peer-remove:n3"), outcome.summary);
    assert.deepEqual(
      outcome.left.map(({ text }) => /Add 2 servers/.test(text)),
      [true],
      JSON.stringify(outcome.left),
    );
    for (const stream of ["ORDERS", "TWO", "THREE"]) assert.equal(await messagesOf(on, stream), 400);
  });
});
