import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Bystanders, reserveMost } from "../bystanders/bystanders.ts";
import { inRepository, type Job, type JobName, jobs, type Source } from "./jobs.ts";
import { judgeTask, publishLatecomers } from "./judge-task.ts";
import { type KillMoment, type Published, runWatched, type WatchedRun } from "./run-watched.ts";
import { type Setting, Stage } from "./stage.ts";
import { StageHost } from "./stage-host.ts";
import type { Task } from "./task.ts";

export interface JobChoices extends Setting {
  readonly job: JobName;
  readonly source: Source;
  /** The `bin/relight.js` of another version, which makes the backup and is killed. */
  readonly firstProgram?: string | undefined;
  /** The host that was killed finishes the work. With a directory it always does, since only it has the notes. */
  readonly sameHost?: boolean | undefined;
  /** A job that can runs beside bystanders. To wait for them takes up to a minute for each kill. */
  readonly withBystanders?: boolean | undefined;
}

/** The request at which a command is killed. The first one has the number 1. */
export interface Kill {
  readonly request: number;
  readonly moment: KillMoment;
}

export type KillsAt = (request: Published, number: number) => KillMoment | undefined;

/** A command that takes longer hangs. */
const commandMs = 300_000;
/** A request of these kinds changes nothing, so a kill after it is the same as a kill before it. */
const onlyReads = /^\$SYS\.REQ\.(?!CLAIMS\.UPDATE)|\.API\.(?:INFO$|DIRECT\.|\w+\.(?:INFO|NAMES|LIST|MSG\.GET)\b)/;

/** The moment before a job's command, which can be played any number of times. */
export class PreparedJob implements AsyncDisposable {
  readonly task: Task;
  readonly #choices: JobChoices;
  readonly #stage: Stage;

  private constructor(choices: JobChoices, stage: Stage, task: Task) {
    this.task = task;
    this.#choices = choices;
    this.#stage = stage;
  }

  static async prepare(choices: JobChoices): Promise<PreparedJob> {
    const { version, size, job, source, firstProgram: program } = choices;
    await using stack = new AsyncDisposableStack();
    const stage = stack.use(await Stage.create({ version, size }));
    const task = await jobs[job].prepare(stage, new StageHost(stage, "first", { program }), source);
    await stage.halt();
    stack.move();
    return new PreparedJob(choices, stage, task);
  }

  /** Runs the command to its end and judges it. Returns a kill before each request, and after each that changes something. */
  async listKills(): Promise<readonly Kill[]> {
    const kills: Kill[] = [];
    await this.play(({ subject }, request) => {
      kills.push({ request, moment: "before" });
      if (!onlyReads.test(subject)) kills.push({ request, moment: "after" });
      return undefined;
    });
    return kills;
  }

  /**
   * Kills the command, lets a program publish, runs the command again, and judges. Throws what is wrong. Returns the
   * subject of the request, or undefined if this run ended with fewer requests.
   */
  playKill({ request, moment }: Kill): Promise<string | undefined> {
    return this.play((_, number) => (number === request ? moment : undefined));
  }

  /** A running copy of the stage, on which the accident is complete. */
  async open(): Promise<Stage> {
    await using stack = new AsyncDisposableStack();
    const stage = stack.use(await this.#stage.copy());
    await stage.launch();
    if (this.task.lostServer) await stage.lose(this.task.lostServer);
    stack.move();
    return stage;
  }

  /** Runs the command on the first host. `killsAt` sees the job's requests. */
  runFirst(stage: Stage, killsAt: KillsAt, command = this.task.command): Promise<WatchedRun> {
    const { beginsAt = /^/ }: Job = jobs[this.#choices.job];
    const host = new StageHost(stage, "first", { program: this.#choices.firstProgram });
    let count = 0;
    return runWatched(
      stage.servers[0]?.port ?? 0,
      (port) => {
        const started = host.start(command, `nats://127.0.0.1:${port}`);
        const limit = setTimeout(() => started.child.kill("SIGKILL"), commandMs);
        return { child: started.child, ended: started.ended.finally(() => clearTimeout(limit)) };
      },
      (published) =>
        published.isRequest && (count > 0 || beginsAt.test(published.subject))
          ? killsAt(published, ++count)
          : undefined,
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stage[Symbol.asyncDispose]();
  }

  /** Like {@link playKill}, with a kill where `killsAt` says. */
  async play(killsAt: KillsAt): Promise<string | undefined> {
    const { task } = this;
    await using stage = await this.open();
    await this.#confirmSite(stage);
    await using bystanders = await this.#addBystanders(stage);
    const { killedAt, code, stdout, stderr } = await this.runFirst(stage, killsAt);
    assert.ok(killedAt !== undefined || code === 0, `the first run ended with ${code}:\n${stdout}${stderr}`);
    let said = `The first run said:\n${stdout}${stderr}`;
    try {
      // A replacement is meant to drop what was published.
      const latecomers = killedAt === undefined || task.replaced ? [] : await publishLatecomers(stage, task);
      const { sameHost, source } = this.#choices;
      const host = new StageHost(stage, sameHost || source === "directory" ? "first" : "second");
      for (const command of [...(killedAt === undefined ? [] : [task.command]), ...(task.others ?? [])]) {
        const run = await Promise.race([host.succeed(command), hangs(command)]);
        said += `The next run said:\n${run.stdout}${run.stderr}`;
      }
      await judgeTask(stage, task, latecomers);
      const late = latecomers.some(({ isAcknowledged }) => isAcknowledged) ? ["late"] : [];
      assert.deepEqual((await bystanders?.judge([...late, "last"])) ?? [], []);
    } catch (error) {
      throw new Error(
        `at ${killedAt ?? "the end"}: ${(error as Error).message.trimEnd()}\n${said}${serversSaid(stage)}`,
        { cause: error },
      );
    }
    return killedAt;
  }

  /** A copy of the stage has other addresses. Without a stream of the backup, only a person can say that it is the site. */
  async #confirmSite(stage: Stage): Promise<void> {
    const { job, source, size } = this.#choices;
    const { losesEveryStream }: Job = jobs[job];
    if (losesEveryStream && source === "repository")
      await new StageHost(stage, "first").succeed(`site move ${size === 1 ? "n1" : "stage"} ${inRepository}`);
  }

  async #addBystanders(stage: Stage): Promise<Bystanders | undefined> {
    const { hasBystanders }: Job = jobs[this.#choices.job];
    const config = this.task.streams[0]?.config;
    if (!hasBystanders || !this.#choices.withBystanders || !config) return undefined;
    const nc = await stage.connect();
    await reserveMost(nc, stage.setting.size);
    const bystanders = await Bystanders.start(nc, config.name);
    if (config.retention !== "limits") return bystanders;
    await bystanders.addCopies();
    await bystanders.addReaders();
    return bystanders;
  }
}

function serversSaid({ servers }: Stage): string {
  const linesOf = (path: string): readonly string[] => readFileSync(path, "utf8").match(/\[(?:WRN|ERR)\].*/g) ?? [];
  return servers
    .flatMap(({ name, logPath }) =>
      linesOf(logPath)
        .slice(-5)
        .map((line) => `${name}: ${line}\n`),
    )
    .join("");
}

async function hangs(command: string): Promise<never> {
  await sleep(commandMs, undefined, { ref: false });
  throw new Error(`${command} did not end`);
}
