// npm run soak -- agent [--minutes 60] [--seed 7] [--server-version 2.15]
// Two agents back up busy streams while servers restart, the store fails and agents are killed. Afterwards every stream
// must restore to each captured moment, and no alarm may be missing or false. By default it takes a minute, plus the
// time for the restores.
import { parseArgs } from "node:util";
import { playAgentTrial } from "../../test/support/agent-trial/play-agent-trial.ts";

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "1" },
    seed: { type: "string", default: String(Date.now() % 1_000_000) },
    "server-version": { type: "string", default: "2.15" },
  },
});
const minutes = Number(values.minutes);
const seed = Number(values.seed);
if (!(minutes > 0) || !Number.isSafeInteger(seed)) {
  console.error("--minutes and --seed take numbers");
  process.exit(2);
}

const say = (text: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);
say(`seed ${seed}`);
const { faults, moments, backups, alarms } = await playAgentTrial({
  seed,
  minutes,
  say,
  version: values["server-version"],
});
for (const fault of faults) console.log(`FAILED ${fault}`);
say(`${moments} moments, ${backups} backups, ${alarms} alarms: ${faults.length} faults`);
process.exitCode = faults.length === 0 ? 0 : 1;
