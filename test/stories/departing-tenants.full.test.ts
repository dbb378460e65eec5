import assert from "node:assert/strict";
import { it } from "node:test";
import { connect } from "@nats-io/transport-node";
import { FactReader } from "../../src/maintenance/overview/facts.ts";
import { streamsWithoutBackup } from "../../src/maintenance/overview/new-streams.ts";
import { readableSnapshots } from "../../src/repository/snapshots/latest-entries.ts";
import { AgentProcess } from "../support/agent-process.ts";
import { eventually } from "../support/eventually.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { createStream } from "../support/stream-setup.ts";

it("RT-50: an agent raises no alarm for a departing tenant", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { repository, server } = story;
  for (const name of ["ORDERS", "TENANT_1"]) await createStream(server.nc, { name, subjects: [`${name}.>`] });
  await using resources = new AsyncDisposableStack();
  const application = resources.adopt(await connect({ servers: server.server.url }), (client) => client.close());
  resources.use(
    new AgentProcess(server.directory, server.path("agent.yaml"), [
      `server: ${server.server.url}`,
      "repository: repository",
      "listen: 0",
      "drill: {every: never}",
      'expect_deletions: ["TENANT_*"]',
    ]),
  );
  const factsWith = (expected: readonly string[]) =>
    eventually(async () => {
      const facts = await new FactReader(repository).read();
      assert.deepEqual(
        facts.streams.map(({ stream }) => stream),
        expected,
      );
      return facts;
    }, 250);
  await factsWith(["ORDERS", "TENANT_1"]);

  await application.request("$JS.API.STREAM.DELETE.TENANT_1", "", { timeout: 20_000 });
  const facts = await factsWith(["ORDERS"]);
  assert.deepEqual(streamsWithoutBackup(facts), []);
  assert.deepEqual(facts.newest.alarms?.content.lasting ?? [], []);
  for await (const { unexpected } of readableSnapshots(repository, await repository.snapshots()))
    assert.deepEqual(unexpected, []);
});
