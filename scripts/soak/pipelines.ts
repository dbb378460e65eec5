import { planPipeline, summarizePipeline } from "../../test/support/histories/pipelines/plan-pipeline.ts";
import type { PipelineResult } from "../../test/support/histories/pipelines/play-pipeline.ts";
import { playPipelines } from "../../test/support/histories/pipelines/play-pipelines.ts";
import type { HistoryOptions } from "../../test/support/histories/plan-history.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { requireServers } from "./require-servers.ts";

export interface PipelineSoak extends HistoryOptions {
  readonly seed: number;
  readonly numbers: readonly number[];
  readonly build: string | undefined;
  readonly follow: boolean;
  readonly verbose: boolean;
}

/** `npm run soak -- histories --pipelines`. Prints each result and a summary, and returns whether all passed. */
export async function soakPipelines(soak: PipelineSoak): Promise<boolean> {
  const { seed, numbers, build, follow } = soak;
  const pipelines = numbers.map((number) => planPipeline(seed, number, soak));
  await requireServers([...new Set(pipelines.map(({ setting }) => setting.version))]);
  if (!build) buildIfStale();
  process.env.RELIGHT_IS_BUILT = "1";
  const began = Date.now();
  const results = await playPipelines(pipelines, { build, follow, onResult: (result) => printResult(result, soak) });

  const events = results.reduce((sum, { restoredEvents }) => sum + restoredEvents, 0);
  const repeated = results.reduce((sum, { redeliveries }) => sum + redeliveries, 0);
  const seconds = Math.round((Date.now() - began) / 1000);
  console.log(`${events} events were restored and ${repeated} acknowledged messages redelivered in ${seconds} s`);
  const failed = results.filter(({ violations }) => violations.length > 0);
  for (const kind of new Set(failed.flatMap(({ violations }) => violations.map((violation) => violation.kind)))) {
    const affected = failed.filter(({ violations }) => violations.some((violation) => violation.kind === kind));
    console.log(`${kind} in ${affected.length}: ${affected.map(({ pipeline }) => pipeline.number).join(",")}`);
  }
  console.log(`${results.length - failed.length} of ${results.length} pipelines passed`);
  return failed.length === 0;
}

function printResult({ pipeline, violations, log }: PipelineResult, { build, follow, verbose }: PipelineSoak): void {
  const { seed, number, setting } = pipeline;
  const hasFailed = violations.length > 0;
  console.log(`${hasFailed ? "FAILED" : "ok    "} pipeline ${number} of seed ${seed}: ${summarizePipeline(pipeline)}`);
  if (hasFailed || verbose) for (const line of log) console.log(`         ${line}`);
  if (!hasFailed) return;
  for (const { kind, text } of violations) console.log(`         ! ${kind}: ${text}`);
  const flags = [
    `--seed ${seed} --only ${number} --server-version ${setting.version} --servers ${setting.servers}`,
    follow && "--follow",
    build && `--build ${build}`,
  ];
  console.log(`         repeat it with: npm run soak -- histories --pipelines ${flags.filter(Boolean).join(" ")}`);
}
