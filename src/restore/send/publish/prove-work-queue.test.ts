import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MemoryJetStream, refuse } from "../../../../test/support/memory-jetstream/memory-jetstream.ts";
import { MergeScene } from "../../../../test/support/memory-jetstream/merge-scene.ts";
import { targetOf } from "../../../../test/support/swap-model/fake-backup.ts";
import { FakeServer } from "../../../../test/support/swap-model/fake-server.ts";
import { SleeplessClock } from "../../../../test/support/test-clock.ts";
import { prepareRestore } from "../../plan/prepare-restore.ts";
import { verifyRestore } from "../../plan/read-content.ts";
import { proveWorkQueue } from "./prove-work-queue.ts";
import { overtakenNotes } from "./recreate-consumers.ts";

const names = ["early", "other"];
const scene = new MergeScene({ retention: "workqueue" });
scene.publish(6);
scene.stream.remove(1, 2);
for (const name of names) scene.stream.setConsumer(name, 2, { filter_subject: `orders.${name}` });
const source = scene.source(await scene.backUp());
const prepared = await verifyRestore(
  prepareRestore(source, await source.describe(), targetOf(new FakeServer()), { ifExists: "fail" }),
  {},
);

const follower = { name: "n1", current: true, active: 1 };
const running = { cluster: { name: "C", leader: "n2", replicas: [follower] } };
const neverHeard = { cluster: { ...running.cluster, replicas: [{ ...follower, current: false, active: 0 }] } };
const withoutGroup = { cluster: undefined };
const start = { consumer_seq: 0, stream_seq: 0 };
const atStart = { delivered: start, ack_floor: start };

/** The queue after its transfer to n1. `early`: how that consumer differs from a healthy one. */
function transferred(early: object, version?: string) {
  const server = new MemoryJetStream(version);
  const stream = server.create(scene.stream.config);
  Object.assign(stream, { messages: [...scene.stream.messages], lastSequence: scene.stream.lastSequence });
  const info = stream.info.bind(stream);
  stream.info = (filter) => ({ ...info(filter), cluster: { leader: "n1" } });
  for (const [name, consumer] of scene.stream.consumers)
    stream.consumers.set(name, { ...consumer, ...running, ...(name === "early" && early) });
  return { server, stream, prove: () => proveWorkQueue({ clock: new SleeplessClock() }, server.session, prepared) };
}

describe("the verification of a replicated work queue", () => {
  it("changes nothing if all consumers run", async () => {
    const { server, prove } = transferred({});
    assert.deepEqual([(await prove()).outcome.notes, server.changes], [[], []]);
  });

  for (const [title, early] of Object.entries({
    "that the receiving server has never started": neverHeard,
    "that responds without its group": withoutGroup,
    "that is half-started and counts from 0": { ...neverHeard, ...atStart },
    "that runs behind its backed-up position": atStart,
  })) {
    it(`recreates only the consumer ${title}`, async () => {
      const { server, stream, prove } = transferred(early);
      const { outcome } = await prove();
      assert.deepEqual(outcome.notes, overtakenNotes(["early"]));
      assert.equal(server.changes[0], "CONSUMER.DELETE.ORDERS.early");
      assert.ok(server.changes.every((change) => change.endsWith(".early")));
      assert.equal(stream.consumers.get("early")?.config.filter_subject, "orders.early");
      assert.notEqual(stream.consumers.get("early")?.created, scene.stream.consumers.get("early")?.created);
    });
  }

  it("does not look for half-started consumers before 2.15", async () => {
    const { server, prove } = transferred(neverHeard, "2.14.0");
    await prove();
    assert.deepEqual(server.changes, []);
  });

  it("fails if a half-started consumer cannot be recreated", async () => {
    const { server, prove } = transferred(neverHeard);
    server.intercept(/CONSUMER\.CREATE/, refuse, { times: 99 });
    await assert.rejects(prove());
  });

  it("fails before it deletes a consumer if messages are missing", async () => {
    const { server, stream, prove } = transferred({ ...neverHeard, ...atStart });
    stream.remove(4);
    await assert.rejects(prove(), { code: "RESTORE_MISMATCH" });
    assert.deepEqual(server.changes, []);
  });
});
