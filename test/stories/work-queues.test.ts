/** Follows docs/work-queues.md. work-queues.full.test.ts has the sections that need the nats CLI, jq or an agent. */
import { it } from "node:test";
import { QueueManual } from "../support/queue-manual.ts";
import { testedCases } from "../support/tested-versions.ts";

const cases = testedCases<readonly [version: string, retention: "workqueue" | "interest"]>(
  [["2.15", "workqueue"]],
  ["2.10", "workqueue"],
  ["2.10", "interest"],
  ["2.15", "interest"],
);

for (const [version, retention] of cases) {
  it(`the recipe for a bad deploy restores the jobs that were waiting before it (${retention}, ${version})`, async () => {
    await using manual = await QueueManual.start({ version }, retention);
    await manual.publish("finished", 10);
    await manual.acknowledge(10);
    const backlog = await manual.publish("backlog", 100);
    await manual.backUp();
    const beforeDeploy = new Date();

    await manual.publish("never-backed-up", 20);
    await manual.acknowledge(120);
    await manual.backUp();
    const afterRollback = await manual.publish("after-rollback", 5);

    await manual.follow("Recover from a bad deploy", { time: beforeDeploy });
    await manual.expectJobs([...backlog, ...afterRollback]);
  });
}
