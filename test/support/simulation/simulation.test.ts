import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { findExpectedFailure } from "./expected-failures.ts";
import { expiresQuickly, type History, isCopy } from "./history.ts";
import { planHistory } from "./plan-history.ts";
import { playHistory } from "./play-history.ts";
import { shrink } from "./shrink.ts";

const build = join(import.meta.dirname, "..", "..", "..");
const savedDirectory = join(import.meta.dirname, "saved");
const plannedCount = 24;

async function assertPasses(history: History): Promise<void> {
  await using spare = await LocalServer.start({ version: "2.15" });
  const isExpected = (violation: Parameters<typeof findExpectedFailure>[0]) =>
    findExpectedFailure(violation) !== undefined;
  const { failure, transcript } = await playHistory(history, { build, spareUrl: spare.url, isExpected });
  assert.equal(failure, undefined, transcript.join("\n"));
}

for (const name of readdirSync(savedDirectory).sort())
  it(`saved history ${name}`, () => assertPasses(JSON.parse(readFileSync(join(savedDirectory, name), "utf8"))));

/** Elections, copying and expiry happen on the servers' own schedule, so their outcome could differ between runs. */
const isRepeatable = ({ setup }: History): boolean =>
  setup.topology !== "cluster" &&
  !setup.hasAgent &&
  !setup.streams.some((stream) => isCopy(stream) || expiresQuickly(stream));

/** Traffic during a command also depends on timing. */
const quiet = { isQuiet: true };
const planned = Array.from({ length: 200 }, (_, index) => planHistory(1, index + 1, quiet));
for (const history of planned.filter(isRepeatable).slice(0, plannedCount))
  it(`planned history ${history.origin}`, () => assertPasses(history));

it("a seed always plans the same histories, of 20 to 100 steps", () => {
  assert.deepEqual(planHistory(1, 7, quiet), planned[6]);
  assert.notDeepEqual(planHistory(2, 7, quiet).steps, planned[6]?.steps);
  assert.ok(planned.every(({ steps }) => steps.length >= 20 && steps.length <= 100));
});

it("shrinking leaves only the steps that a failure needs", async () => {
  const history = planned.find(({ steps }) => steps.some((step) => step.do === "lose-disk")) as History;
  const fails = async ({ steps }: History): Promise<boolean> => steps.some((step) => step.do === "lose-disk");
  const { setup, steps } = await shrink(history, fails);
  assert.deepEqual([setup.streams.length, steps.map((step) => step.do)], [1, ["lose-disk", "audit"]]);
});
