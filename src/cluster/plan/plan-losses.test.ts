import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkPlan, type PlanRow, planOf, stepOf } from "../../../test/support/check-plan.ts";
import {
  backup,
  before,
  mirrorOf,
  now,
  remembered,
  rememberingServer,
  replicated,
  type Situation,
  three,
  unanswered,
  whole,
} from "../../../test/support/sketch-situation.ts";
import type { LedgerConsumer } from "../state/ledger.ts";

const consumer = (name: string, ackFloor: number): LedgerConsumer => ({
  name,
  durable: true,
  replicas: 1,
  servers: ["n3"],
  delivered: ackFloor,
  ackFloor,
});

const rows: readonly PlanRow[] = [
  {
    story: "CP-60: after a wiped node came back, its R1 stream is restored in place of the empty one",
    situation: {
      servers: three,
      streams: [replicated("ONE", ["+n3"], "n3", { lastSeq: 0 })],
      memory: [remembered("ONE", ["n3"])],
      backups: [backup("ONE")],
    },
    outlook: "act",
    steps: ["delete-stub:APP/ONE ready", "restore:APP/ONE later"],
  },
  {
    story: "CP-104: a copy of another lost stream is deleted before it, and restored after it",
    situation: {
      servers: three,
      streams: ["ALL", "ONE", "PART"].map((name) => replicated(name, ["+n3"], "n3", { lastSeq: 0 })),
      memory: [
        remembered("ALL", ["n3"], { origins: ["PART", "ONE"] }),
        remembered("ONE", ["n3"]),
        remembered("PART", ["n3"], { origins: ["ONE"] }),
      ],
      backups: [backup("ALL"), backup("ONE"), backup("PART")],
    },
    outlook: "act",
    steps: [
      "delete-stub:APP/ALL ready",
      "delete-stub:APP/PART ready",
      "delete-stub:APP/ONE ready",
      "restore:APP/ONE later",
      "restore:APP/PART later",
      "restore:APP/ALL later",
    ],
  },
  {
    story: "CP-36: a released copy that is lost with its origin is neither backed up nor restored",
    situation: {
      servers: three,
      streams: [
        replicated("ONE", ["+n3"], "n3", { lastSeq: 0 }),
        mirrorOf("ONE", replicated("COPY", ["+n3"], "n3", { lastSeq: 0 })),
      ],
      memory: [remembered("COPY", ["n3"], { origins: ["ONE"] }), remembered("ONE", ["n3"])],
      backups: [backup("ONE")],
      words: { released: ["APP/COPY"] },
    },
    outlook: "act",
    steps: ["delete-stub:APP/ONE ready", "restore:APP/ONE later", "ask:flow:APP/COPY blocked"],
  },
  {
    story: "CP-105: a consumer that the backup lacks is left to a person, and its stream is not restored unasked",
    situation: {
      servers: three,
      streams: [replicated("ONE", ["+n3"], "n3", { lastSeq: 0 })],
      memory: [
        remembered("ONE", ["n3"], {
          consumers: [consumer("back", 40), consumer("late", 5), consumer("same", 9)],
        }),
      ],
      backups: [
        backup("ONE", 500, {
          consumers: [
            { name: "back", ackFloor: 39 },
            { name: "same", ackFloor: 9 },
          ],
        }),
      ],
    },
    outlook: "act",
    steps: ["delete-stub:APP/ONE ready", "restore:APP/ONE later", "ask:consumer:APP/ONE > late blocked"],
  },
  {
    story: "CP-105: short-lived consumers are not missed",
    situation: {
      servers: three,
      streams: [replicated("ONE", ["+n3"], "n3", { lastSeq: 0 })],
      memory: [remembered("ONE", ["n3"], { consumers: [{ ...consumer("once", 5), durable: false }] })],
      backups: [backup("ONE", 500, { consumers: [] })],
    },
    outlook: "act",
    steps: ["delete-stub:APP/ONE ready", "restore:APP/ONE later"],
  },
  {
    story: "CP-60: an emptied stream without a backup is reported",
    situation: {
      servers: three,
      streams: [replicated("ONE", ["+n3"], "n3", { lastSeq: 0 })],
      memory: [remembered("ONE", ["n3"])],
    },
    outlook: "blocked",
    steps: ["ask:lost:APP/ONE blocked"],
  },
  {
    story: "CP-65: the empty stream that a removal leaves is not waited for",
    situation: {
      servers: ["n1", "n2", "n4"],
      streams: [replicated("ONE", ["+n4"], null, { lastSeq: 0 })],
      memory: [remembered("ONE", ["n3"])],
      backups: [backup("ONE")],
      ledger: rememberingServer("n3", 60_000, 3_000, { cluster: null }),
    },
    outlook: "act",
    steps: ["wait:leader:APP/ONE waiting", "delete-stub:APP/ONE ready", "restore:APP/ONE later"],
  },
  {
    story: "CP-64: a stream is not restored while a server may come back with it",
    situation: {
      servers: [...three, "!n4"],
      streams: [whole()],
      memory: [remembered("ONE", ["n4"])],
      backups: [backup("ONE")],
      words: { restore: ["APP/ONE"] },
      ledger: rememberingServer("n4", 25_000, null),
    },
    outlook: "wait",
    steps: ["wait:server:n4 waiting", "restore:APP/ONE blocked"],
  },
  {
    story: "CP-64: a stream is not restored while the removal of its server has begun but is not done",
    situation: {
      servers: ["n1", "n2", "!n3", "n4"],
      streams: [unanswered("ONE")],
      memory: [remembered("ONE", ["n3"])],
      backups: [backup("ONE")],
      ledger: rememberingServer("n3", 60_000, 30_000),
    },
    outlook: "wait",
    steps: ["wait:server:n3 waiting"],
  },
  {
    story: "CP-65: an R1 stream that stayed on a removed server is deleted and restored",
    situation: {
      version: "2.10.27",
      servers: ["n1", "n2"],
      streams: [unanswered("ONE", { answer: { kind: "offline", detail: "stream is offline" } })],
      memory: [remembered("ONE", ["n3"])],
      backups: [backup("ONE")],
      ledger: rememberingServer("n3", 90_000, 60_000),
    },
    outlook: "act",
    steps: ["delete-stub:APP/ONE ready", "restore:APP/ONE later"],
  },
  {
    story: "CP-69: a lost stream of three replicas is restored with one, and then scaled up",
    situation: {
      servers: three,
      memory: [remembered("ORDERS", three)],
      backups: [backup("ORDERS")],
      words: { restore: ["APP/ORDERS"] },
    },
    outlook: "act",
    steps: ["restore:APP/ORDERS ready", "scale-up:APP/ORDERS later"],
  },
];

