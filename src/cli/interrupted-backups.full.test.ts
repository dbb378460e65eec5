import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type ConnectionOptions, credsAuthenticator, type NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { fillStream } from "../../test/support/fill.ts";
import { assertBelow, mebibyte } from "../../test/support/interrupted-backups.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { makeOperatorMode } from "../../test/support/operator-mode.ts";
import { readStream } from "../../test/support/read-stream.ts";
import { type RelightProcess, type RelightRun, startRelight } from "../../test/support/relight-process.ts";
import { StoryCluster } from "../../test/support/story-cluster.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { TcpProxy } from "../../test/support/tcp-proxy.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { s3Error, UnrulyS3 } from "../../test/support/unruly-s3.ts";
import { LocalServer } from "../drill/servers/local-server.ts";

interface Setting {
  readonly home: string;
  readonly nc: NatsConnection;
  readonly port: number;
  readonly replicas?: number;
  readonly repository?: string;
  readonly login?: readonly string[];
  readonly variables?: Readonly<Record<string, string>>;
}

/** A stream of 32 MiB behind a proxy, and an empty repository. */
async function prepare({
  home,
  nc,
  port,
  replicas = 1,
  repository = join(home, "repository"),
  login = [],
  variables,
}: Setting) {
  await createStream(nc, { name: "S", subjects: ["S.x"], num_replicas: replicas });
  await fillStream(nc, "S", { messages: 2_048, size: 16 * 1024, kind: "random", subjects: ["S.x"] });
  const proxy = await TcpProxy.start({ targetPort: port });
  const start = (...args: readonly string[]): RelightProcess =>
    startRelight(home, [...args, "-r", repository], undefined, variables);
  const succeed = async (...args: readonly string[]): Promise<void> => {
    const { code, stdout, stderr } = await start(...args).ended;
    assert.equal(code, 0, stdout + stderr);
  };
  await succeed("init", "--no-encryption");
  const server = ["-s", proxy.url, ...login];
  return {
    proxy,
    repository,
    backUp: (...args: readonly string[]) => start("backup", ...server, ...args),
    /** Resolves when 20 MiB were read. Nothing more arrives then. */
    stall: () => proxy.stallAfter("toClient", 20 * mebibyte),
    /** The next backup reads only what is not kept, and restores to what the server has. */
    async assertContinues(keptMebibytes: number): Promise<void> {
      assert.ok(keptMebibytes >= 8, `${keptMebibytes} MiB are kept`);
      proxy.refuse(false);
      proxy.resume();
      const before = proxy.bytes("toClient");
      await succeed("backup", ...server);
      assertBelow((proxy.bytes("toClient") - before) / mebibyte, 34 - keptMebibytes, "read");
      await succeed("restore", "latest", "S", "--as", "RESTORED", "--yes", ...server);
      assert.deepEqual((await readStream(nc, "RESTORED")).messages, (await readStream(nc, "S")).messages);
    },
    [Symbol.asyncDispose]: () => proxy.stop(),
  };
}

const on = (story: StoryServer): Setting => ({ home: story.directory, nc: story.nc, port: story.server.port });

async function connectTo(servers: string, options: ConnectionOptions = {}): Promise<NatsConnection & AsyncDisposable> {
  const nc = await connect({ servers, maxReconnectAttempts: -1, ...options });
  return Object.assign(nc, { [Symbol.asyncDispose]: () => nc.close() });
}

/** The MiB that a failed command says it has kept. */
function keptBy({ code, stdout, stderr }: RelightRun): number {
  const [, mebibytes] = /saved for the next backup: ([\d.]+) MiB of \S*S\b/.exec(stdout + stderr) ?? [];
  return Number(mebibytes ?? assert.fail(`exit code ${code}\n${stdout}${stderr}`));
}

