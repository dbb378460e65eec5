import { describe, it } from "node:test";
import { checkPlan, type PlanRow } from "../../../test/support/check-plan.ts";
import { backup, before, now, remembered, replicated, three } from "../../../test/support/sketch-situation.ts";

const rows: readonly PlanRow[] = [
  {
    story: "CP-93: a restore that was cut off is first left alone, because the server may still be working on it",
    situation: {
      servers: three,
      streams: [replicated("ONE", ["+n2"], "n2", { created: now })],
      memory: [remembered("ONE", ["n3"], { deletedAt: before(6_000), restoringAt: before(5_000) })],
      backups: [backup("ONE")],
    },
    outlook: "wait",
    steps: ["wait:restore:APP/ONE waiting", "delete-stub:APP/ONE later", "restore:APP/ONE later"],
  },
  {
    story: "CP-93: after that the stream is deleted and restored again, even if it looks whole or is not seen",
    situation: {
      servers: three,
      streams: [replicated("ONE", ["+n2"], "n2", { created: now })],
      memory: [
        remembered("ONE", ["n3"], { deletedAt: before(60_000), restoringAt: before(50_000) }),
        remembered("TWO", ["n3"], { deletedAt: before(60_000), restoringAt: before(50_000) }),
      ],
      backups: [backup("ONE"), backup("TWO")],
    },
    outlook: "act",
    steps: ["delete-stub:APP/ONE ready", "delete-stub:APP/TWO ready", "restore:APP/ONE later", "restore:APP/TWO later"],
  },
  {
    story: "CP-93: it is merged, and not deleted, if new messages arrived since",
    situation: {
      servers: three,
      streams: [replicated("ONE", ["+n2"], "n2", { created: now, lastSeq: 501 })],
      memory: [remembered("ONE", ["n3"], { deletedAt: before(60_000), restoringAt: before(50_000) })],
      backups: [backup("ONE")],
    },
    outlook: "act",
    steps: ["restore:APP/ONE ready"],
  },
];

describe("the plan for a restore that was cut off", () => {
  for (const row of rows) it(row.story, () => checkPlan(row));
});