describe("the plan for lost streams", () => {
  for (const row of rows) it(row.story, () => checkPlan(row));

  it("starts a merge with one replica only if the live stream lacks some of its own", () => {
    const planMerge = (peers: readonly `+${string}`[], entry = {}) => {
      const { steps } = planOf({
        servers: three,
        streams: [replicated("ORDERS", peers, "n1", { created: now, lastSeq: 501 })],
        memory: [remembered("ORDERS", three, entry)],
        backups: [backup("ORDERS")],
        words: { restore: ["APP/ORDERS"] },
      });
      return steps.map(({ kind, why, arguments: { replicas } }) => [kind, replicas, /start with 1 replica/.test(why)]);
    };
    assert.deepEqual(planMerge(["+n1", "+n2", "+n3"]), [["restore", null, false]]);
    assert.deepEqual(planMerge(["+n1"], { scaledFrom: 3, restoringAt: before(60_000) }), [
      ["restore", 1, true],
      ["scale-up", 3, false],
    ]);
  });

  /** What the restores wait for: "restore:APP/ONE: delete-stub:APP/ONE". */
  const waits = (situation: Situation): readonly string[] =>
    planOf(situation)
      .steps.filter(({ kind }) => kind === "restore")
      .map(({ id, after }) => `${id}: ${after.join(", ")}`);
  const lost: Situation = {
    servers: three,
    streams: ["COPY", "ONE", "TWO"].map((name) => replicated(name, ["+n3"], "n3", { lastSeq: 0 })),
    memory: [remembered("COPY", ["n3"], { origins: ["ONE"] }), remembered("ONE", ["n3"]), remembered("TWO", ["n3"])],
    backups: [backup("COPY"), backup("ONE"), backup("TWO")],
  };

  it("CA-08: a restore waits only for its origins and for the leftovers of its copies", () => {
    assert.deepEqual(waits(lost), [
      "restore:APP/ONE: delete-stub:APP/ONE, delete-stub:APP/COPY",
      "restore:APP/COPY: delete-stub:APP/COPY, restore:APP/ONE",
      "restore:APP/TWO: delete-stub:APP/TWO",
    ]);
    const circle = { ...lost, memory: [...(lost.memory ?? [])] };
    circle.memory[1] = remembered("ONE", ["n3"], { origins: ["COPY"] });
    assert.deepEqual(waits(circle).slice(0, 2), [
      "restore:APP/ONE: delete-stub:APP/ONE, delete-stub:APP/COPY",
      "restore:APP/COPY: delete-stub:APP/COPY, delete-stub:APP/ONE, restore:APP/ONE",
    ]);
  });

  it("CA-08: a stream that waits for a person does not hold up its copies or origins", () => {
    const ofAnotherStream = { created: "2025-06-01T00:00:00Z" };
    const behind = (name: string): Situation => ({
      ...lost,
      backups: ["COPY", "ONE", "TWO"].map((one) => backup(one, 500, one === name ? ofAnotherStream : {})),
    });
    assert.deepEqual(waits(behind("ONE")).slice(0, 2), [
      "restore:APP/ONE: delete-stub:APP/ONE, delete-stub:APP/COPY",
      "restore:APP/COPY: delete-stub:APP/COPY",
    ]);
    assert.deepEqual(waits(behind("COPY")).slice(0, 2), [
      "restore:APP/ONE: delete-stub:APP/ONE",
      "restore:APP/COPY: delete-stub:APP/COPY, restore:APP/ONE",
    ]);
  });

  it("CP-105: a consumer that is further back in the backup is named in the restore step, and nobody is asked", () => {
    const situation: Situation = {
      servers: three,
      streams: [replicated("ONE", ["+n3"], "n3", { lastSeq: 0 })],
      memory: [remembered("ONE", ["n3"], { consumers: [consumer("back", 40)] })],
      backups: [
        backup("ONE", 500, {
          consumers: [{ name: "back", ackFloor: 39 }],
        }),
      ],
    };
    assert.deepEqual(stepOf(situation, "restore:APP/ONE").evidence.slice(1), [
      "consumer APP/ONE > back will redeliver messages, because its ack floor will roll back from 40 to 39",
    ]);
    assert.ok(!planOf(situation).steps.some(({ kind }) => kind === "ask"));
  });
});
