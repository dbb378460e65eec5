import assert from "node:assert/strict";
import { it } from "node:test";
import type { RepositoryFacts } from "../../../maintenance/overview/facts.ts";
import { copyRows } from "./copy-rows.ts";

const now = new Date("2026-12-18T06:00:00Z");
const report = { place: "/offsite", doneAt: "2026-12-18T05:59:00Z", newestAt: "2026-12-18T03:00:00Z" };
const factsWith = (place: string) =>
  ({
    newest: { targets: { content: { copies: [{ name: "offsite", place }] } }, "copy-offsite": { content: report } },
  }) as unknown as RepositoryFacts;

it("gives the age of the newest backup in a copy, and not that of the last run", () => {
  const [row] = copyRows(factsWith("/offsite"), [], now);
  assert.deepEqual([row?.state, row?.newestAt], ["safe", report.newestAt]);
  assert.match(row?.text ?? "", /\/offsite: the latest backup is 3 hours old/);
});

it("has the state of the copy's alarm, and not that of another copy's", () => {
  const stateWith = (id: string) => copyRows(factsWith("/offsite"), [{ id, state: "wrong" }], now)[0]?.state;
  assert.deepEqual(["damaged copy offsite", "expiring the copy offsite", "damaged copy other"].map(stateWith), [
    "wrong",
    "wrong",
    "safe",
  ]);
});

it("does not call a copy safe that has got a new address, and no backup there", () => {
  const [row] = copyRows(factsWith("/elsewhere"), [], now);
  assert.deepEqual([row?.state, row?.newestAt], ["late", null]);
});
