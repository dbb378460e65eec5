import assert from "node:assert/strict";
import { it } from "node:test";
import type { JobContext } from "./job-context.ts";
import { Jobs } from "./jobs.ts";

it("retries a failed job after 30 minutes, or after its own shorter pause", async () => {
  let nowMs = 0;
  const ignore = async (): Promise<void> => {};
  const jobs = new Jobs({
    settings: { targets: { loseAtMostMs: 900_000, exceptions: [] } },
    clock: { monotonic: () => nowMs },
    repository: { checkPlace: ignore },
    view: { refresh: ignore, outdate: ignore },
    report: ignore,
    onDone: ignore,
  } as unknown as JobContext);
  const { signal } = new AbortController();
  const attempts: string[] = [];
  for (const minute of [0, 1, 2, 30]) {
    nowMs = minute * 60_000;
    const fail = (job: string) => async (): Promise<boolean> => {
      attempts.push(`${job} ${minute}`);
      throw new Error("unreachable");
    };
    await jobs.readWhatIsDue();
    jobs.begin({ job: "copy", signal, maxPauseMs: 120_000 }, fail("copy"));
    jobs.begin({ job: "drill", signal }, fail("drill"));
    await jobs.settled();
  }
  assert.deepEqual(attempts, ["copy 0", "drill 0", "copy 2", "copy 30", "drill 30"]);
});
