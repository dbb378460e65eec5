// npm run bench -- follow [cases] [--rounds 100] [--moments 1000] [--seconds 30] [--rate 20000] [--streams 1]
// [--idle 1000] [--server 2.15]
// Measures what `relight backup --follow` promises. It fails if a promise does not hold.
// The keys of `cases` name the cases. Without a name, all of them run.
import { parseArgs } from "node:util";
import { buildIfStale } from "../package/build-if-stale.ts";
import { busy, idle, publishers, requests } from "./follow/costs.ts";
import { kills } from "./follow/kills.ts";
import { moments } from "./follow/moments.ts";
import { quiet } from "./follow/quiet.ts";
import { trace } from "./follow/trace.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: "string", default: "100" },
    moments: { type: "string", default: "1000" },
    seconds: { type: "string", default: "30" },
    rate: { type: "string", default: "20000" },
    streams: { type: "string", default: "1" },
    idle: { type: "string", default: "1000" },
    server: { type: "string", default: "2.15" },
  },
});
const numbers = [values.rounds, values.moments, values.seconds, values.rate, values.streams, values.idle].map(Number);
const [rounds = 0, count = 0, seconds = 0, rate = 0, streams = 0, idleStreams = 0] = numbers;
const traffic = { rate, streams };

const cases: Readonly<Record<string, () => Promise<boolean>>> = {
  "kills-disk": () => kills("disk", rounds, traffic),
  "kills-s3": () => kills("s3", rounds, traffic),
  moments: () => moments(count, seconds),
  "busy-disk": () => busy("disk", traffic, seconds),
  "busy-s3": () => busy("s3", traffic, seconds),
  idle: () => idle(idleStreams, seconds),
  quiet: () => quiet(idleStreams),
  publishers: () => publishers(traffic, seconds),
  requests,
  trace: () => trace(values.server, seconds),
};
if (!numbers.every((one) => Number.isSafeInteger(one) && one > 0) || positionals.some((name) => !(name in cases))) {
  console.error(`The flags take whole numbers. The cases are: ${Object.keys(cases).join(", ")}`);
  process.exit(2);
}

buildIfStale();
for (const name of positionals.length > 0 ? positionals : Object.keys(cases)) {
  if (await cases[name]?.()) continue;
  console.log(`FAILED  ${name}`);
  process.exitCode = 1;
}
