import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { KeysPlan, PlannedKey } from "../../plan/keys-plan.ts";
import type { RestorePlan } from "../../plan/restore-plan.ts";
import { keysPlanLines } from "./keys-report.ts";
import { block, selectLines } from "./plan-lines.ts";

const at = (time: string): string => `2027-01-01T${time}.000000000Z`;
const value = { writtenAt: at("09:00:00"), bytes: 1023 * 1024 };
const reverted = (key: string, time: string): PlannedKey => {
  return { key, action: "change-back", revision: 7, changedAt: at(time), value };
};
const planOf = (keys: readonly PlannedKey[]): KeysPlan => {
  return { stream: "KV_conf", kind: "key-value", to: at("10:00:00"), keys, unchanged: 0, newer: 0 };
};
const noRemarks = { changes: [], warnings: [] } as unknown as RestorePlan;

describe("the plan of a KV undo", () => {
  it("shows when each key was last changed, in 80 columns", () => {
    const plan = planOf([
      reverted("a.name.of.23.characters", "10:05:00"),
      reverted("b.name.of.more.than.23.characters", "11:00:00"),
      { key: "deleted", action: "bring-back", revision: 8, changedAt: at("10:05:01"), value },
      { key: "purged", action: "bring-back", revision: 0, value },
      { key: "new", action: "delete", revision: 9, changedAt: at("12:00:00") },
    ]);
    assert.deepEqual(block(keysPlanLines(noRemarks, plan)).split("\n").slice(1, -2), [
      "  2 keys will be reverted:",
      "    Key                      Last changed (UTC)   Reverts to",
      "    b.name.of.more.than.23.characters",
      "                             2027-01-01 11:00:00  2027-01-01 09:00:00 (1023 KiB)",
      "    a.name.of.23.characters  2027-01-01 10:05:00  2027-01-01 09:00:00 (1023 KiB)",
      "  2 keys will be restored:",
      "    Key      Last changed (UTC)   Reverts to",
      "    deleted  2027-01-01 10:05:01  2027-01-01 09:00:00 (1023 KiB)",
      "    purged   unknown              2027-01-01 09:00:00 (1023 KiB)",
      "  1 key will be deleted (did not exist at the specified time):",
      "    Key  Last changed (UTC)",
      "    new  2027-01-01 12:00:00",
    ]);
  });

  const accident = Array.from({ length: 40 }, (_, index) => reverted(`a${index + 10}`, `10:05:${index + 10}`));
  const many = planOf([...accident, reverted("z.good", "15:30:00")]);

  it("lists a later write first among many, and gives the times and names of the keys that get no row", () => {
    const text = block(keysPlanLines(noRemarks, many));
    assert.match(text, /Reverts to\n +z\.good +2027-01-01 15:30:00 /);
    assert.match(text, /^ +and 16 more \(changed 2027-01-01 10:05:10 to 2027-01-01 10:05:25 UTC\): a25, .* and a10$/m);
    assert.equal(many.keys[0]?.key, "a10", "the plan stays sorted by name");
  });

  it("does the same in the short form of the web UI", () => {
    const line = selectLines(keysPlanLines(noRemarks, many, true), "full")[1]?.text ?? "";
    assert.match(line, /^41 keys will be reverted: z\.good \(changed 2027-01-01 15:30:00 UTC\), a49 /);
    assert.match(line, / and 36 more \(changed 2027-01-01 10:05:10 to 2027-01-01 10:05:45 UTC\)\.$/);
  });
});
