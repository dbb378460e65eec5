import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import type { Turns } from "../../../src/system/in-parallel.ts";
import { probeEveryMs } from "./agent.ts";
import { consumer, streams } from "./applications.ts";
import type { Failure } from "./failures.ts";
import { type Installation, startInstallation } from "./installation.ts";
import { judge, type StreamEvidence, type Verdict, waitingOf } from "./judge.ts";
import { Operator } from "./operator.ts";
import type { Page } from "./pager.ts";
import { readStored } from "./read-stored.ts";
import type { Transcript } from "./transcript.ts";
import { gapsIn, reportsSkip } from "./wording.ts";

export interface Outcome extends Verdict {
  readonly commands: number;
  readonly alarms: number;
  readonly acknowledged: number;
}

/** How long the first alarm is waited for. That of a silent server begins after a minute and up to two probes. */
const firstAlarmMs = { required: 180_000, allowed: 110_000, forbidden: 0 };
/** An alarm that is still open after this time is read again, once. */
const endOfAlarmMs = 3.5 * probeEveryMs;
/** The server delivers a message again after 30 s, if a failure has lost its first delivery. */
const redeliveryMs = 40_000;

/** Plays one failure on a new installation. Throws if the installation or the failure cannot be made. */
export async function playFailure(
  failure: Failure,
  version: string,
  transcript: Transcript,
  starting: Turns,
): Promise<Outcome> {
  await using installation = await starting(() =>
    startInstallation(failure.before?.(version) ?? { version }, transcript),
  );
  try {
    return await play(failure, version, installation);
  } finally {
    await appendLogs(installation);
  }
}

async function play(failure: Failure, version: string, installation: Installation): Promise<Outcome> {
  const { agent, applications, pager, transcript } = installation;
  // As on most days, a probe has seen more than the last backup has.
  await sleep(probeEveryMs * (1.25 + Math.random()));
  transcript.note(`FAILURE ${failure.name}`);
  const facts = await failure.strike(installation, version);
  const operator = new Operator(installation, facts);
  const readings = new Map<Page, number>();
  await waitFor(firstAlarmMs[failure.alarm], () => pager.pages.length > 0);
  await answerAlarms(installation, operator, readings);

  // A loss that the probes have forgotten comes up again with the next backup.
  transcript.note("the agent makes its next backup");
  const noBackup = await agent.backUp().then(
    () => [],
    (error: Error) => [error.message],
  );
  await sleep(probeEveryMs * 1.25);
  await answerAlarms(installation, operator, readings);
  const recoveredAt = Date.now();

  const exitCodes: Record<string, number | null> = {};
  for (const command of ["relight cluster status", "relight status"]) {
    const { code, stdout } = await installation.paste(command, { RELIGHT_CONFIG: agent.file });
    // The operator does not see this, so it reports no gap.
    transcript.note(`the judge runs ${command}: exit code ${code}`, stdout);
    exitCodes[command] = code;
  }
  const alarms = structuredClone(pager.pages);
  await failure.expose?.(installation);
  const verdict = judge({
    streams: await readStreams(installation),
    done: applications.done,
    gaps: transcript.told.flatMap(gapsIn),
    backedUpAt: agent.startedAt,
    failedAt: facts.at,
    recoveredAt,
    alarms,
    alarm: failure.alarm,
    exitCodes,
  });
  const faults = [...verdict.faults, ...noBackup];
  transcript.note(
    `VERDICT ${faults.length === 0 ? "ok" : "FAILED"}; ${verdict.inGaps} lost in gaps`,
    faults.join("\n"),
  );
  const counts = { commands: operator.commands.length, alarms: alarms.length };
  return { ...verdict, ...counts, faults, acknowledged: applications.acknowledged.length };
}

/** Follows each open alarm until none is left, or the operator knows nothing more to do. */
async function answerAlarms({ pager }: Installation, operator: Operator, readings: Map<Page, number>): Promise<void> {
  const readTimes = (count: number): Page | undefined => pager.open.find((page) => (readings.get(page) ?? 0) === count);
  for (let page = readTimes(0); page !== undefined && !operator.hasGivenUp; page = readTimes(0) ?? readTimes(1)) {
    readings.set(page, (readings.get(page) ?? 0) + 1);
    await operator.follow(page.cure);
    // An alarm that has come meanwhile may be cured too.
    const known = pager.pages.length;
    await waitFor(endOfAlarmMs, () => pager.open.length === 0 || pager.pages.length > known);
  }
}

/** Stops the publishers, gives the workers their time, and reads what the streams hold. */
async function readStreams({ applications, nc, transcript }: Installation): Promise<readonly StreamEvidence[]> {
  await sleep(2_000);
  await applications.drain();
  const read = streams.map(async ({ name, kind }) => ({
    name,
    kind,
    acknowledged: applications.acknowledged.filter(({ stream }) => stream === name),
    stored: await readStored(nc, name).catch((error: Error) => {
      transcript.note(`the judge cannot read ${name}`, error.message);
      return [];
    }),
    isSkipReported: transcript.told.some((text) => reportsSkip(text, name, consumer)),
  }));
  const all = await Promise.all(read);
  await waitFor(redeliveryMs, () => all.every((stream) => waitingOf(stream, applications.done).length === 0));
  return all;
}

async function waitFor(withinMs: number, isDone: () => boolean): Promise<void> {
  for (const end = Date.now() + withinMs; !isDone() && Date.now() < end;) await sleep(500);
}

async function appendLogs({ agent, cluster, transcript }: Installation): Promise<void> {
  transcript.note("the log of the agent", agent.log);
  for (const { name, logPath } of cluster.servers) {
    const lines = (await readFile(logPath, "utf8")).split("\n").filter((line) => /\[(?:WRN|ERR|FTL)\]/.test(line));
    transcript.note(`the last warnings of ${name}`, lines.slice(-30).join("\n"));
  }
}
