import assert from "node:assert/strict";
import { it } from "node:test";
import type { ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import { parseServerVersion, type ServerVersion } from "../../jetstream/server-version.ts";
import {
  chooseRecreationMethod,
  planMemoryConsumers,
  planStartSequences,
  type RecreationCase,
} from "./consumer-positions.ts";

const release = (text: string): ServerVersion => parseServerVersion(text) ?? assert.fail(text);

function consumer(config: object, position = 60): ConsumerFacts {
  const pair = { consumer_seq: position, stream_seq: position };
  return {
    name: "c",
    config: { durable_name: "c", ...config },
    state: { delivered: pair, ack_floor: pair, pending: 0 },
  };
}

it("changes the deliver policy of a recreated consumer only if nothing else reaches its position", () => {
  const usual: RecreationCase = {
    stream: { name: "S", storage: "memory" },
    bounds: { messages: 100, firstSequence: 1, streamLastSequence: 100 },
    version: release("2.12.8"),
    isRepublished: true,
  };
  const large = { messages: 1e6, firstSequence: 1, streamLastSequence: 1e6 };
  const largeFiles = { stream: { name: "S", storage: "file" }, bounds: large, isRepublished: false } as const;
  const late = consumer({ deliver_policy: "by_start_sequence", opt_start_seq: 70 });
  const cases: readonly (readonly [ConsumerFacts, Partial<RecreationCase>, string])[] = [
    [consumer({}, 0), {}, "create"],
    [consumer({ deliver_policy: "new" }, 100), {}, "create"],
    [consumer({}), { stream: { name: "S", retention: "workqueue" } }, "create"],
    [consumer({}), {}, "fetch"],
    [consumer({ deliver_subject: "out" }), { version: release("2.14.6") }, "reset"],
    [consumer({ deliver_subject: "out" }), {}, "while-publishing"],
    [consumer({ replay_policy: "original" }), {}, "while-publishing"],
    [consumer({ deliver_policy: "last" }), { version: release("2.14.6") }, "while-publishing"],
    [consumer({ deliver_policy: "new" }), { isRepublished: false }, "start-sequence"],
    [late, {}, "start-sequence"],
    [late, { version: release("2.10.26") }, "while-publishing"],
    [late, { version: release("2.10.26"), isRepublished: false }, "start-sequence"],
    [late, { version: release("2.10.20") }, "start-sequence"],
    [late, { version: { ...release("2.10.26"), alternatives: [release("2.11.11")] } }, "start-sequence"],
    [late, { bounds: { messages: 0, firstSequence: 0, streamLastSequence: 60 } }, "start-sequence"],
    [late, { bounds: { messages: 0, firstSequence: 0, streamLastSequence: 69 } }, "create"],
    [consumer({ durable_name: undefined }), {}, "start-sequence"],
    [consumer({}, 900_000), largeFiles, "start-sequence"],
  ];
  for (const [archived, changes, method] of cases)
    assert.equal(chooseRecreationMethod(archived, { ...usual, ...changes }), method, JSON.stringify(archived));
});

const content = (only: ConsumerFacts) => ({ consumers: [only], messages: 100, firstSequence: 1, lastSequence: 100 });

it("gives a start sequence to a consumer whose replicas would skip superseded messages in its backlog", () => {
  const changes = (version: string, num_replicas: number, position: number): boolean => {
    const facts = content(consumer({ deliver_policy: "last_per_subject" }, position));
    const { change } = planStartSequences(facts, { name: "S", num_replicas }, release(version), { isSentAsV2: false });
    return change[0]?.startsAtFloor === true;
  };
  assert.deepEqual(
    [changes("2.10.26", 3, 60), changes("2.12.8", 3, 60), changes("2.10.26", 1, 60), changes("2.10.26", 3, 99)],
    [true, false, false, false],
  );
});

it("restores an in-memory consumer on disk if it would skip its backlog otherwise", () => {
  const plan = (version: ServerVersion, policy: string, position = 60, moved?: string): string => {
    const facts = content(consumer({ mem_storage: true, deliver_policy: policy }, position));
    const undo = moved === undefined ? undefined : { name: moved, former: [] };
    const { change, warnings } = planMemoryConsumers(facts, { name: "S" }, version, undo);
    return `${change[0]?.isSentOnDisk ? "on disk" : "in memory"}: ${warnings.join()}`;
  };
  const strict = release("2.14.4");
  assert.equal(plan(release("2.14.3"), "new"), "on disk: ");
  assert.equal(plan(strict, "all"), "in memory: ");
  assert.match(plan(strict, "new"), /^on disk: .*without mem_storage/);
  assert.equal(plan(strict, "new", 100, "other"), "in memory: ");
  assert.match(plan(strict, "new", 100, "c"), /^on disk: .*without mem_storage/);
  assert.match(plan({ ...release("2.12.8"), alternatives: [strict] }, "all"), /^in memory: .*repeat messages/);
});
