import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { stateOf } from "../../test/support/following.ts";
import { makeOperatorMode } from "../../test/support/operator-mode.ts";
import { publishAll } from "../../test/support/publish.ts";
import { runRelight, startRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { StoryCluster } from "../../test/support/story-cluster.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { UnrulyS3 } from "../../test/support/unruly-s3.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { connect } from "../jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../jetstream/connection/resolve-connection-settings.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import { openStore } from "../repository/store/store-kinds.ts";

function startFollower(directory: string, words: readonly string[]) {
  const { child, ended } = startRelight(directory, ["backup", "--follow", ...words]);
  let said = "";
  for (const output of [child.stdout, child.stderr]) output?.on("data", (text) => (said += text));
  return {
    says: (text: RegExp): Promise<void> => eventually(() => assert.match(said, text)),
    stop: () => (child.kill("SIGTERM") ? ended : assert.fail(said)),
    [Symbol.dispose]: () => void child.kill("SIGKILL"),
  };
}

const statusSays = (directory: string, text: RegExp): Promise<void> =>
  eventually(
    async () =>
      assert.match((await runRelight(directory, ["status", "-r", join(directory, "repository")])).stdout, text),
    500,
  );

const quiet = ["drill: false", "verify: false", "retention: false"];

describe("following in trouble", () => {
  it("FO-22, FO-24: the command and the agent name expired credentials, and the agent stays alive for its probe", async () => {
    const directory = mkdtempSync(join(tmpdir(), "relight-test-"));
    using _removal = { [Symbol.dispose]: () => rmSync(directory, { recursive: true, force: true }) };
    const operator = makeOperatorMode();
    await using server = await LocalServer.start({ version: "2.15", config: operator.config });
    const creds = (name: string, expires?: Date): string => {
      writeFileSync(join(directory, name), operator.user(expires && { expires }).creds);
      return join(directory, name);
    };
    const nc = await connect(resolveConnectionSettings({ server: server.url, creds: creds("a"), context: false }, {}));
    await createStream(nc, { name: "S", subjects: ["S"] });
    await nc.close();
    for (const name of ["repository", "other"]) await Repository.init(new DiskStore(join(directory, name)), undefined);
    const brief = creds("brief", new Date(Date.now() + 25_000));
    const [port = 0] = await freePorts(1);
    using follower = startFollower(directory, [
      "-r",
      join(directory, "repository"),
      "-s",
      server.url,
      "--creds",
      brief,
    ]);
    await using agent = new AgentProcess(directory, join(directory, "relight.yaml"), [
      ...[`server: ${server.url}`, `creds: ${brief}`, "repository: other", `listen: ${port}`, "rpo: 5s"],
      ...quiet,
    ]);
    const named = /stalled for [^\n]*\/S: no changes saved since [^\n]*expired/i;
    await follower.says(named);
    await statusSays(directory, /backup of .*\/S has been stalled since .*expired/i);
    await agent.says("following", named);
    const health = await fetch(`http://127.0.0.1:${port}/healthz`);
    assert.match(await health.text(), named);
    assert.deepEqual([health.status, (await fetch(`${health.url}?strict`)).status], [200, 503]);
    assert.match(
      (await agent.says("alarm")).text,
      /Cause: .*(expired|connection|answered|did not report an account name)/i,
    );
    const stopped = await agent.stop();
    assert.match(stopped.stdout, /failed to back up the latest changes to [^"]*\/S\. Cause: [^"]*expired/i);
    assert.equal(stopped.code, 3);

    creds("brief");
    await follower.says(/continuous backup resumed for .*\/S/);
    await statusSays(directory, /^1 stream is protected/);
    assert.equal((await follower.stop()).code, 0);
  });

  it("FO-22, FO-24: a stream without a leader is named, and the others are stored", async () => {
    await using story = await StoryCluster.start("2.15");
    const { cluster, session, directory } = story;
    const { api } = session;
    await createStream(api.connection, { name: "SINGLE", subjects: ["SINGLE"] });
    await createStream(api.connection, { name: "GOOD", subjects: ["GOOD"], num_replicas: 3 });
    const lost = (await api.streamInfo("SINGLE")).cluster?.leader ?? "";
    const { url } = cluster.node(lost === "n1" ? "n2" : "n1");
    const repository = await Repository.init(new DiskStore(join(directory, "repository")), undefined);
    using follower = startFollower(directory, ["-r", join(directory, "repository"), "-s", url]);
    await follower.says(/SINGLE is polled/);
    await cluster.node(lost).kill();
    await follower.says(/stalled for [^\n]*SINGLE: no changes saved since [^\n]*: stream "SINGLE" is not responding/);
    await statusSays(directory, /backup of .*\/SINGLE has been stalled since/);
    const nc = await connect(resolveConnectionSettings({ server: url, context: false }, {}));
    const [ack] = await eventually(() => publishAll(nc, [{ subject: "GOOD" }]));
    await nc.close();
    const { code, stderr } = await follower.stop();
    assert.match(stderr, /relight: failed to back up the latest changes to [^ ]*\/SINGLE\. Cause: /);
    assert.deepEqual([code, (await stateOf(repository, "GOOD")).entry.lastSequence], [3, ack?.seq]);
  });

  it("FO-22: a permission that is missing for one stream is named", async () => {
    const users = `[{user: all, password: all}, {user: few, password: few, permissions: {publish: {deny: "$JS.API.STREAM.MSG.GET.Q"}}}]`;
    const config = `accounts: {A: {jetstream: enabled, users: ${users}}}\nno_auth_user: all`;
    await using story = await RepositoryStory.start("2.15", { config, encrypted: false });
    const { nc, server, directory } = story.server;
    await createStream(nc, { name: "Q", subjects: ["Q.>"], retention: "workqueue" });
    using follower = startFollower(directory, [
      "-r",
      join(directory, "repository"),
      "-s",
      server.url.replace("//", "//few:few@"),
    ]);
    await follower.says(/Q is polled/);
    await story.publish("Q", 3);
    await follower.says(/stalled for A\/Q: no changes saved since [^\n]*MSG\.GET\.Q/);
    assert.equal((await follower.stop()).code, 3);
  });

  it("one PUT without an answer holds up the log for seconds only", async (t) => {
    await using story = await StoryServer.start("2.15");
    await using s3 = await UnrulyS3.start();
    const address = `s3://${s3.bucket}/nats`;
    const repository = await Repository.init(await openStore(address, { s3Endpoint: s3.endpoint }), undefined);
    await createStream(story.nc, { name: "S", subjects: ["S"] });
    using follower = startFollower(story.directory, [
      "-r",
      address,
      "--s3-endpoint",
      s3.endpoint,
      "-s",
      story.server.url,
    ]);
    await follower.says(/S is polled/);
    let hung = 0;
    s3.fault = ({ method, key }) =>
      method === "PUT" && key.includes("logs/") && hung++ === 0 ? new Promise(() => {}) : undefined;
    const began = performance.now();
    await publishAll(story.nc, [{ subject: "S" }]);
    await eventually(async () => assert.equal((await stateOf(repository, "S")).entry.lastSequence, 1), 100);
    const seconds = (performance.now() - began) / 1_000;
    t.diagnostic(`stored after ${seconds.toFixed(1)} s`);
    assert.ok(hung > 1 && seconds < 20, `${seconds} s`);
  });

  for (const who of ["command", "agent"]) {
    it(`FO-23, FO-24: the ${who} follows a purged and a new stream during the first snapshot of a large one`, async () => {
      await using story = await StoryServer.start("2.15");
      const { nc, directory, server } = story;
      await using s3 = await UnrulyS3.start();
      const address = `s3://${s3.bucket}/nats`;
      const repository = await Repository.init(await openStore(address, { s3Endpoint: s3.endpoint }), undefined);
      for (const name of ["BIG", "S"]) await createStream(nc, { name, subjects: [name] });
      await publishAll(nc, Array(20).fill({ subject: "S" }));
      for (let count = 0; count < 80; count++)
        await publishAll(nc, [{ subject: "BIG", payload: randomBytes(900_000) }]);
      s3.fault = ({ method, headers }) =>
        method === "PUT" && Number(headers["content-length"]) > 500_000 ? new Promise(() => {}) : undefined;
      await using processes = new AsyncDisposableStack();
      const settings = [`server: ${server.url}`, `repository: ${address}`, `s3_endpoint: ${s3.endpoint}`, "listen: 0"];
      const follower =
        who === "agent"
          ? processes.use(new AgentProcess(directory, story.path("a.yaml"), [...settings, ...quiet, "rpo: 5s"]))
          : processes.use(startFollower(directory, ["-r", address, "--s3-endpoint", s3.endpoint, "-s", server.url]));
      const has = (stream: string, last: number): Promise<void> =>
        eventually(async () => assert.equal((await stateOf(repository, stream)).entry.lastSequence, last), 200);
      await has("S", 20);
      await purgeStream(nc, "S", {});
      await createStream(nc, { name: "N", subjects: ["N"] });
      await publishAll(nc, [{ subject: "S" }, { subject: "N" }]);
      await has("S", 21);
      await has("N", 1);
      // Their snapshots are stored a moment before the follower goes on from them.
      await publishAll(nc, [{ subject: "S" }, { subject: "N" }]);
      await has("S", 22);
      await has("N", 2);
      await createStream(nc, { name: "LAST", subjects: ["LAST"] });
      await publishAll(nc, [{ subject: "S" }, { subject: "LAST" }]);
      const { code, stdout, stderr } = await follower.stop();
      // The end has a time limit. A slow machine may not get to LAST, and must then say so.
      const lacks = /failed to back up the latest changes to \$G\/BIG( and \$G\/LAST)?\. Cause: /.exec(stdout + stderr);
      assert.ok(lacks, stdout + stderr);
      assert.equal(code, 3);
      await has("S", 23);
      if (!lacks[1]) await has("LAST", 1);
    });
  }
});
