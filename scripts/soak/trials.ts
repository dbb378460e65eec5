// npm run soak -- trials [--rounds 20] [--seed 1] [--server-version 2.15] [--logs DIR]: tests recoveries of random
// clusters. Servers are lost, `relight cluster apply` recovers the cluster, and the test compares every message with
// what was published. A round takes a minute or two. A failed round prints its seed and its events, and can be repeated
// with the seed.
import { mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { planRound } from "../../test/support/trials/plan-round.ts";
import { playRound } from "../../test/support/trials/play-round.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "20" },
    seed: { type: "string", default: "1" },
    "server-version": { type: "string", default: "2.15" },
    logs: { type: "string" },
  },
});
const version = values["server-version"];
const first = Number(values.seed);
const rounds = Number(values.rounds);
if (!Number.isSafeInteger(first) || !Number.isSafeInteger(rounds) || rounds < 1) {
  console.error("--seed and --rounds take whole numbers");
  process.exit(2);
}

let failed = 0;
for (let seed = first; seed < first + rounds; seed++) {
  const began = Date.now();
  const { story, faults, said } = await playRound(planRound(seed), version);
  const seconds = Math.round((Date.now() - began) / 1000);
  console.log(`${faults.length === 0 ? "ok    " : "FAILED"} seed ${seed} on ${version} (${seconds} s)`);
  if (faults.length > 0) {
    failed++;
    for (const line of story) console.log(`         ${line}`);
    for (const fault of faults) console.log(`       ! ${fault}`);
    console.log(`       repeat it with: npm run soak -- trials --rounds 1 --seed ${seed} --server-version ${version}`);
  }
  if (values.logs !== undefined) {
    mkdirSync(resolve(values.logs), { recursive: true });
    const runs = said.map(({ args, code, text }) => `$ relight ${args.join(" ")}\n${text}\nexit code ${code}\n`);
    const text = [...story, ...faults.map((fault) => `! ${fault}`), "", ...runs].join("\n");
    writeFileSync(join(values.logs, `${version}-${seed}.txt`), text);
  }
}
console.log(`${rounds - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
