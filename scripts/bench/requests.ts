// npm run bench -- requests [--hours 24] [--real]
// Counts the requests of an idle agent at a mock S3 server, and scales them to a day. The agent runs on a test clock.
// With --real, the built program runs for 24 minutes instead, of which the last five count.
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Repository } from "../../src/repository/repository.ts";
import { s3Store } from "../../src/repository/store/s3/s3-store.ts";
import { dayMs, hourMs } from "../../src/time/duration.ts";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { countRequests, IdleAgent, idleSettings, startIdleServer } from "../../test/support/idle-agent.ts";
import { type S3Request, UnrulyS3 } from "../../test/support/unruly-s3.ts";
import { buildIfStale } from "../package/build-if-stale.ts";

/** An agent reads more for ten minutes after a report, and its second backup may still write one. */
const warmUpMs = 19 * 60_000;
const backupEveryMs = 300_000;

async function onTestClock(ms: number): Promise<readonly S3Request[]> {
  await using agent = await IdleAgent.start();
  await agent.run(warmUpMs);
  return await agent.run(ms);
}

async function inRealTime(ms: number): Promise<readonly S3Request[]> {
  buildIfStale();
  process.env.RELIGHT_IS_BUILT = "1";
  await using story = await startIdleServer();
  await using s3 = await UnrulyS3.start();
  s3.amazon.pageSize = 1_000;
  await Repository.init(s3Store(`s3://${s3.bucket}`, { endpoint: s3.endpoint }), undefined);
  await using agent = new AgentProcess(story.directory, join(story.directory, "agent.yaml"), idleSettings(story, s3));
  await agent.says("verification");
  await sleep(warmUpMs);
  s3.requests.length = 0;
  await sleep(ms);
  return [...s3.requests];
}

const { values } = parseArgs({ options: { hours: { type: "string", default: "24" }, real: { type: "boolean" } } });
const countedMs = values.real ? backupEveryMs : Number(values.hours) * hourMs;
if (!(countedMs > 0 && Number.isFinite(countedMs))) {
  console.error("--hours takes a positive number");
  process.exit(2);
}

const { byKind, lease, others } = countRequests(await (values.real ? inRealTime : onTestClock)(countedMs));
const print = (label: string, count: number): void =>
  console.log(`${String(Math.round((count * dayMs) / countedMs)).padStart(7)}  ${label}`);
for (const [kind, count] of byKind) print(kind, count);
print("a day for the lease, without DELETE", lease);
print("a day for everything else, without DELETE", others);
