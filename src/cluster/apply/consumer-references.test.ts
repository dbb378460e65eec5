import assert from "node:assert/strict";
import { it, type TestContext } from "node:test";
import { hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { sketchConsumer, sketchTime } from "../../../test/support/sketch-consumer.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import type { FormerConsumer } from "../../repository/snapshots/stream-record.ts";
import { readConsumerReferences } from "./consumer-references.ts";

const inMemory = sketchConsumer({ position: 50, config: { mem_storage: true } });
const replicated = sketchConsumer({ name: "replicated", position: 50 });

const rewindFrom = (position: number, fields: Partial<FormerConsumer> = {}): FormerConsumer => ({
  name: "ship",
  config: inMemory.config,
  created: inMemory.created,
  cause: "went-back",
  position,
  backup: hoursAgo(4),
  foundAt: hoursAgo(3),
  ...fields,
});

const skipFrom = (position: number): FormerConsumer =>
  rewindFrom(position, {
    cause: "ahead",
    isStateLost: true,
    next: { created: inMemory.created, start: { sequence: 41 } },
  });

const restore = (fields: Partial<RestoreRecord> = {}): RestoreRecord =>
  ({ account: "APP", stream: "ORDERS", action: "merge", returned: 0, at: hoursAgo(1), ...fields }) as RestoreRecord;

/** The reference of the consumer "ship", from a backup that is two hours old. */
async function readReference(
  context: TestContext,
  former: readonly FormerConsumer[],
  restores: readonly RestoreRecord[] = [],
) {
  const scene = await RepositoryScene.start(context);
  const config = { name: "ORDERS", num_replicas: 3 };
  const entry = await scene.backup("ORDERS", 2, { config, consumers: [replicated, inMemory], former });
  const record = await scene.repository.readRecord(entry.record);
  const references = await readConsumerReferences(scene.repository, entry, record, async () => restores);
  assert.equal(references.has("replicated"), false);
  return references.get("ship");
}

it("uses the backup's position, unless this stream was restored since", async (context) => {
  const unrelated = [restore({ account: "OTHER" }), restore({ stream: "OTHER" }), restore({ at: hoursAgo(3) })];
  assert.partialDeepStrictEqual(await readReference(context, [], unrelated), {
    position: 50,
    deliveries: 50,
    takenAt: hoursAgo(2),
    hasSkipped: false,
  });
  assert.equal(await readReference(context, [], [restore()]), undefined);
});

it("uses the position before the first skip, without the later counters", async (context) => {
  assert.partialDeepStrictEqual(await readReference(context, [rewindFrom(90), skipFrom(10), skipFrom(20)]), {
    position: 10,
    delivered: 10,
    deliveries: 0,
    ackedDeliveries: 0,
    receivesAll: false,
    takenAt: hoursAgo(4),
    hasSkipped: true,
  });
});

it("uses the position before the last rewind, until a restore moves the consumer", async (context) => {
  const rewinds = [rewindFrom(90), rewindFrom(80)];
  assert.partialDeepStrictEqual(await readReference(context, rewinds, [restore()]), {
    position: 80,
    hasSkipped: false,
  });
  assert.equal(await readReference(context, rewinds, [restore({ movedConsumers: ["ship"] })]), undefined);
});

it("ignores the positions of other consumers, including earlier ones with the same name", async (context) => {
  const unrelated = [
    rewindFrom(90, { name: "replicated" }),
    rewindFrom(80, { created: sketchTime(-1) }),
    rewindFrom(70, { cause: "created-anew" }),
  ];
  assert.equal((await readReference(context, unrelated))?.position, 50);
});
