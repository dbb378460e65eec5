// npm run soak -- two-sites [--count 200] [--seed 1] [--steps 14] [--parallel 3] [--verbose]
// Two sites share a repository, with agents, failovers, old hosts, rehearsals, renames, a copy and retention. Story n
// has the seed n more than the first. A failed story prints its steps. The last line is "N of N stories held".

import { parseArgs } from "node:util";
import { inParallel } from "../../src/system/in-parallel.ts";
import { storyVersions, tellStory } from "../../test/support/two-sites/tell-story.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { requireServers } from "./require-servers.ts";

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "200" },
    seed: { type: "string", default: "1" },
    steps: { type: "string", default: "14" },
    parallel: { type: "string", default: "3" },
    verbose: { type: "boolean", default: false },
  },
});
const numbers = [values.count, values.seed, values.steps, values.parallel].map(Number);
const [count = 0, first = 0, steps = 0, parallel = 0] = numbers;
if (!numbers.every((value) => Number.isSafeInteger(value) && value > 0)) {
  console.error("--count, --seed, --steps and --parallel take whole numbers");
  process.exit(2);
}
await requireServers([...storyVersions]);
buildIfStale();
process.env.RELIGHT_IS_BUILT = "1";

const total = { held: 0, advice: 0, answers: 0, losses: 0 };
const seeds = Array.from({ length: count }, (_, index) => first + index);
await inParallel(seeds, parallel, async (seed) => {
  const log: string[] = [];
  try {
    const counts = await tellStory(seed, steps, log);
    for (const key of ["advice", "answers", "losses"] as const) total[key] += counts[key];
    total.held++;
    console.log(`ok     seed ${seed}: ${log[0]}`);
    if (values.verbose) console.log(log.join("\n"));
  } catch (error) {
    console.log(`FAILED seed ${seed}: ${log.join("\n")}\n${error instanceof Error ? error.message : error}`);
    console.log(`Again: npm run soak -- two-sites --seed ${seed} --count 1 --steps ${steps}`);
  }
});
console.log(
  `${total.losses} losses were reported, ${total.advice} suggested commands run, ${total.answers} questions answered`,
);
console.log(`${total.held} of ${count} stories held`);
process.exit(total.held === count ? 0 : 1);
