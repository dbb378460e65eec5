import assert from "node:assert/strict";
import { it } from "node:test";
import { isLong } from "../tested-versions.ts";
import { assertHistoryPasses } from "./assert-history-passes.ts";
import { expiresQuickly, type History, isCopy } from "./history.ts";
import { planHistory } from "./plan-history.ts";
import { planRecovery } from "./plan-recovery.ts";
import { shrink } from "./shrink.ts";

const plannedCount = isLong ? 24 : 3;

/** Elections, copying and expiry happen on the servers' own schedule, so their outcome could differ between runs. */
const isRepeatable = ({ setup }: History): boolean =>
  setup.topology !== "cluster" &&
  !setup.hasAgent &&
  !setup.streams.some((stream) => isCopy(stream) || expiresQuickly(stream));

/** Traffic during a command also depends on timing. */
const quiet = { isQuiet: true };
const planned = Array.from({ length: 200 }, (_, index) => planHistory(1, index + 1, quiet));
for (const history of planned.filter(isRepeatable).slice(0, plannedCount))
  it(`planned history ${history.origin}`, () => assertHistoryPasses(history));

it("a seed always plans the same histories, of 20 to 100 steps", () => {
  assert.deepEqual(planHistory(1, 7, quiet), planned[6]);
  assert.notDeepEqual(planHistory(2, 7, quiet).steps, planned[6]?.steps);
  assert.ok(planned.every(({ steps }) => steps.length >= 20 && steps.length <= 100));
});

it("a focused history ends with a recovery, in a cluster of two versions or with publishers", () => {
  for (let number = 1; number <= 50; number++) {
    const upgrade = planRecovery(1, number, "upgrade");
    assert.deepEqual([upgrade.setup.topology, new Set(upgrade.setup.versions).size], ["cluster", 2]);
    assert.equal(upgrade.steps.at(-1)?.do, "recover");
    const last = planRecovery(1, number, "traffic").steps.at(-1);
    assert.ok(last?.do === "recover" && (last.hasTraffic || last.hasPlainPublishers));
  }
});

it("shrinking leaves only the steps that a failure needs", async () => {
  const history = planned.find(({ steps }) => steps.some((step) => step.do === "lose-disk")) as History;
  const fails = async ({ steps }: History): Promise<boolean> => steps.some((step) => step.do === "lose-disk");
  const { setup, steps } = await shrink(history, fails);
  assert.deepEqual([setup.streams.length, steps.map((step) => step.do)], [1, ["lose-disk", "audit"]]);
});
