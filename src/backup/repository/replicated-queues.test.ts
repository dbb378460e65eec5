import assert from "node:assert/strict";
import { it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { Client } from "../../../test/support/application-client.ts";
import { eventually, waitTimeoutMs } from "../../../test/support/eventually.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { testedCases } from "../../../test/support/tested-versions.ts";
import { LocalCluster } from "../../drill/servers/local-cluster.ts";
import type { LocalServer } from "../../drill/servers/local-server.ts";
import { backupToRepository } from "./backup-to-repository.ts";

const countMessages = async ({ monitorUrl }: LocalServer): Promise<number> =>
  ((await (await fetch(`${monitorUrl}/jsz`)).json()) as { readonly messages: number }).messages;

async function readSequences(connection: NatsConnection): Promise<number[]> {
  const { messages } = await readStream(connection, "ORDERS", { consumers: false });
  return Array.from({ length: messages.length }, (_, index) => messages.sequenceAt(index) ?? 0);
}

/** Leaves more deleted sequences behind one old job than a server lists. A purge stands in for the workers. */
async function leaveLongGap(connection: NatsConnection): Promise<void> {
  for (let batch = 0; batch < 201; batch++) {
    for (let index = 1; index < 5_000; index++) connection.publish("jobs.done");
    await connection.request("jobs.done", "", { timeout: waitTimeoutMs });
  }
  await jsRequest(connection, "STREAM.PURGE.ORDERS", { filter: "jobs.done" }, { timeout: waitTimeoutMs });
}

const cases = testedCases(
  [
    { retention: "workqueue", gap: "unlisted" },
    { retention: "interest", gap: "no" },
  ],
  { retention: "workqueue", gap: "no" },
  { retention: "workqueue", gap: "million" },
);

for (const { retention, gap } of cases) {
  it(`backups of a busy R3 ${retention} stream with ${gap} gaps on 2.10 keep its open jobs, and its replicas equal`, async (test) => {
    await using cluster = await LocalCluster.start({ version: "2.10" });
    await using session = await openTestSession(cluster.url);
    await using target = await RepositoryStory.start("2.15", { encrypted: false });
    const { connection } = session.api;
    const client = new Client(connection, 3);
    const snapshotRequests = connection.subscribe("$JS.API.STREAM.SNAPSHOT.*", { callback: () => {} });
    await client.ensure({ config: { name: "ORDERS", subjects: ["jobs.*"], retention }, consumers: ["worker"] });
    if (gap === "million") {
      await client.publish("jobs.stuck", 1);
      await leaveLongGap(connection);
    }
    if (gap === "unlisted") {
      // The quick imitation of a million gaps: the server's list of deleted sequences is not available.
      const request = session.api.request.bind(session.api);
      test.mock.method(session.api, "request", (subject: string, body?: object, options?: object) =>
        request(subject, body && "deleted_details" in body ? undefined : body, options),
      );
    }
    await client.publish("jobs.early", 300);
    // The first job stays unacknowledged, as with a stuck worker.
    connection.subscribe("stuck", { callback: () => {} });
    connection.publish("$JS.API.CONSUMER.MSG.NEXT.ORDERS.worker", "1", { reply: "stuck" });

    let isBusy = true;
    const work = async (): Promise<void> => {
      while (isBusy)
        await Promise.all([client.publish("jobs.late", 20), client.take("ORDERS", "worker", { batch: 20 })]);
    };
    const working = work();
    let lastSequenceBeforeBackup = 0;
    try {
      for (let run = 0; run < 4; run++) {
        lastSequenceBeforeBackup = (await session.api.streamInfo("ORDERS")).state.last_seq;
        const { results } = await backupToRepository(target.repository, [session], { tool: "test" });
        assert.deepEqual(
          results.map(({ status }) => status),
          ["stored"],
        );
      }
    } finally {
      isBusy = false;
      await working;
    }

    assert.equal(snapshotRequests.getReceived(), 0);
    await eventually(async () => {
      const counts = await Promise.all(cluster.servers.map(countMessages));
      assert.equal(new Set(counts).size, 1, `the replicas have ${counts.join(", ")} messages`);
    });

    // A final backup would hide a gap, so the jobs that are still open come from the last busy one.
    await target.restore({}, { replicas: 1 });
    const restored = await readSequences(target.server.nc);
    // A busy server may still be removing acknowledged jobs, which fails a read.
    const live = await eventually(() => readSequences(connection));
    const open = live.filter((sequence) => sequence <= lastSequenceBeforeBackup);
    assert.ok(restored.length > 0);
    const missing = open.filter((sequence) => !restored.includes(sequence));
    assert.deepEqual(missing, []);
  });
}
