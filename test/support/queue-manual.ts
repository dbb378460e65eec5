import assert from "node:assert/strict";
import { dirname } from "node:path";
import { commandsBelow } from "./commands-below.ts";
import { eventually } from "./eventually.ts";
import { jsRequest } from "./js-request.ts";
import { answer, type Delivery, fetchAvailable, fetchMessages } from "./pull.ts";
import { pasteIntoShell } from "./relight-process.ts";
import { awaitConsumers, createConsumer } from "./stream-setup.ts";
import { type StageChoices, UndoStage } from "./undo-stage.ts";

const jobName = ({ payload }: Delivery): string => new TextDecoder().decode(payload);

/** The stream JOBS with the consumer `worker`, and a reader of docs/work-queues.md. */
export class QueueManual implements AsyncDisposable {
  readonly stage: UndoStage;

  private constructor(stage: UndoStage) {
    this.stage = stage;
  }

  static async start(choices: StageChoices, retention: "workqueue" | "interest"): Promise<QueueManual> {
    const stage = await UndoStage.start(choices);
    await stage.create("JOBS", { retention });
    await createConsumer(stage.nc, "JOBS", { durable_name: "worker" });
    await awaitConsumers(stage.nc, "JOBS", 1);
    return new QueueManual(stage);
  }

  /** Runs the commands below a heading, and returns their output. `time` replaces the page's 14:02. */
  async follow(heading: string, { time, natsCli }: { time?: Date; natsCli?: string } = {}): Promise<string> {
    const commands = commandsBelow("work-queues.md", heading)
      .join("")
      .replace("14:02", time?.toISOString() ?? "");
    return await this.paste(commands, natsCli);
  }

  /** Runs commands in a shell, and returns their output. They must succeed. */
  async paste(commands: string, natsCli?: string): Promise<string> {
    const variables = {
      NATS_URL: this.stage.url,
      RELIGHT_REPOSITORY: this.stage.path("repository"),
      ...(natsCli && { PATH: `${dirname(natsCli)}:${process.env.PATH}` }),
    };
    const { code, stdout } = await pasteIntoShell(this.stage.path(""), `set -e; exec 2>&1\n${commands}`, variables);
    if (process.env.RELIGHT_SHOW_OUTPUT) console.log(commands + stdout);
    assert.equal(code, 0, commands + stdout);
    return stdout;
  }

  publish(prefix: string, count: number): Promise<string[]> {
    return this.stage.publish("JOBS.mail", prefix, count);
  }

  /** Acknowledges the next jobs, and returns their names. */
  async acknowledge(count: number): Promise<string[]> {
    const deliveries = await fetchMessages(this.stage.nc, "JOBS", "worker", count);
    await answer(this.stage.nc, deliveries);
    return deliveries.map(jobName);
  }

  /** Asserts that the worker receives exactly these jobs, and acknowledges them. */
  async expectJobs(expected: readonly string[]): Promise<void> {
    assert.deepEqual((await this.acknowledge(expected.length)).sort(), expected.toSorted());
    assert.deepEqual((await fetchAvailable(this.stage.nc, "JOBS", "worker", 1)).map(jobName), []);
  }

  /** Waits until the server has applied all acknowledgements, and takes a backup. */
  async backUp(): Promise<void> {
    await eventually(async () => {
      const info = await jsRequest<{ num_ack_pending: number }>(this.stage.nc, "CONSUMER.INFO.JOBS.worker");
      assert.equal(info.num_ack_pending, 0);
    });
    await this.stage.expect(0, "backup");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stage[Symbol.asyncDispose]();
  }
}
