import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkPlan, type PlanRow, planLines, planOf } from "../../../test/support/check-plan.ts";
import {
  backup,
  before,
  now,
  remembered,
  rememberingServer,
  replicated,
  three,
  unanswered,
  whole,
} from "../../../test/support/sketch-situation.ts";

const rows: readonly PlanRow[] = [
  {
    story: "CP-61: a stream that was written to since is not replaced without asking",
    situation: {
      servers: three,
      streams: [replicated("ONE", ["+n3"], "n3", { lastSeq: 20 })],
      memory: [remembered("ONE", ["n3"])],
      backups: [backup("ONE")],
    },
    outlook: "blocked",
    steps: ["restore:APP/ONE blocked"],
  },
  {
    story: "CP-118: with --if-exists merge, a stream that was written to since is merged, and not deleted",
    situation: {
      servers: three,
      streams: [replicated("ONE", ["+n3"], "n3", { lastSeq: 20 })],
      memory: [remembered("ONE", ["n3"]), remembered("TWO", ["n3"])],
      backups: [backup("ONE"), backup("TWO")],
      words: { ifExists: "merge" },
    },
    outlook: "act",
    steps: ["restore:APP/ONE ready", "restore:APP/TWO ready"],
  },
  {
    story: "CP-62: a stream that is gone may have been deleted on purpose",
    situation: { servers: three, memory: [remembered("ONE", ["n3"])], backups: [backup("ONE")] },
    outlook: "blocked",
    steps: ["restore:APP/ONE blocked"],
  },
  {
    story: "CP-62: a stream that Relight itself deleted is restored unasked, and one probe is enough",
    situation: {
      servers: three,
      memory: [remembered("ONE", ["n3"], { deletedAt: before(3_000) })],
      backups: [backup("ONE")],
      earlier: (probe) => ({
        ...probe,
        accounts: [{ name: "APP", inventory: "complete", streams: [unanswered("ONE")] }],
      }),
    },
    outlook: "act",
    steps: ["restore:APP/ONE ready"],
  },
  {
    story: "CP-61: messages that arrived after Relight deleted the stream are not deleted without asking",
    situation: {
      servers: three,
      streams: [replicated("ONE", ["+n3"], "n3", { created: now, lastSeq: 20 })],
      memory: [remembered("ONE", ["n3"], { deletedAt: before(60_000) })],
      backups: [backup("ONE")],
    },
    outlook: "blocked",
    steps: ["restore:APP/ONE blocked"],
  },
  {
    story: "CP-62: a stream that only a backup has is restored if it is named",
    situation: { servers: three, streams: [whole()], backups: [backup("ONE")], words: { restore: ["APP/ONE"] } },
    outlook: "act",
    steps: ["restore:APP/ONE ready"],
  },
  {
    story:
      "CP-62: a stream that only a backup has is a note unless it is named, because it may have been deleted long ago",
    situation: { servers: three, streams: [whole()], backups: [backup("ONE")] },
    outlook: "whole",
    steps: [],
  },
  {
    story: "CP-62: a stream that is gone is restored if it is named",
    situation: {
      servers: three,
      memory: [remembered("ONE", ["n3"])],
      backups: [backup("ONE")],
      words: { restore: ["APP/ONE"] },
    },
    outlook: "act",
    steps: ["restore:APP/ONE ready"],
  },
];

describe("a stream that only a backup has", () => {
  const notes = (words: object): string => planOf({ servers: three, backups: [backup("ONE")], words }).notes.join("\n");

  it("CP-62: is a note that says how to restore it, until the operator names it", () => {
    assert.match(notes({}), /only in backups: ONE\. .* --restore APP\/ONE\.$/);
    assert.equal(notes({ restore: ["APP/ONE"] }), "");
  });

  it("CP-93: is restored again if its restore was cut off", () => {
    const half = replicated("ONE", ["+n1"], "n1", { created: now, lastSeq: 20 });
    const cutOff = remembered("ONE", [], { counters: null, countersAt: null, restoringAt: before(60_000) });
    const lines = planLines({ servers: three, streams: [half], memory: [cutOff], backups: [backup("ONE")] });
    assert.deepEqual(
      lines.map((line) => line.replace(" safe", "")),
      ["delete-stub:APP/ONE ready", "restore:APP/ONE later"],
    );
  });
});

describe("a stream that was lost with a server that Relight removed", () => {
  const vanished = (seenMs: number, removedMs: number | null): readonly string[] =>
    planLines({
      servers: three,
      memory: [remembered("ONE", ["n4"], { seenAt: before(seenMs) })],
      backups: [backup("ONE")],
      ledger: rememberingServer("n4", 900_000, removedMs),
    });

  it("CP-62: is restored without asking; a person is asked if it vanished later or without a removal", () => {
    assert.deepEqual(vanished(20_000, 15_000), ["restore:APP/ONE ready safe"]);
    assert.deepEqual(vanished(3_600_000, 7_200_000), ["restore:APP/ONE blocked"]);
    assert.deepEqual(vanished(20_000, null), ["restore:APP/ONE blocked"]);
  });
});

describe("the plan for streams that are gone or were created again, perhaps on purpose", () => {
  for (const row of rows) it(row.story, () => checkPlan(row));
});
