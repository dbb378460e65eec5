import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startHooks } from "../hook-server.ts";
import { Agent } from "./agent.ts";
import { Application } from "./application.ts";
import { deliverMissed } from "./backlog-steps.ts";
import { backUp } from "./backup-steps.ts";
import { playAccident, playApplicationStep, playRoutineStep } from "./event-steps.ts";
import { playFindingStep } from "./finding-steps.ts";
import { describeStep, type History, type Step, streamKey, type Violation } from "./history.ts";
import { repeatAccident } from "./incident-steps.ts";
import { Installation } from "./installation.ts";
import { recover, release, revert } from "./operator-steps.ts";
import { delayLog, startSlowBackup } from "./overlap-steps.ts";
import { losePipeline } from "./pipeline-steps.ts";
import { RelightHost } from "./relight.ts";
import { audit, copy, forget } from "./repository-steps.ts";
import { Servers } from "./servers.ts";

export interface PlayOptions {
  /** A checkout of Relight that has been built. */
  readonly build: string;
  /** The URL of an empty server that no other history uses meanwhile. */
  readonly spareUrl: string;
  /** The history continues after such a violation, so that a known bug does not hide others. */
  readonly isExpected: (violation: Violation) => boolean;
  /** Leaves the repository and the configuration behind. */
  readonly keepsFiles?: boolean | undefined;
}

export interface Played {
  readonly history: History;
  readonly violations: readonly Violation[];
  /** The first violation that was not expected. */
  readonly failure: Violation | undefined;
  readonly playedSteps: number;
  /** Those of {@link hazards} that have happened. A planned one does nothing if, for example, no stream is damaged. */
  readonly hazards: readonly string[];
  readonly transcript: readonly string[];
}

export const hazards = [
  "restored",
  "election",
  "plain-publishers",
  "workers",
  "slow-workers",
  "postponed",
  "overlap",
  "repeated-accident",
  "trim",
  "expected-report",
  "warning",
] as const;

/** Plays a history on servers of its own, and checks the invariants after each step. Never throws. */
export async function playHistory(history: History, options: PlayOptions): Promise<Played> {
  const transcript: string[] = [];
  let violations: Violation[] = [];
  let playedSteps = 0;
  let happened: string[] = [];
  // A dead server is the cause of whatever else its step has found.
  const findFailure = (): Violation | undefined =>
    violations.find(({ code }) => code === "server-died") ??
    violations.find((violation) => !options.isExpected(violation));
  try {
    await using opened = new AsyncDisposableStack();
    const installation = await install(opened, history, options, transcript);
    ({ violations } = installation);
    opened.defer(() => {
      happened = hazards.filter((hazard) => installation.has(hazard));
    });
    opened.defer(() => installation.endSlowBackup?.());
    for (const step of history.steps) {
      transcript.push(`${++playedSteps}. ${describeStep(step)}`);
      installation.standingLosses = closesNoLoss.includes(step.do)
        ? (installation.standingLosses ?? { ids: new Set(), judgedNotifications: 0 })
        : undefined;
      await playStep(installation, step).finally(() => reportDeaths(installation));
      forgetExpectations(installation, step);
      await afterStep(installation);
      if (findFailure() || installation.isOver) break;
    }
    if (findFailure())
      transcript.push(...(installation.parts.agent?.log.slice(-8) ?? []).map((line) => `agent: ${line}`));
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    transcript.push(`    ! ${error instanceof Error ? error.stack : text}`);
    const circumstances = faultsOf210(history, history.steps[playedSteps - 1], text, transcript);
    violations.push({ invariant: 0, code: "cannot-continue", text, circumstances });
  }
  return { history, violations, failure: findFailure(), playedSteps, hazards: happened, transcript };
}

/** The known faults of nats-server 2.10 that explain why a step has thrown an error with this text. */
function faultsOf210(
  { setup }: History,
  step: Step | undefined,
  text: string,
  transcript: readonly string[],
): string[] {
  if (!setup.versions.includes("2.10")) return [];
  const hasRestored = transcript.some((line) => /relight (?:undo|restore) .*--yes/.test(line));
  if (hasRestored && text.includes("monitor goroutine not running")) return ["stopped-monitor"];
  if (step?.do !== "work" || text !== "timeout") return [];
  const consumers = setup.streams.find((stream) => streamKey(stream) === step.stream)?.consumers ?? [];
  const consumer = consumers[step.pick % consumers.length];
  return consumer?.isInMemory && consumer.policy === "last_per_subject" ? ["unanswered-ack"] : [];
}

