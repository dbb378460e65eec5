// npm run bench -- impact [--server-version 2.15] [--messages 1000000] [--rate 2000] [--rounds 3]
// Measures what backups cost a production server: the latency of a publisher to the same stream, and the server's CPU
// time. `nats stream backup` is the peer. Linux only.
import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { fillStream } from "../../test/support/fill.ts";
import { NatsCli } from "../../test/support/nats-cli.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { isReached, type Load } from "./follow/load.ts";
import { Site } from "./follow/site.ts";
import { measure, median, usageOf } from "./measure-command.ts";

const { values } = parseArgs({
  options: {
    "server-version": { type: "string", default: "2.15" },
    messages: { type: "string", default: "1000000" },
    rate: { type: "string", default: "2000" },
    rounds: { type: "string", default: "3" },
  },
});
const messages = Number(values.messages);
const rate = Number(values.rate);
const rounds = Number(values.rounds);
if (![messages, rate, rounds].every((count) => Number.isSafeInteger(count) && count > 0)) {
  console.error("--messages, --rate and --rounds take whole numbers above 0");
  process.exit(2);
}

/** A backup usually runs on another host, where it takes no CPU time from the server or the publisher. */
const lowPriority = ["nice", "-n", "19"];
/** At the default rate, this adds 1% to the stream before the incremental backup. */
const steadyMs = 5_000;

const phases = ["no backup", "nats stream backup", "first backup", "incremental backup", "following"] as const;
type Phase = (typeof phases)[number];

interface Sample {
  readonly seconds: number;
  readonly p99Ms: number;
  readonly serverCpuSeconds: number;
}

async function sampleDuring(site: Site, load: Load, work: () => Promise<unknown>): Promise<Sample> {
  const serverCpu = (): number => (usageOf(site.server.server.pid) ?? assert.fail("the server has stopped")).cpu;
  const cpuBefore = serverCpu();
  const startedAt = performance.now();
  load.publish(rate);
  await work();
  const seconds = (performance.now() - startedAt) / 1_000;
  const [p99Ms = Number.NaN] = load.latenciesMs([0.99]);
  if (!isReached(load.perSecond, rate)) console.error(`the publisher reached only ${load.perSecond} messages/s`);
  return { seconds, p99Ms, serverCpuSeconds: serverCpu() - cpuBefore };
}

async function run(command: readonly string[]): Promise<void> {
  const { code, said } = await measure(command);
  assert.equal(code, 0, `${command.join(" ")}: ${said}`);
}

async function measureRound(natsCli: string): Promise<Record<Phase, Sample>> {
  await using site = await Site.start("disk", { version: values["server-version"], commandPrefix: lowPriority });
  const { url } = site.server.server;
  const load = await site.load(1);
  await fillStream(site.server.nc, "S0", { messages, size: 500, kind: "json", subjects: ["S0"] });
  const sample = (work: () => Promise<unknown>): Promise<Sample> => sampleDuring(site, load, work);
  const backUp = (): Promise<void> => run(site.command("backup", "--server", url));
  const cli = [...lowPriority, natsCli, "--no-context", "--server", url];

  // Lets the server flush the messages that filled the stream.
  await sample(() => sleep(steadyMs));
  const peer = await sample(() => run([...cli, "stream", "backup", "S0", site.server.path("nats"), "--no-progress"]));
  const first = await sample(backUp);
  const baseline = await sample(() => sleep(steadyMs));
  const incremental = await sample(backUp);
  await site.follow();
  const following = await sample(() => sleep(2 * steadyMs));
  return {
    "no backup": baseline,
    "nats stream backup": peer,
    "first backup": first,
    "incremental backup": incremental,
    following,
  };
}

/** Each ratio compares phases of one round. The result is the median over the rounds. */
function summarize(results: readonly Record<Phase, Sample>[], phase: Phase): Record<string, number | undefined> {
  const medianOf = (value: (sample: Sample, round: Record<Phase, Sample>) => number): number =>
    Number(median(results.map((round) => value(round[phase], round))).toFixed(2));
  const cpuShare = ({ serverCpuSeconds, seconds }: Sample): number => serverCpuSeconds / seconds;
  const addedCpu = (sample: Sample, round: Record<Phase, Sample>): number =>
    sample.serverCpuSeconds - cpuShare(round["no backup"]) * sample.seconds;
  const isOneBackup = phase !== "no backup" && phase !== "following";
  return {
    seconds: medianOf(({ seconds }) => seconds),
    "p99, ms": medianOf(({ p99Ms }) => p99Ms),
    "p99 / no backup": medianOf(({ p99Ms }, round) => p99Ms / round["no backup"].p99Ms),
    "p99 / nats": medianOf(({ p99Ms }, round) => p99Ms / round["nats stream backup"].p99Ms),
    "server cores": medianOf(cpuShare),
    "cores / no backup": medianOf((sample, round) => cpuShare(sample) / cpuShare(round["no backup"])),
    ...(isOneBackup && {
      "added CPU, s": medianOf(addedCpu),
      "added CPU / nats": medianOf(
        (sample, round) => addedCpu(sample, round) / addedCpu(round["nats stream backup"], round),
      ),
    }),
  };
}

buildIfStale();
const { path: natsCli } = await NatsCli.find(tmpdir(), console.error);
const results = await Array.fromAsync({ length: rounds }, () => measureRound(natsCli));
console.table(Object.fromEntries(phases.map((phase) => [phase, summarize(results, phase)])));
