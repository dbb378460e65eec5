import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  dropRequest,
  MemoryJetStream,
  precededBy,
  refuse,
} from "../../../../test/support/memory-jetstream/memory-jetstream.ts";
import { errorReply } from "../../../../test/support/memory-jetstream/memory-stream.ts";
import { MergeScene } from "../../../../test/support/memory-jetstream/merge-scene.ts";
import { targetOf } from "../../../../test/support/swap-model/fake-backup.ts";
import { FakeServer } from "../../../../test/support/swap-model/fake-server.ts";
import { SleeplessClock } from "../../../../test/support/test-clock.ts";
import { ApiErrorCode } from "../../../jetstream/api-error-codes.ts";
import type { StreamConfig } from "../../../jetstream/api-types.ts";
import { prepareRestore } from "../../plan/prepare-restore.ts";
import { verifyRestore } from "../../plan/read-content.ts";
import { publishRestore } from "./publish-restore.ts";

// The backup has a gap at its start, in its middle and at its end.
const scene = new MergeScene();
scene.publish(6);
scene.stream.remove(1, 3, 6);
scene.stream.setConsumer("worker", 0);
const source = scene.source(await scene.backUp());
const prepared = await verifyRestore(
  prepareRestore(source, await source.describe(), targetOf(new FakeServer()), { ifExists: "fail" }),
  {},
);

class Target extends MemoryJetStream {
  readonly clock = new SleeplessClock();
  readonly abort = new AbortController();

  get stream() {
    return this.streams.get("ORDERS")!;
  }

  async restore(route: "by-message" | "through-mirror", settings: Partial<StreamConfig> = {}): Promise<string[]> {
    const plan = { ...prepared.plan, route, config: { ...prepared.plan.config, ...settings } };
    this.clock.every = () => () => {};
    const context = { clock: this.clock, signal: this.abort.signal };
    return [...(await publishRestore(this.session, { ...prepared, plan }, context)).notes];
  }

  /** Each poll takes 20 s, during which the mirror copies one message, up to the sequence `last`. */
  mirrorSlowly({ last = 5, dropped = 0 } = {}): void {
    const copyNext = (): void => {
      const origin = this.streams.get(this.stream?.config.mirror?.name ?? "");
      if (!origin) return;
      assert.equal(origin.consumers.size, 0);
      this.clock.time += 20_000;
      assert.ok(this.clock.time < 600_000, "the restore waits forever");
      const next = origin.messages.find(({ seq }) => seq > this.stream.lastSequence && seq <= last);
      if (!next) return;
      this.stream.lastSequence = next.seq;
      if (next.seq !== dropped) this.stream.messages.push(next);
    };
    this.intercept(/STREAM.INFO.ORDERS$/, precededBy(copyNext), { times: Number.POSITIVE_INFINITY });
  }

  assertRestored(sequences = [2, 4, 5]): void {
    const { messages, lastSequence, config } = this.stream;
    assert.deepEqual(
      messages.map(({ seq, subject, payload }) => `${seq} ${subject} ${payload}`),
      sequences.map((seq) => `${seq} orders.a m${seq}`),
    );
    assert.deepEqual([lastSequence, config.subjects, [...this.streams.keys()]], [6, ["orders.>"], ["ORDERS"]]);
  }
}

describe("a restore that fills gaps with placeholder messages", () => {
  it("keeps all sequences, and purges only the placeholders", async () => {
    for (const version of ["2.9.25", "2.12.0"]) {
      const target = new Target(version);
      await target.restore("by-message");
      target.assertRestored();
    }
  });

  it("removes its stream if the last placeholder is rejected, the purge fails or a sequence is taken", async () => {
    const faults: ((target: Target) => void)[] = [
      (target) => target.intercept(/GAP/, refuse, { skip: 1 }),
      (target) => target.intercept(/PURGE/, refuse, { skip: 1 }),
      (target) =>
        target.intercept(
          /GAP/,
          precededBy(() => target.stream.lastSequence++),
        ),
    ];
    for (const inject of faults) {
      const target = new Target();
      inject(target);
      await assert.rejects(target.restore("by-message"), { code: "RESTORE_FAILED" });
      assert.equal(target.streams.size, 0);
    }
  });
});

describe("a restore through a mirror", () => {
  it("waits for a slow copy, keeps the timestamps, and deletes the temporary stream last", async () => {
    const target = new Target("2.12.0");
    target.mirrorSlowly();
    await target.restore("through-mirror");
    target.assertRestored();
    assert.deepEqual(target.stream.messages, scene.stream.messages);
    assert.match(target.changes.at(-1)!, /^STREAM.DELETE.ORDERS_relight_/);
  });

  it("accepts that a work queue is consumed during the copy", async () => {
    const target = new Target("2.12.0");
    target.mirrorSlowly({ dropped: 2 });
    await target.restore("through-mirror", { retention: "workqueue" });
    target.assertRestored([4, 5]);
  });

  it("removes both streams if the copy stalls, skips a message or is cancelled", async () => {
    for (const fault of [{ last: 4 }, { dropped: 4 }, undefined]) {
      const target = new Target("2.12.0");
      target.mirrorSlowly(fault ?? { last: 0 });
      if (!fault)
        target.intercept(
          /STREAM.CREATE/,
          precededBy(() => target.abort.abort()),
        );
      await assert.rejects(target.restore("through-mirror"), fault ? /stopped copying/ : { code: "CANCELLED" });
      assert.equal(target.streams.size, 0);
    }
  });

  it("falls back to publishing if the server lacks capacity", async () => {
    const target = new Target("2.12.0");
    target.intercept(/STREAM.CREATE/, refuse);
    assert.match(String(await target.restore("through-mirror")), /republished with new timestamps/);
    target.assertRestored();
  });

  it("does not touch another client's stream after any other error", async () => {
    for (const [code, response] of Object.entries({
      STREAM_EXISTS: () => errorReply(ApiErrorCode.streamNameInUse),
      TIMEOUT: dropRequest,
    })) {
      const target = new Target("2.12.0");
      target.create({ name: "ORDERS" }).add("orders.a", "foreign");
      target.intercept(/STREAM.CREATE/, response);
      await assert.rejects(target.restore("through-mirror"), { code });
      assert.deepEqual([target.stream.texts, target.streams.size], [["foreign"], 1]);
    }
  });
});
