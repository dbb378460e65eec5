import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { until } from "../../../src/system/until.ts";
import { waitTimeoutMs } from "../eventually.ts";
import { pasteIntoShell } from "../relight-process.ts";
import type { Transcript } from "../three-servers/transcript.ts";
import { Application } from "./application.ts";
import type { Event, Scene } from "./events.ts";
import { type Job, judge, owedJobs, type Verdict } from "./judge.ts";
import { type Desk, Operator } from "./operator.ts";
import { Processes } from "./processes.ts";
import { type Program, pythonDirectory } from "./programs.ts";
import { type Servers, startServers } from "./servers.ts";
import { gapsIn, type Handwork, repeatsIn } from "./wording.ts";

export interface Cell {
  readonly program: Program;
  readonly event: Event;
  readonly version: string;
  readonly otherVersion: string;
  readonly size: 1 | 3;
}

export interface Outcome extends Verdict {
  readonly jobs: number;
  readonly commands: number;
  readonly announcedRepeats: number;
  readonly handwork: readonly Handwork[];
}

/** So many jobs are sent between two steps: three seconds of load. */
const jobsOfStep = 60;
/** The server delivers a message again after 30 s, if its first delivery was lost. */
const redeliveryMs = 40_000;

/** Plays one program through one event, on new servers. Throws if the program or the event cannot be set up. */
export async function playCell(cell: Cell, transcript: Transcript): Promise<Outcome> {
  const { program, version, otherVersion, size } = cell;
  await using opened = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), "relight-programs-"));
  opened.defer(() => rm(directory, { recursive: true, force: true }));
  const servers = opened.use(await startServers(directory, version, size));
  const { url, mqttPorts } = servers;
  const nc = await connect({ servers: url.split(","), maxReconnectAttempts: -1, reconnectTimeWait: 200 });
  opened.defer(() => nc.close());
  const installed = await program.install();
  const python = { PYTHONPATH: [installed, pythonDirectory].join(delimiter), PYTHONDONTWRITEBYTECODE: "1" };
  const addresses = { NATS_URL: url, MQTT_PORTS: mqttPorts.join(), SERVER_VERSION: version };
  const processes = opened.use(new Processes({ ...python, ...addresses }, transcript));
  const application = new Application(program, { directory, url, nc, processes, installed }, transcript);

  const variables = { NATS_URL: url, RELIGHT_REPOSITORY: join(directory, "repository") };
  const paste: Desk["paste"] = (line) => pasteIntoShell(directory, line, variables);
  const init = await paste("relight init --no-encryption");
  assert.equal(init.code, 0, init.stderr);
  const operator = new Operator({ transcript, paste, hands: handsOn(application, servers) });
  return await play(cell.event, { application, servers, operator, otherVersion }, transcript);
}

const handsOn = (application: Application, servers: Servers): Desk["hands"] => ({
  "keep the devices away": () => servers.restart({ hasMqtt: false }),
  "restart the servers": () => servers.restart(),
  async "restart the worker"() {
    await application.stopWorker();
    await application.startWorker();
  },
  async "write a full copy"() {
    const { program, host } = application;
    if (program.fullCopy === undefined) return;
    await application.stopWorker();
    await host.processes.run("the full copy", program.fullCopy(host));
    await application.startWorker();
  },
});

async function play(event: Event, scene: Scene, transcript: Transcript): Promise<Outcome> {
  const { application, operator } = scene;
  const { program, host } = application;
  const { jobs, runs } = host.processes;
  const letRun = async (): Promise<void> => {
    const enough = jobs.length + jobsOfStep;
    await waitFor(waitTimeoutMs, () => jobs.length >= enough);
    transcript.note(`${jobs.length} jobs are accepted, and the worker has reported ${runs.length}`);
  };
  await program.declare?.(host);
  await application.startWorker();
  await program.prepare?.(host);
  await application.startProducer();
  await letRun();

  await event.play(scene);
  transcript.note("THE EVENT IS OVER");
  await letRun();
  await operator.recover();
  const recoveredAt = Date.now();
  await letRun();
  await application.stopProducer();

  const told = [...operator.typed.values()].join("\n");
  const { backedUpAt, changedAt, typed, handwork, alarms } = operator;
  const facts = { jobs, runs, backedUpAt, changedAt, recoveredAt, gaps: gapsIn(told, program.streams[0]) };
  await program.collect?.(host);
  if (application.hasQueue)
    await waitFor(redeliveryMs, async () => owedJobs(facts).length === 0 && (await application.isIdle()));
  // Repeats that the server has just sent to another client than the worker are still on their way.
  await sleep(1_000);
  transcript.note("the judge looks", missingByTime(owedJobs(facts)));
  const { alarms: openAlarms } = await operator.look();
  const announcedRepeats = [...typed.values()].reduce((sum, output) => sum + repeatsIn(output), 0);
  const verdict = judge({ ...facts, announcedRepeats, alarms, openAlarms, expected: event.expected });
  transcript.note(`VERDICT ${verdict.faults.length === 0 ? "ok" : "FAILED"}`, verdict.faults.join("\n"));
  return { ...verdict, jobs: jobs.length, commands: typed.size, announcedRepeats, handwork };
}

/** When the jobs were sent shows which step has lost them. */
function missingByTime(jobs: readonly Job[]): string {
  const bySecond = Map.groupBy(jobs, ({ sentAt }) => new Date(sentAt).toISOString().slice(11, 19));
  const kindsOf = (some: readonly Job[]): string =>
    [...new Set(some.map(({ name }) => name.replace(/-?\d+-\d+$/, "")))].join(" ");
  return [...bySecond].map(([time, some]) => `not done: ${some.length} of ${time} ${kindsOf(some)}`).join("\n");
}

/** Ends quietly when the time is over: the judge then says what is missing. */
const waitFor = (withinMs: number, isDone: () => boolean | Promise<boolean>): Promise<boolean> =>
  until({}, { withinMs, everyMs: 200 }, async () => await isDone(), Boolean);
