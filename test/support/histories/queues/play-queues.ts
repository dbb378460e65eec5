import { setTimeout as sleep } from "node:timers/promises";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { LocalCluster } from "../../../../src/drill/servers/local-cluster.ts";
import { LocalServer } from "../../../../src/drill/servers/local-server.ts";
import { commandsIn } from "../../../../src/hints/read-hint.ts";
import { inParallel } from "../../../../src/system/in-parallel.ts";
import { inTemporaryDirectory } from "../../temporary-directory.ts";
import { nameSetting } from "../history.ts";
import {
  alarmTimeoutMs,
  isLarge,
  judgeQueue,
  type PurgeRecord,
  type QueueObservation,
  type QueueVerdict,
} from "./judge-queue.ts";
import type { Phase, QueueHistory } from "./plan-queue.ts";
import { QueueApplication } from "./queue-application.ts";
import { followedRpoMs, QueueOperator } from "./queue-operator.ts";

export interface QueueResult extends QueueVerdict {
  readonly history: QueueHistory;
  /** From the purge to its alarm, if the agent was listening. */
  readonly alarmDelayMs: number | undefined;
  readonly log: readonly string[];
}

interface Queue {
  readonly history: QueueHistory;
  readonly application: QueueApplication;
  readonly log: string[];
  purge?: PurgeRecord;
  undo?: QueueObservation["undo"];
  wasListed?: true;
}

const maxQueuesPerSite = 16;
const concurrentSites = 3;
const drainTimeoutMs = 45_000;
/** The operator reacts this late, so that workers finish jobs that survived the purge. */
const reactionMs = 5_000;

/** Plays histories. Those with the same setting share servers and an agent. */
export async function playQueues(
  histories: readonly QueueHistory[],
  onResult: (result: QueueResult) => void = () => {},
): Promise<readonly QueueResult[]> {
  const sameSetting = Map.groupBy(histories, ({ setting, isFollowed }) => `${nameSetting(setting)} ${isFollowed}`);
  const sites = [...sameSetting.values()].flatMap((group) => [
    ...Map.groupBy(group, (_, index) => Math.floor(index / maxQueuesPerSite)).values(),
  ]);
  const results: QueueResult[] = [];
  await inParallel(sites, concurrentSites, async (group) => {
    const siteResults = await inTemporaryDirectory((directory) => playSite(group, directory)).catch((error: Error) =>
      group.map((history) => failedResult(history, error)),
    );
    results.push(...siteResults);
    for (const result of siteResults) onResult(result);
  });
  return results.sort((a, b) => a.history.number - b.history.number);
}

function failedResult(history: QueueHistory, { message }: Error): QueueResult {
  const violations = [{ kind: "error", text: message }] as const;
  return {
    history,
    violations,
    outcome: "not played",
    restoredJobs: 0,
    checkedSurvivors: 0,
    alarmDelayMs: undefined,
    log: [],
  };
}

async function playSite(histories: readonly QueueHistory[], directory: string): Promise<readonly QueueResult[]> {
  const { setting, isFollowed } = histories[0] as QueueHistory;
  const names = [...new Set(histories.map(({ account }) => account))];
  const accounts = names.map((name) => ({ name, users: [{ user: name, password: name }] }));
  await using resources = new AsyncDisposableStack();
  const site = resources.use(
    await (setting.servers === 1 ? LocalServer : LocalCluster).start({ version: setting.version, accounts }),
  );
  const connections = new Map<string, NatsConnection>();
  for (const name of names) {
    const nc = await connect({ servers: site.url.split(","), user: name, pass: name, noAsyncTraces: true });
    resources.defer(() => nc.close());
    connections.set(name, nc);
  }
  const queues: Queue[] = [];
  for (const history of histories) {
    const application = resources.use(
      new QueueApplication(connections.get(history.account) as NatsConnection, history),
    );
    await application.create();
    queues.push({ history, application, log: [] });
  }
  const operator = resources.use(await QueueOperator.create(directory, site.url, names, isFollowed));
  return await new SiteStory(operator, queues).play();
}

/** The steps that all queues of one agent go through together. */
class SiteStory {
  readonly #operator: QueueOperator;
  readonly #queues: readonly Queue[];
  readonly #queuesByAccount: ReadonlyMap<string, readonly Queue[]>;

  constructor(operator: QueueOperator, queues: readonly Queue[]) {
    this.#operator = operator;
    this.#queues = queues;
    this.#queuesByAccount = Map.groupBy(queues, ({ history }) => history.account);
  }

