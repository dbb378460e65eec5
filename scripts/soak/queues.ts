import { planQueue, type QueueOptions, summarizeQueue } from "../../test/support/histories/queues/plan-queue.ts";
import { playQueues, type QueueResult } from "../../test/support/histories/queues/play-queues.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { requireServers } from "./require-servers.ts";

export interface QueueSoak extends QueueOptions {
  readonly seed: number;
  readonly numbers: readonly number[];
  readonly verbose: boolean;
}

/** `npm run soak -- histories --queues`. Prints each result and a summary, and returns whether all passed. */
export async function soakQueues(soak: QueueSoak): Promise<boolean> {
  const histories = soak.numbers.map((number) => planQueue(soak.seed, number, soak));
  await requireServers([...new Set(histories.map(({ setting }) => setting.version))]);
  buildIfStale();
  process.env.RELIGHT_IS_BUILT = "1";
  const began = Date.now();
  const results = await playQueues(histories, (result) => printResult(result, soak));
  printTotals(results, Math.round((Date.now() - began) / 1000));

  const failed = results.filter(({ violations }) => violations.length > 0);
  for (const kind of new Set(failed.flatMap(({ violations }) => violations.map((violation) => violation.kind)))) {
    const affected = failed.filter(({ violations }) => violations.some((violation) => violation.kind === kind));
    console.log(`${kind} in ${affected.length}: ${affected.map(({ history }) => history.number).join(",")}`);
  }
  console.log(`${results.length - failed.length} of ${results.length} queue histories passed`);
  return failed.length === 0;
}

function printTotals(results: readonly QueueResult[], seconds: number): void {
  const passed = results.filter(({ violations }) => violations.length === 0);
  const outcomes = [...Map.groupBy(passed, ({ outcome }) => outcome)];
  console.log(outcomes.map(([outcome, { length }]) => `${outcome}: ${length}`).join(", "));
  const restored = results.reduce((sum, { restoredJobs }) => sum + restoredJobs, 0);
  const survivors = results.reduce((sum, { checkedSurvivors }) => sum + checkedSurvivors, 0);
  console.log(`${restored} purged jobs were restored and ${survivors} finished survivors checked in ${seconds} s`);
  const delays = results.flatMap(({ alarmDelayMs }) => alarmDelayMs ?? []).sort((a, b) => a - b);
  if (delays.length === 0) return;
  console.log(`time to the alarm: median ${delays[delays.length >> 1]} ms, maximum ${delays.at(-1)} ms`);
}

function printResult({ history, violations, log }: QueueResult, { follow, verbose }: QueueSoak): void {
  const { seed, number, setting } = history;
  const hasFailed = violations.length > 0;
  console.log(`${hasFailed ? "FAILED" : "ok    "} queue ${number} of seed ${seed}: ${summarizeQueue(history)}`);
  if (hasFailed || verbose) for (const line of log) console.log(`         ${line}`);
  if (!hasFailed) return;
  for (const { kind, text } of violations) console.log(`         ! ${kind}: ${text}`);
  const flags = `--seed ${seed} --only ${number} --server-version ${setting.version} --servers ${setting.servers}`;
  console.log(`         repeat it with: npm run soak -- histories --queues ${flags}${follow ? " --follow" : ""}`);
}
