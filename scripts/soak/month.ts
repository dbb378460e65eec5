// npm run soak -- month [--server-version 2.10,2.14,2.15] [--servers 1|3] [--only TEXT] [--parallel 3] [--verbose]
// Runs the agent through 30 ordinary days beside ten applications, and then through accidents. For each setting it prints
// the false alarms, the missed accidents and the dead ends. The last line is "N of N months held".

import { parseArgs } from "node:util";
import { inParallel } from "../../src/system/in-parallel.ts";
import { nameSetting } from "../../test/support/histories/history.ts";
import { playMonth } from "../../test/support/month/play-month.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { requireServers } from "./require-servers.ts";

const { values } = parseArgs({
  options: {
    "server-version": { type: "string", default: "2.10,2.14,2.15" },
    servers: { type: "string" },
    only: { type: "string" },
    parallel: { type: "string", default: "3" },
    verbose: { type: "boolean", default: false },
  },
});
const sizes = ([1, 3] as const).filter((size) => (values.servers ?? String(size)) === String(size));
const parallel = Number(values.parallel);
if (sizes.length === 0 || !Number.isSafeInteger(parallel) || parallel < 1) {
  console.error("--servers takes 1 or 3, and --parallel a whole number");
  process.exit(2);
}
const versions = values["server-version"].split(",");
await requireServers(versions);
buildIfStale();
process.env.RELIGHT_IS_BUILT = "1";

const settings = versions.flatMap((version) => sizes.map((servers) => ({ version, servers })));
let held = 0;
await inParallel(settings, parallel, async (setting) => {
  const name = nameSetting(setting);
  const onStep = (text: string): void => void (values.verbose && console.log(`       ${name}: ${text}`));
  try {
    const { days, accidents, falseAlarms, missed, deadEnds } = await playMonth(setting, { only: values.only, onStep });
    const faults = [...falseAlarms, ...missed, ...deadEnds];
    if (faults.length === 0) held++;
    const counts = `${falseAlarms.length} false alarms, ${missed.length} missed, ${deadEnds.length} dead ends`;
    console.log(
      `${faults.length === 0 ? "ok    " : "FAILED"} ${name}: ${days} days, ${accidents} accidents; ${counts}`,
    );
    for (const fault of faults) console.log(fault.replace(/^/gm, "         "));
  } catch (error) {
    console.log(`FAILED ${name}: ${error instanceof Error ? error.message : error}`);
  }
});
console.log(`${held} of ${settings.length} months held`);
process.exit(held === settings.length ? 0 : 1);