  async play(): Promise<readonly QueueResult[]> {
    const queues = this.#queues;
    for (const { application } of queues) application.start();
    await this.#startAgent();
    for (const { history, application } of queues) if (history.catchesUp) application.catchUp();
    await this.#purge("listening");

    const stoppedAt = Date.now();
    await this.#operator.stopAgent();
    await this.#purge("downtime", stoppedAt);
    await this.#startAgent();
    await this.#purge("restarted");

    await sleep(reactionMs);
    const repairAt = Date.now();
    await Promise.all([...this.#queuesByAccount.values()].map((ofAccount) => this.#repair(ofAccount)));
    await this.#awaitAlarms(() =>
      queues.every(({ history }) => this.#operator.findAlarm(history.stream)?.hasEnded !== false),
    );
    await this.#drain();
    await this.#listAccidents();
    return queues.map((queue) => this.#judge(queue, repairAt));
  }

  /** Waits for more than the RPO, after which a follower must have caught up. */
  async #startAgent(): Promise<void> {
    await this.#operator.startAgent(this.#queues.map(({ history }) => history));
    await Promise.all([sleep(followedRpoMs + 1_000), this.#listAccidents()]);
  }

  /** Runs the purges of a phase, and waits for their alarms. `stoppedAt`: since when the agent is down. */
  async #purge(phase: Phase, stoppedAt?: number): Promise<void> {
    const wasAgentListening = stoppedAt === undefined;
    const purgeQueue = async (queue: Queue): Promise<void> => {
      const { purge, stream, isFollowed } = queue.history;
      if (purge?.phase !== phase) return;
      await sleep(purge.delayMs);
      const backedUpSequence = (await this.#operator.readBackedUpSequences()).get(stream) ?? 0;
      const followedUntil = isFollowed ? (stoppedAt ?? Date.now()) - followedRpoMs : 0;
      queue.purge = {
        ...(await queue.application.purge(purge.scope)),
        wasAgentListening,
        backedUpSequence,
        followedUntil,
      };
      const { request, removed, remaining, answeredAt } = queue.purge;
      const counts = `${removed} removed, ${remaining} left, backed up to sequence ${backedUpSequence}`;
      queue.log.push(`${new Date(answeredAt).toISOString()} purge ${JSON.stringify(request)}: ${counts}`);
      if (wasAgentListening && isLarge(queue.purge)) await this.#awaitAlarms(() => !!this.#operator.findAlarm(stream));
    };
    await Promise.all(this.#queues.map(purgeQueue));
    await this.#listAccidents();
  }

  async #awaitAlarms(isSettled: () => boolean): Promise<void> {
    for (const deadline = Date.now() + alarmTimeoutMs; !isSettled() && Date.now() < deadline; ) await sleep(200);
  }

  async #listAccidents(): Promise<void> {
    for (const [account, queues] of this.#queuesByAccount) {
      const listed = await this.#operator.listAccidents(account);
      for (const queue of queues) if (listed.includes(queue.history.stream)) queue.wasListed = true;
    }
  }

  /** Runs the command of each alarm once, and a plain undo for each purge without an alarm. */
  async #repair(queuesOfAccount: readonly Queue[]): Promise<void> {
    const repairs = queuesOfAccount.flatMap((queue) => {
      if (!queue.purge || !isLarge(queue.purge)) return [];
      const { account, stream } = queue.history;
      const alarm = this.#operator.findAlarm(stream);
      const command = commandsIn(alarm?.cure ?? "")[0] ?? `relight undo ${stream} --context ./${account}.json`;
      if (alarm) queue.log.push(`${new Date(alarm.at).toISOString()} alarm: ${alarm.text}`);
      return [{ queue, command, alarmAt: alarm?.at ?? 0 }];
    });
    repairs.sort((a, b) => a.alarmAt - b.alarmAt);
    const runs = [...Map.groupBy(repairs, ({ command }) => command)].map(([command, affected]) => ({
      isForIncident: command.includes("--lost"),
      run: () =>
        this.#runUndo(
          command,
          affected.map(({ queue }) => queue),
        ),
    }));
    await Promise.all(runs.filter(({ isForIncident }) => !isForIncident).map(({ run }) => run()));
    // The command for an incident also covers the streams of earlier alarms, so it must not run beside theirs.
    for (const { isForIncident, run } of runs) if (isForIncident) await run();
  }

  async #runUndo(command: string, queues: readonly Queue[]): Promise<void> {
    const line = command.includes("--yes") ? command : `${command} --yes`;
    const startedAt = new Date().toISOString();
    const { code, stdout } = await this.#operator.paste(`${line} 2>&1`);
    for (const queue of queues) {
      queue.undo = { exitCode: code, output: stdout };
      queue.log.push(`${startedAt} $ ${line}`, ...stdout.trimEnd().split("\n"), `exit code ${code}`);
    }
  }

  async #drain(): Promise<void> {
    const drainQueue = async ({ application, log }: Queue): Promise<void> => {
      if (!(await application.drain(drainTimeoutMs))) log.push("the consumers still have pending messages");
    };
    await Promise.all(this.#queues.map(drainQueue));
  }

  #judge({ history, application, log, purge, undo, wasListed }: Queue, repairAt: number): QueueResult {
    const alarm = this.#operator.findAlarm(history.stream);
    const verdict = judgeQueue({ jobs: application.jobs, purge, alarm, wasListed: wasListed ?? false, repairAt, undo });
    const alarmDelayMs = alarm && purge?.wasAgentListening ? alarm.at - purge.answeredAt : undefined;
    return { ...verdict, history, alarmDelayMs, log: [...log, ...this.#operator.agentProblems.slice(-5)] };
  }
}
