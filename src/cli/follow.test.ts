import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { RawBucket } from "../../test/support/bucket-clients.ts";
import { eventually } from "../../test/support/eventually.ts";
import { stateOf } from "../../test/support/following.ts";
import { runRelight, startRelight, summaryOf } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { testedCases, widens } from "../../test/support/tested-versions.ts";
import { UnrulyS3 } from "../../test/support/unruly-s3.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { FactReader } from "../maintenance/overview/facts.ts";
import { Repository } from "../repository/repository.ts";
import { openStore } from "../repository/store/store-kinds.ts";

describe("relight backup --follow", () => {
  it("follows new streams, reports losses at once, goes on after an undo, and ends with its last changes", async (t) => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { nc, session, server, directory } = story.server;
    const where = ["-r", story.store.address];
    const relight = async (...words: readonly string[]): Promise<string> => {
      const run = await runRelight(directory, [...words, ...where]);
      assert.equal(run.code, 0, run.stdout + run.stderr);
      return run.stdout + run.stderr;
    };
    const undo = (...words: readonly string[]): Promise<string> => relight("undo", ...words, "--yes", "-s", server.url);
    const bucket = await RawBucket.create(nc, "B");
    const follower = startRelight(directory, ["backup", "--follow", "--json", ...where, "-s", server.url]);
    t.after(() => follower.child.kill("SIGKILL"));
    let said = "";
    follower.child.stdout?.on("data", (text) => {
      said += text;
    });
    const says = (pattern: RegExp): Promise<void> => eventually(() => assert.match(said, pattern));
    const has = (stream: string, last: number): Promise<void> =>
      eventually(async () => assert.equal((await stateOf(story.repository, stream)).entry.lastSequence, last), 200);
    await says(/"following".*"KV_B".*"consumer"/);

    await createStream(nc, { name: "S", subjects: ["S.>"] });
    await says(/"following".*"S"/);
    await story.publish("S", 100);
    await has("S", 100);
    await purgeStream(nc, "S", {});
    await says(/"messages-lost"/);
    await story.publish("S", 5);
    await undo("S");
    assert.equal((await session.api.streamInfo("S")).state.messages, 105);
    await story.publish("S", 5);
    await has("S", 110);
    assert.match(await relight("undo", "-s", server.url), /Nothing to undo/);

    const moments: string[] = [];
    for (const value of ["one", "two", "three", "four"]) {
      await bucket.put("k", value);
      moments.push(await story.moment());
      await sleep(50);
    }
    await has("KV_B", 4);
    assert.match(await relight("cat", "latest", "KV_B", "k", "--at", moments[1] ?? ""), /^two"[^\n]*\n$/);
    assert.match(await relight("find", "KV_B"), /\bone\b.*not in any snapshot.*\bfour\b/s);
    assert.match(await relight("snapshots"), /^Continuous backup: .* to /m);
    assert.match(await relight("stats"), /Continuous Backup.* in \d+ objects/);
    assert.doesNotMatch(await undo("KV_B", "--at", moments[2] ?? ""), /warning|not backed up|missing from both/);
    assert.deepEqual(await bucket.values(), { k: "three" });

    await session.api.deleteStream("S");
    await says(/"vanished"/);
    await bucket.put("k", "last");
    follower.child.kill("SIGINT");
    const ended = await follower.ended;
    assert.deepEqual([ended.code, summaryOf(ended).type], [0, "summary"]);
    assert.doesNotMatch(said, /"failed"|"trouble"/);
    assert.match(await relight("cat", "latest", "KV_B", "k"), /^last\s*$/);
    await undo("S");
    assert.equal((await session.api.streamInfo("S")).state.messages, 110);
    await relight("verify", "--read-data");
  });

  for (const isFirst of testedCases([false], true)) {
    it(`FO-17: ends soon when it is stopped, although ${isFirst ? "its first" : "a"} snapshot waits for the store`, async (t) => {
      await using story = await StoryServer.start("2.15");
      await using s3 = await UnrulyS3.start();
      const where = ["-r", `s3://${s3.bucket}/nats`, "--s3-endpoint", s3.endpoint, "--password-command", "echo x"];
      assert.equal((await runRelight(story.directory, ["init", ...where])).code, 0);
      await createStream(story.nc, { name: "S", subjects: ["S"] });
      const refused: string[] = [];
      let isDown = isFirst;
      s3.fault = ({ method, key }) => (isDown && method === "PUT" && refused.push(key) ? "busy" : undefined);
      const words = ["backup", "--follow", "--snapshot-every", "1s", ...where, "-s", story.server.url];
      const { child, ended } = startRelight(story.directory, words);
      t.after(() => child.kill("SIGKILL"));
      let said = "";
      for (const output of [child.stdout, child.stderr]) output?.on("data", (text) => (said += text));
      if (!isFirst) {
        await eventually(() => assert.match(said, /S is polled/));
        isDown = true;
        await story.nc.request("S", "one", { timeout: 60_000 });
        await eventually(() =>
          assert.match(said, /writing to the repository failed: no write to .* has succeeded since/),
        );
      }
      await eventually(() => assert.ok(refused.some((key) => !key.includes("logs/"))));
      const began = performance.now();
      child.kill("SIGTERM");
      const { code, stderr } = await ended;
      assert.ok(performance.now() - began < 60_000, "it has waited for the store");
      assert.equal(code, isFirst ? 130 : 14);
      assert.match(stderr, isFirst ? /cancelled/ : /relight: .* The latest changes to \$G\/S are not backed up\n/);
    });
  }

  it(
    "FO-17: names the streams that are not stored when the agent is stopped while its store hangs",
    widens,
    async () => {
      await using story = await StoryServer.start("2.15");
      await using s3 = await UnrulyS3.start();
      const address = `s3://${s3.bucket}/nats`;
      await Repository.init(await openStore(address, { s3Endpoint: s3.endpoint }), undefined);
      await createStream(story.nc, { name: "S", subjects: ["S"] });
      await using agent = new AgentProcess(story.directory, story.path("relight.yaml"), [
        `server: ${story.server.url}`,
        `repository: ${address}`,
        `s3_endpoint: ${s3.endpoint}`,
        ...["listen: 0", "drill: {every: never}", "rpo: 5s"],
      ]);
      await agent.says("following", /S is polled/);
      const before = s3.requests.length;
      s3.fault = () => new Promise(() => {});
      await story.nc.request("S", "one", { timeout: 60_000 });
      await agent.says("following", /no write to .* has succeeded/);
      await eventually(() =>
        assert.ok(s3.requests.slice(before).some(({ key, query }) => (query.get("prefix") ?? key).includes("leases/"))),
      );
      assert.match((await agent.stop()).stdout, /"type":"trouble".* The latest changes to \$G\/S are not backed up"/);
    },
  );

  it("is done by the agent for the streams that may lose less than a minute", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { server, repository } = story;
    const bucket = await RawBucket.create(server.nc, "B");
    await createStream(server.nc, { name: "S", subjects: ["S.>"] });
    const [port = 0] = await freePorts(1);
    const settings = [`server: ${server.server.url}`, "repository: repository", `listen: ${port}`];
    const targets = ["drill: {every: never}", 'targets: {"KV_*": {rpo: 50s}}'];
    await using agent = new AgentProcess(server.directory, server.path("relight.yaml"), [...settings, ...targets]);
    await agent.says("following", /KV_B is backed up in real time/, 0);
    await story.publish("S", 5);
    await bucket.put("k", "one");
    await eventually(async () => assert.equal((await repository.log.read(() => true)).chains.size, 1), 200);
    assert.deepEqual([...(await repository.log.read(() => true)).chains.keys()], ["$G/KV_B"]);
    const { followed } = await new FactReader(repository).read();
    assert.ok(followed?.since);
  });
});
