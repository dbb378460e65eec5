import assert from "node:assert/strict";
import { describe, it, mock } from "node:test";
import { scriptStep, streamStep } from "../../../../test/support/scripted-steps.ts";
import {
  backup,
  before,
  now,
  remembered,
  type Situation,
  three,
  whole,
} from "../../../../test/support/sketch-situation.ts";
import type { ConsumerUndo } from "../../../restore/plan/choices.ts";
import { ConsumerBackups } from "./consumer-backups.ts";
import { restoreConsumers } from "./restore-consumers.ts";

const created = before(9e6);
const intactAt = before(26_000);
const progress = (position: number, deliveries: number) => ({
  created,
  position,
  delivered: position,
  deliveries,
  ackedDeliveries: deliveries,
  startsAtEnd: true,
  receivesAll: true,
  isInMemory: false,
});

/** Each consumer was at 50, and has skipped to 150 after a restart of its server. */
function afterRestart(names: readonly string[]): Partial<Situation> {
  const common = { durable: true, replicas: 1, delivered: 50, ackFloor: 50 };
  const live = {
    ...common,
    storage: "file",
    ackPolicy: "explicit",
    leader: "n3",
    peers: [],
    delivered: 150,
    ackFloor: 150,
    ackPending: 0,
    progress: progress(150, 60),
  } as const;
  const recorded = {
    ...common,
    servers: ["n3"],
    checkpoint: { ...progress(50, 50), seenAt: intactAt, processes: ["old"] },
  };
  return {
    streams: [{ ...whole("ONE"), consumers: names.map((name) => ({ ...live, name })) }],
    memory: [remembered("ONE", three, { consumers: names.map((name) => ({ ...recorded, name })) })],
    backups: [
      backup("ONE", 500, { isListed: true, role: "single", consumers: names.map((name) => ({ name, ackFloor: 50 })) }),
    ],
    words: { ifExists: "merge" },
  };
}

interface Backups {
  /** By consumer: the loss that a backup has recorded. */
  readonly recorded?: Readonly<Record<string, object>>;
  /** The consumer in the backup from when it was last intact. */
  readonly whenIntact?: object;
  readonly afterwards?: readonly object[];
}

/** Returns one line for each undo and each manual check. */
async function run({ recorded = { a: {} }, whenIntact, afterwards = [] }: Backups, changes: Partial<Situation> = {}) {
  const { prototype } = ConsumerBackups;
  mock.method(prototype, "findLastBackup", async () => ({}));
  mock.method(prototype, "readLostPositions", async () => afterwards);
  mock.method(prototype, "findUndo", async (_entry: unknown, name: string, at?: Date) => {
    if (at) assert.equal(at.toISOString(), intactAt);
    const former = at ? whenIntact : recorded[name];
    return former && { name, former: [{ name, created, position: 40, config: {}, foundAt: now, ...former }] };
  });
  mock.method(prototype, "runUndo", async (undo: ConsumerUndo) => ({
    evidence: [
      [undo, ...(undo.others ?? [])].map(({ name, former }) => `${name} to ${former[0]?.position}`).join(", "),
    ],
  }));
  const { context } = scriptStep(streamStep("restore-consumers"), {
    ...afterRestart(Object.keys(recorded)),
    ...changes,
  });
  const { evidence, checks = [] } = await restoreConsumers({
    ...context,
    snapshots: async () => ({}) as never,
  }).finally(() => mock.reset());
  return [...evidence, ...checks.map(({ step }) => step)];
}

const lost = { isStateLost: true };
const manual = ["ask:consumer:APP/ONE > a"];

describe("restoring consumer positions", () => {
  it("undoes a lost state or a rewind since the consumer was intact, but no deliberate change", async () => {
    assert.deepEqual(await run({ recorded: { a: lost } }), ["a to 40"]);
    assert.deepEqual(await run({ recorded: { a: { cause: "went-back", foundAt: intactAt } } }), ["a to 40"]);
    assert.deepEqual(await run({ recorded: { a: { cause: "went-back", foundAt: before(26_001) } } }), manual);
    assert.deepEqual(await run({ recorded: { a: { cause: "deleted" } } }), manual);
  });

  it("never moves a consumer past its last position in the ledger", async () => {
    assert.deepEqual(await run({ recorded: { a: { ...lost, position: 90 } } }), ["a to 50"]);
  });

  it("falls back to an earlier backup, unless that is of a predecessor", async () => {
    assert.deepEqual(await run({ whenIntact: { position: 30 } }), ["a to 30"]);
    assert.deepEqual(await run({ whenIntact: { created: before(1e7) } }), manual);
  });

  it("rebuilds the stream once if any consumer cannot be reset", async () => {
    assert.deepEqual(await run({ recorded: { a: lost, b: lost } }), ["a to 40", "b to 40"]);
    assert.deepEqual(await run({ recorded: { a: lost, b: { ...lost, config: { deliver_policy: "new" } } } }), [
      "a to 40, b to 40",
    ]);
  });

  it("reports a loss that happened after the plan", async () => {
    const afterwards = [{ ...lost, name: "a" }, { ...lost, name: "late", position: 7 }, { name: "deleted" }];
    assert.deepEqual(await run({ recorded: { a: lost, b: lost }, afterwards }), [
      "a to 40",
      "b to 40",
      "ask:consumer:APP/ONE > late",
    ]);
  });

  it("skips a consumer that the plan leaves to the operator", async () => {
    assert.deepEqual(await run({ recorded: { a: lost } }, { backups: [] }), []);
  });

  it("needs a writable repository", async () => {
    const { context } = scriptStep(streamStep("restore-consumers"), afterRestart(["a"]));
    await assert.rejects(restoreConsumers(context), { code: "RESTORE_REFUSED" });
  });
});
