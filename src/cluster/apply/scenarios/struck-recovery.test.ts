/** A recovery during which more goes wrong. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { assertRecovered, showEvent, stepsDone } from "../../../../test/support/cluster-harness/recovery-outcome.ts";
import { assertSameStream } from "../../../../test/support/compare-streams.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { publishOne } from "../../../../test/support/publish.ts";
import { RecoveryCluster } from "../../../../test/support/recovery-cluster.ts";
import { createStream } from "../../../../test/support/stream-setup.ts";
import { widens } from "../../../../test/support/tested-versions.ts";
import type { StreamConfig } from "../../../jetstream/api-types.ts";

describe("a recovery during which more goes wrong", () => {
  it("CA-08, CA-09, 2.15: a node dies and one restore is refused: all other steps are done, and another run does the rest", async () => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 5 });
    const [victim = "", , , ...rest] = [...(await on.fillReplicated("ORDERS", 3)), "n1", "n2", "n3", "n4", "n5"];
    const homes = await on.homes("ORDERS");
    const second = rest.find((name) => !homes.includes(name)) ?? assert.fail();
    await on.fillOneOn(victim, "ONE");
    await on.fillOneOn(victim, "TWO");
    const mirror = { name: "COPY", mirror: { name: "ONE" }, placement: { tags: [`node:${victim}`] } };
    await createStream(on.nc, mirror);
    const { config } = await on.session.api.streamInfo("COPY");
    const { placement: _, ...anywhere } = config;
    await on.session.api.updateStream(anywhere as typeof config);
    while ((await on.session.api.streamInfo("COPY")).state.last_seq < 400) await sleep(50);
    await on.goodDay();
    const before = await on.contents("ORDERS", "TWO", "ONE", "COPY");
    await on.cluster.wipe(victim);
    await on.reconnect();
    await on.elected("ORDERS");

    // When the stub of ONE is gone, another stream takes its subjects. Another node dies before the first restore, and
    // returns late.
    const trouble: Promise<unknown>[] = [];
    const ended = new Set<string>();
    const backups = [on.at("all")];
    const living = homes.find((name) => name !== victim);
    const rival = {
      name: "RIVAL",
      subjects: ["one.>"],
      placement: { tags: [`node:${living}`] },
    } as unknown as StreamConfig;
    let isRelaunching = false;
    const relaunch = (): void => {
      if (isRelaunching) return;
      isRelaunching = true;
      trouble.push(Promise.all(trouble).then(() => on.cluster.node(second).launch()));
    };
    const outcome = await on.recover(
      { gone: [victim] },
      { backups, maxWaitMs: 120_000 },
      {
        onEvent: (event) => {
          showEvent(event);
          // A race: if the recovery notices the dead node before it restores TWO, it waits for that node first.
          if (event.kind === "waiting" && event.step.id === `wait:server:${second}`) relaunch();
          if (event.kind !== "step-ended" || event.step.state !== "done") return;
          const { id } = event.step;
          // A restore that is placed on the dead node leaves another stub.
          if (ended.has(id)) return;
          ended.add(id);
          if (id === "delete-stub:APP/ONE") trouble.push(eventually(() => on.session.api.createStream(rival)));
          if (id === "delete-stub:APP/TWO")
            trouble.push(Promise.all(trouble).then(() => on.cluster.node(second).kill()));
          if (id === "restore:APP/TWO") relaunch();
        },
      },
    );
    await Promise.all(trouble);
    const said = JSON.stringify({
      ...outcome,
      plan: null,
      steps: outcome.steps.map(({ id, state, error }) => [id, state, error]),
    });
    assert.equal(trouble.length, 3, said);
    assert.equal(outcome.status, "failed", said);
    assert.deepEqual(outcome.failed, ["restore:APP/ONE"], said);
    const done = outcome.steps.filter(({ state }) => state === "done").map(({ id }) => id);
    assert.ok(done.includes("restore:APP/TWO"), said);
    // The mirror was deleted, so it comes back although its origin is still missing.
    assert.ok(done.includes("restore:APP/COPY"), said);
    const [copied = "", flow = "", owed = "", ...more] = outcome.left.map(({ text }) => text);
    assert.match(copied, /^APP\/COPY was lost and restarted copying/);
    assert.match(flow, /^APP\/COPY mirrors APP\/ONE/);
    assert.match(owed, /^APP\/ONE: .* \(400 messages\) has not been restored yet$/);
    assert.deepEqual(more, []);

    await on.session.api.deleteStream("RIVAL");
    await on.reconnect();
    const again = await on.recover({ gone: [victim] }, { backups, accept: ["APP/RIVAL"] });
    assert.deepEqual(
      [stepsDone(again), again.left.map(({ step }) => step)],
      [["restore:APP/ONE"], ["ask:flow:APP/COPY"]],
    );
    const after = await on.contents("ORDERS", "TWO", "ONE", "COPY");
    for (const [index, stream] of before.entries()) {
      assertSameStream(stream, after[index] ?? assert.fail(), { rolledBackToAckFloor: stream.name !== "ORDERS" });
    }
    await publishOne(on.nc, { subject: "one.a", payload: "later" });
    await eventually(async () => assert.equal((await on.session.api.streamInfo("COPY")).state.last_seq, 401));
  });

  it(
    "CA-09, 2.15: the meta leader dies when it is asked for a removal: the next leader is asked again",
    widens,
    async () => {
      await using on = await RecoveryCluster.start({ version: "2.15", size: 5 });
      const homes = await on.fillReplicated("ORDERS", 3);
      const [victim = ""] = homes;
      const leader = ["n1", "n2", "n3", "n4", "n5"].find((name) => !homes.includes(name)) ?? assert.fail();
      await on.fillOneOn(victim, "ONE");
      const leads = async (): Promise<boolean> => {
        const { meta } = await on.probe();
        return "leader" in meta && meta.leader === leader;
      };
      // The request may be refused, and another server may win.
      await eventually(async () => {
        if (await leads()) return;
        await on.system.request("$JS.API.META.LEADER.STEPDOWN", JSON.stringify({ placement: { preferred: leader } }));
        assert.fail(`${leader} does not lead yet`);
      }, 3_000);
      await on.goodDay();
      const before = await on.contents("ORDERS", "ONE");
      await on.cluster.wipe(victim);
      await on.reconnect();
      await on.elected("ORDERS");
      assert.ok(await leads());

      const trouble: Promise<unknown>[] = [];
      const changes: string[] = [];
      const outcome = await on.recover(
        { gone: [victim] },
        { backups: [on.at("all")], maxWaitMs: 120_000 },
        {
          onEvent: (event) => {
            showEvent(event);
            if (event.kind === "changed") changes.push(...event.changes);
            const removal = event.kind === "step-begun" && event.step.id === `peer-remove:${victim}`;
            if (removal && trouble.length === 0) trouble.push(on.cluster.node(leader).kill());
            if (event.kind === "step-ended" && event.step.id === "restore:APP/ONE" && trouble.length === 1) {
              trouble.push(on.cluster.node(leader).launch());
            }
          },
        },
      );
      await Promise.all(trouble);
      assertRecovered(outcome);
      // Either the same request reached the next leader, or the first failure said nothing about the step.
      const removals = outcome.steps.filter(({ kind }) => kind === "peer-remove").map(({ state }) => state);
      assert.ok(["done", "unknown,done"].includes(removals.join()), removals.join());
      if (removals.length > 1) assert.match(changes.join(), new RegExp(`${leader} stopped responding`));
      const after = await on.contents("ORDERS", "ONE");
      for (const [index, stream] of before.entries()) {
        assertSameStream(stream, after[index] ?? assert.fail(), { rolledBackToAckFloor: stream.name !== "ORDERS" });
      }
    },
  );
});