describe("the next backup continues after", () => {
  it("a server that was down for too long", async () => {
    await using story = await StoryServer.start("2.12");
    // This connection outlasts the outage.
    await using nc = await connectTo(story.server.url);
    await using scene = await prepare({ ...on(story), nc });
    const { ended } = scene.backUp();
    await scene.stall();
    await story.server.kill();
    scene.proxy.cut();
    scene.proxy.resume();
    const run = await ended;
    assert.equal(run.code, 14);
    await story.server.launch();
    await eventually(() => jsRequest(nc, "STREAM.INFO.S", undefined, { timeout: 2_000 }));
    await scene.assertContinues(keptBy(run));
  });

  it("a timeout", async () => {
    await using story = await StoryServer.start("2.15");
    await using scene = await prepare(on(story));
    const { ended } = scene.backUp();
    await scene.stall();
    await scene.assertContinues(keptBy(await ended));
  });

  it("a change of leader", async () => {
    await using story = await StoryCluster.start("2.12");
    const { api } = story.session;
    const { port } = story.cluster.servers[0] ?? assert.fail();
    await using scene = await prepare({ home: story.directory, nc: api.connection, port, replicas: 3 });
    const { child, ended } = scene.backUp();
    await scene.stall();
    const leader = async () => (await api.streamInfo("S")).cluster?.leader ?? assert.fail("no leader");
    const first = await leader();
    child.kill("SIGINT");
    await eventually(async () => {
      if ((await leader()) === first) await jsRequest(api.connection, "STREAM.LEADER.STEPDOWN.S");
      assert.notEqual(await leader(), first);
    }, 1_000);
    await scene.assertContinues(keptBy(await ended));
  });

  for (const flags of [[], ["--follow"]]) {
    it(`SIGTERM to ${["backup", ...flags].join(" ")}`, async () => {
      await using story = await StoryServer.start("2.15");
      await using scene = await prepare(on(story));
      const { child, ended } = scene.backUp(...flags);
      await scene.stall();
      child.kill("SIGTERM");
      await scene.assertContinues(keptBy(await ended));
    });
  }

  it("the end of an agent", async () => {
    await using story = await StoryServer.start("2.15");
    await using scene = await prepare(on(story));
    const settings = [`server: ${scene.proxy.url}`, "repository: repository", "listen: 0", "drill: {every: never}"];
    await using agent = new AgentProcess(story.directory, story.path("agent.yaml"), settings);
    await scene.stall();
    await scene.assertContinues(keptBy(await agent.stop()));
  });

  it("a user's JWT has expired, and its file was replaced", async () => {
    const operator = makeOperatorMode();
    await using server = await LocalServer.start({ version: "2.15", config: operator.config });
    const authenticator = credsAuthenticator(Buffer.from(operator.user().creds));
    await using nc = await connectTo(server.url, { authenticator });
    await inTemporaryDirectory(async (home) => {
      const file = join(home, "user.creds");
      await using scene = await prepare({ home, nc, port: server.port, login: ["--creds", file] });
      const expires = new Date(Date.now() + 25_000);
      writeFileSync(file, operator.user({ expires }).creds);
      const { ended } = scene.backUp("--timeout", "2m");
      await scene.stall();
      writeFileSync(file, operator.user().creds);
      await eventually(() => assert.ok(Date.now() > +expires + 1_000));
      scene.proxy.resume();
      await scene.assertContinues(keptBy(await ended));
    });
  });

  it("the store has refused its credentials, and their file was replaced", async () => {
    await using story = await StoryServer.start("2.15");
    await using s3 = await UnrulyS3.start();
    const file = story.path("credentials");
    const write = (id: string): void =>
      writeFileSync(file, `[dr]\naws_access_key_id=${id}\naws_secret_access_key=dummy\n`);
    write("old");
    const variables = { AWS_SHARED_CREDENTIALS_FILE: file, AWS_PROFILE: "dr", AWS_ENDPOINT_URL: s3.endpoint };
    await using scene = await prepare({ ...on(story), repository: `s3://${s3.bucket}`, variables });
    const { ended } = scene.backUp("--timeout", "2m");
    // A checkpoint is due after 2 s, and the first note has no more than a few hundred bytes.
    const hasCheckpoint = () =>
      [...s3.objects].some(([key, { bytes }]) => key.includes("pending-") && bytes.length > 700);
    await scene.proxy.stallAfter("toClient", 12 * mebibyte);
    await sleep(2_500);
    const stalled = scene.proxy.stallAfter("toClient", 8 * mebibyte);
    scene.proxy.resume();
    await stalled;
    await eventually(() => assert.ok(hasCheckpoint()));
    s3.fault = ({ headers }) =>
      headers.authorization?.includes("Credential=old/") ? s3Error(403, "InvalidAccessKeyId") : undefined;
    scene.proxy.resume();
    const run = await ended;
    write("new");
    await scene.assertContinues(keptBy(run));
  });
});
