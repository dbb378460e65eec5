import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { ContainerClient } from "@azure/storage-blob";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { azureAccount, connectionString } from "../../test/support/clouds/azure-credentials.ts";
import { azureKey, emulators, startAzurite, startFakeGcs } from "../../test/support/clouds/emulators.ts";
import { azureError, jsonAnswer, MeddlingProxy, tlsFile } from "../../test/support/clouds/meddling-proxy.ts";
import { useNoRealCloud } from "../../test/support/clouds/no-real-cloud.ts";
import { eventually } from "../../test/support/eventually.ts";
import { readStream } from "../../test/support/read-stream.ts";
import { pasteIntoShell, type RelightRun, startRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { openRepository } from "../library/index.ts";
import { Repository } from "../repository/repository.ts";
import { openStore } from "../repository/store/store-kinds.ts";

const password = "correct horse battery staple";
process.env.RELIGHT_PASSWORD = password;
process.env.RELIGHT_TO_PASSWORD = password;

async function relight(home: string, args: readonly string[], code = 0): Promise<RelightRun> {
  const run = await startRelight(home, args).ended;
  assert.equal(run.code, code, `relight ${args.join(" ")}\n${run.stdout}${run.stderr}`);
  return run;
}

async function ordersStory(): Promise<RepositoryStory> {
  const story = await RepositoryStory.start("2.15", { encrypted: false });
  await createStream(story.server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
  await story.publish("ORDERS", 500);
  return story;
}

for (const [name, start] of emulators) {
  describe(`a repository in ${name}`, () => {
    it("is backed up into, verified, pruned and restored from", async () => {
      await using emulator = await start();
      await using story = await ordersStory();
      const { server } = story;
      emulator.use();
      const address = `${await emulator.makeBucket()}/nats`;
      const run = (...args: readonly string[]): Promise<RelightRun> =>
        relight(server.directory, [...args, "-r", address]);
      const packs = async (): Promise<number> => (await (await openStore(address)).list("packs/")).length;
      const nats = ["-s", server.server.url, "--timeout", "1m"];
      await relight(server.directory, ["snapshots", "-r", address], 10);
      await run("init");
      await run("check", ...nats);
      await run("backup", ...nats);
      await story.publish("ORDERS", 50);
      await run("backup", ...nats, "--limit-upload", "1MiB");
      assert.equal((await (await openRepository(address, { password })).snapshots()).length, 2);
      await run("forget", "--keep-last", "1");
      const before = await packs();
      await eventually(async () => {
        await run("prune", "--grace", "0s");
        assert.ok((await packs()) < before);
      }, 1_000);
      await run("verify", "--read-data");
      const { messages } = await readStream(server.nc, "ORDERS");
      await server.session.api.deleteStream("ORDERS");
      await run("restore", "latest", ...nats);
      assert.deepEqual((await readStream(server.nc, "ORDERS")).messages, messages);
    });

    it("lets one of two agents work, and the other take over", async () => {
      await using emulator = await start();
      await using story = await ordersStory();
      const { server } = story;
      emulator.use();
      const address = await emulator.makeBucket();
      await relight(server.directory, ["init", "-r", address]);
      const ports = await freePorts(2);
      const settings = (at: number): readonly string[] => [
        ...[`server: ${server.server.url}`, `repository: ${address}`, `listen: ${ports[at]}`, "drill: {every: never}"],
      ];
      await using first = new AgentProcess(server.directory, server.path("first.yaml"), settings(0));
      await first.says("backup");
      await using second = new AgentProcess(server.directory, server.path("second.yaml"), settings(1));
      await second.says("waiting", /another agent is active/);
      first.signal("SIGKILL");
      await second.says("working");
      assert.equal((await second.stop()).code, 0);
      await relight(server.directory, ["agent", "--agent-config", server.path("first.yaml"), "--check"]);
    });
  });
}

describe("repositories in several clouds", () => {
  it("are copied from one to another, by hand and by the agent, each with its own credentials", async () => {
    await using azurite = await startAzurite();
    await using gcs = await startFakeGcs();
    await using story = await ordersStory();
    const { server } = story;
    const run = (...args: readonly string[]): Promise<RelightRun> => relight(server.directory, args);
    const google = await gcs.makeBucket();
    const byHand = await azurite.makeBucket();
    const byAgent = await azurite.makeBucket();
    gcs.use();
    azurite.use();
    for (const address of [google, byHand, byAgent]) await run("init", "-r", address);
    useNoRealCloud();
    gcs.use();
    const azureCredentials = server.path("azure.txt");
    writeFileSync(azureCredentials, connectionString(azurite.origin));
    await using agent = new AgentProcess(server.directory, server.path("relight.yaml"), [
      `server: ${server.server.url}`,
      `repository: ${google}`,
      `listen: ${await freePorts(1)}`,
      ...["drill: {every: never}", `copies: {far: {repository: "${byAgent}", azure_credentials: azure.txt}}`],
    ]);
    await agent.says("copy", /^copied 1 snapshot to far$/);
    await agent.stop();
    await run("copy", "-r", google, "--to", byHand, "--to-azure-credentials", azureCredentials);
    const configured = { RELIGHT_CONFIG: server.path("relight.yaml") };
    const verified = await pasteIntoShell(server.directory, `relight verify --read-data -r ${byAgent}`, configured);
    assert.equal(verified.code, 0, verified.stderr);
    const copy = await Repository.open(await openStore(byHand, { azureCredentials }), { password });
    assert.equal((await story.restored({}, copy)).messages.length, 500);
  });
});

describe("relight with Google Cloud", () => {
  it("restores from a versioned bucket that somebody has emptied", async () => {
    await using gcs = await startFakeGcs();
    await using story = await ordersStory();
    const { server } = story;
    gcs.use();
    const address = await gcs.makeBucket({ versioned: true });
    const store = await openStore(address);
    await story.backUp(await Repository.init(store, undefined));
    for (const { name } of await store.list("")) await store.delete(name);
    await server.session.api.deleteStream("ORDERS");
    const restore = ["restore", "latest", "-r", address, "-s", server.server.url];
    const { stderr } = await relight(server.directory, restore, 10);
    const [, time = assert.fail(stderr)] = /--as-of (\d\S+)/.exec(stderr) ?? [];
    await relight(server.directory, [...restore, "--as-of", time]);
    assert.equal((await readStream(server.nc, "ORDERS")).messages.length, 500);
  });
});

describe("relight with Azure", () => {
  it("finds packs in the archive tier, and thaws them", async () => {
    await using azurite = await startAzurite();
    await using story = await ordersStory();
    azurite.use();
    const address = await azurite.makeBucket();
    const store = await openStore(address);
    await story.backUp(await Repository.init(store, undefined));
    const container = new ContainerClient(
      address.replace("azure:/", `${azurite.origin}/${azureAccount.name}`),
      azureKey,
    );
    for (const { name } of await store.list("packs/")) await container.getBlobClient(name).setAccessTier("Archive");
    const { stdout, stderr } = await relight(story.server.directory, ["verify", "-r", address], 14);
    assert.match(stdout + stderr, /archived.*relight thaw/s);
    await relight(story.server.directory, ["thaw", "-r", address]);
    await relight(story.server.directory, ["verify", "--read-data", "-r", address]);
  });

  it("finds with --check that the agent may only read", async () => {
    await using azurite = await startAzurite();
    await using proxy = await MeddlingProxy.start(azurite.origin);
    await using story = await ordersStory();
    const { server } = story;
    azurite.use(proxy.origin);
    const address = await azurite.makeBucket();
    await relight(server.directory, ["init", "-r", address]);
    proxy.meddle = async ({ method }, forward) =>
      method === "GET" ? await forward() : azureError(403, "AuthorizationPermissionMismatch");
    const file = server.path("relight.yaml");
    writeFileSync(file, `server: ${server.server.url}\nrepository: ${address}\nlisten: ${await freePorts(1)}\n`);
    const { stdout } = await relight(server.directory, ["agent", "--agent-config", file, "--check"], 3);
    assert.match(stdout, /FAILED +repository: .*access denied/);
  });

  it("gets a token for a workload identity", async () => {
    useNoRealCloud();
    await using cloud = await MeddlingProxy.start("", { tls: true });
    const tenant = `${cloud.origin}/tenant`;
    cloud.meddle = async ({ url, headers, body }) => {
      if (url.pathname.endsWith("openid-configuration")) {
        const endpoints = { token_endpoint: `${tenant}/token`, authorization_endpoint: `${tenant}/authorize` };
        return jsonAnswer({ ...endpoints, issuer: `${tenant}/v2.0`, jwks_uri: `${tenant}/keys` });
      }
      if (url.pathname.endsWith("/token")) {
        const isKnown = new URLSearchParams(String(body)).get("client_assertion") === "SECRET-of-the-pod";
        if (!isKnown) return jsonAnswer({ error: "invalid_client", error_description: "AADSTS700211: no match" }, 400);
        return jsonAnswer({ access_token: "SECRET-token", token_type: "Bearer", expires_in: 3600 });
      }
      const isKnown = headers.authorization === "Bearer SECRET-token";
      return isKnown ? azureError(404, "ContainerNotFound") : azureError(403, "AuthenticationFailed");
    };
    await inTemporaryDirectory(async (home) => {
      const says = async (expected: RegExp): Promise<void> => {
        const { stdout, stderr } = await relight(home, ["snapshots", "-r", "azure://backups"], 14);
        assert.match(stderr, expected);
        assert.doesNotMatch(stdout + stderr, /SECRET/);
      };
      process.env.AZURE_STORAGE_SERVICE_ENDPOINT = `${cloud.origin}/${azureAccount.name}`;
      await says(/no Azure credentials found/);
      Object.assign(process.env, {
        AZURE_TENANT_ID: "tenant",
        AZURE_CLIENT_ID: "client",
        AZURE_AUTHORITY_HOST: cloud.origin,
        AZURE_FEDERATED_TOKEN_FILE: `${home}/token`,
        NODE_EXTRA_CA_CERTS: tlsFile("ca.pem"),
      });
      writeFileSync(`${home}/token`, "SECRET-of-the-pod");
      await says(/container not found/);
      writeFileSync(`${home}/token`, "SECRET-of-another");
      await says(/failed to get an Azure access token.*AADSTS700211/);
    });
  });
});