async function install(
  opened: AsyncDisposableStack,
  { setup }: History,
  options: PlayOptions,
  transcript: string[],
): Promise<Installation> {
  const home = await mkdtemp(join(tmpdir(), "relight-simulation-"));
  if (options.keepsFiles) transcript.push(`files: ${home}`);
  else opened.defer(() => rm(home, { recursive: true, force: true }));
  const servers = opened.use(await Servers.start(setup, home));
  const application = opened.use(new Application(setup, servers));
  await application.reconnect();
  const relight = new RelightHost(setup, servers, { build: options.build, home, transcript });
  const hooks = setup.hasAgent ? opened.use(await startHooks()) : undefined;
  relight.webhook = hooks?.url;
  await relight.install();
  const agent = hooks && opened.use(new Agent(relight, hooks));
  return new Installation({ setup, servers, application, relight, agent, spareUrl: options.spareUrl, transcript });
}

const closesNoLoss: readonly Step["do"][] = [
  "publish",
  "work",
  "start-application",
  "backup",
  "restart",
  "outage",
  "stop-agent",
  "forget",
  "delete",
  "purge",
];

/** Other steps can remove the evidence of a small removal, or the backup that has its messages. */
function forgetExpectations(installation: Installation, step: Step): void {
  if (step.do === "backup" && step.stream === undefined) return;
  installation.confirmedReports.clear();
  const isPlainWork = step.do === "work" && !step.isStuck && !step.postpones;
  if (isPlainWork || ["publish", "start-application", "list-subjects", "trim"].includes(step.do)) return;
  const isExpecting = ["remove-one", "recreate-consumer", "narrow-filter", "purge"].includes(step.do);
  if (!isExpecting || !installation.isCalm) installation.expectedReports.clear();
  installation.isCalm = false;
}

function playStep(installation: Installation, step: Step): Promise<void> {
  switch (step.do) {
    case "publish":
    case "work":
    case "list-subjects":
    case "tidy-bucket":
    case "tenant-leaves":
    case "start-application":
      return playApplicationStep(installation, step);
    case "restart":
    case "upgrade":
    case "lower-max-payload":
    case "elect":
    case "outage":
    case "stop-agent":
    case "edit-policy":
    case "skip-days":
    case "expire":
    case "copy-disks":
      return playRoutineStep(installation, step);
    case "backup":
      installation.purgesInConflict = step.purgesInConflict;
      return backUp(installation, step.stream);
    case "start-slow-backup":
      return startSlowBackup(installation, step.waitsBefore);
    case "end-slow-backup":
      return installation.endSlowBackup?.() ?? Promise.resolve();
    case "delay-log":
      return delayLog(installation);
    case "repeat-accident":
      return repeatAccident(installation, step);
    case "forget":
      return forget(installation, step);
    case "copy":
      return copy(installation);
    case "audit":
      return audit(installation, step);
    case "recover":
      return recover(installation, step);
    case "release":
      return release(installation);
    case "deliver-missed":
      return deliverMissed(installation);
    case "trim":
    case "remove-one":
    case "recreate-consumer":
    case "narrow-filter":
    case "follow-warnings":
      return playFindingStep(installation, step);
    case "revert":
      return revert(installation, step);
    case "lose-pipeline":
      return losePipeline(installation, step);
    default:
      return playAccident(installation, step);
  }
}

async function reportDeaths(installation: Installation): Promise<void> {
  const deaths = await installation.parts.servers.findDeaths();
  installation.report(deaths.map((text) => ({ invariant: 1, code: "server-died", text })));
}

async function afterStep(installation: Installation): Promise<void> {
  const { agent, relight, servers } = installation.parts;
  if (agent?.isRunning) {
    await installation.registerRuns();
    installation.retention.mayHaveRun(installation.keys, installation.policy, relight.now());
  }
  if (await servers.hasClosedLink())
    installation.report([
      { invariant: 1, code: "closed-link", text: "a server closed the leaf link because a message was too large" },
    ]);
}
