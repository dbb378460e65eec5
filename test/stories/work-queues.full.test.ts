/** Follows the sections of docs/work-queues.md that need the nats CLI, jq or an agent. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { commandsIn } from "../../src/hints/read-hint.ts";
import { AgentProcess } from "../support/agent-process.ts";
import { eventually } from "../support/eventually.ts";
import { NatsCli } from "../support/nats-cli.ts";
import { onPath } from "../support/on-path.ts";
import { fetchMessages } from "../support/pull.ts";
import { QueueManual } from "../support/queue-manual.ts";
import { purgeStream } from "../support/stream-setup.ts";
import { inTemporaryDirectory } from "../support/temporary-directory.ts";
import { testedCases } from "../support/tested-versions.ts";
import type { StageChoices } from "../support/undo-stage.ts";

const settings = testedCases<StageChoices>(
  [{ version: "2.10" }, { version: "2.11" }],
  { version: "2.15" },
  { version: "2.15", size: 3 },
);
const needsJq = { skip: !onPath("jq") && "needs jq" };
const sevenDaysNs = 7 * 24 * 3600 * 1e9;

/** Converts a queue with a backlog. No job may be lost or repeated, and then a bad deploy must lose none. */
async function convertAndReplay(manual: QueueManual, convert: () => Promise<unknown>): Promise<void> {
  await manual.publish("finished", 10);
  await manual.acknowledge(10);
  const waiting = await manual.publish("waiting", 30);
  await convert();
  await eventually(async () => {
    const { config } = await manual.stage.info("JOBS");
    assert.deepEqual([config.retention, config.max_age], ["limits", sevenDaysNs]);
  });
  await manual.expectJobs(waiting);

  const backlog = await manual.publish("backlog", 100);
  await manual.backUp();
  const beforeDeploy = new Date();
  const duringDeploy = await manual.publish("never-backed-up", 20);
  await manual.acknowledge(120);
  await manual.follow("Replay after a bad deploy", { time: beforeDeploy });
  await manual.expectJobs([...backlog, ...duringDeploy]);
}

describe("the page about work queues, after a purge", () => {
  it("restores the jobs after the agent's alarm, which then ends", async () => {
    await using manual = await QueueManual.start({ version: "2.15" }, "workqueue");
    const { stage } = manual;
    const backlog = await manual.publish("backlog", 310);
    const settings = [`server: ${stage.url}`, `repository: ${stage.path("repository")}`, "listen: 127.0.0.1:0"];
    await using agent = new AgentProcess(stage.path(""), stage.path("relight.yaml"), [...settings, "drill: false"]);
    await agent.says("backup");
    await purgeStream(stage.nc, "JOBS");
    const newer = await manual.publish("newer", 5);

    await agent.says("alarm", /JOBS was purged at .*: 310 messages removed/);
    await manual.follow("Undo a purge");
    await agent.says("alarm-ended");
    await manual.expectJobs([...backlog, ...newer]);
  });

  it("prints a command that restores the jobs if no agent ran and the counters prove nothing", async () => {
    await using manual = await QueueManual.start({ version: "2.15" }, "workqueue");
    const backlog = await manual.publish("backlog", 100);
    await fetchMessages(manual.stage.nc, "JOBS", "worker", 100);
    await manual.stage.expect(0, "backup");
    await purgeStream(manual.stage.nc, "JOBS");
    await manual.backUp();

    const output = await manual.stage.expect(3, "undo", "JOBS", "--yes");
    assert.match(output, /Cannot determine whether JOBS was purged\. No changes were made\./);
    await manual.paste(`${commandsIn(output).find((command) => command.includes("--at"))} --yes`);
    assert.deepEqual(await manual.stage.texts("JOBS"), backlog);
  });
});

for (const setting of settings) {
  describe(`the page about work queues, on ${setting.size ?? 1} of nats-server ${setting.version}`, needsJq, () => {
    it("converts an interest stream, which then replays every job", async () => {
      const { path: natsCli } = await inTemporaryDirectory((home) => NatsCli.find(home));
      await using manual = await QueueManual.start(setting, "interest");
      // After an update on 2.10, the consumers still behave as those of an interest stream, and a replay loses a job.
      const heading = setting.version === "2.10" ? "Convert a work queue" : "Convert an interest stream";
      await convertAndReplay(manual, () => manual.follow(heading, { natsCli }));
    });

    it("converts a work queue, which then replays every job", async () => {
      const { path: natsCli } = await inTemporaryDirectory((home) => NatsCli.find(home));
      await using manual = await QueueManual.start(setting, "workqueue");
      await convertAndReplay(manual, () => manual.follow("Convert a work queue", { natsCli }));
    });
  });
}
