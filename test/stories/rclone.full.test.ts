/** Follows "SFTP and WebDAV" in docs/stores.md, with rclone's own servers as the remote ends. */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { globSync, mkdirSync, statSync } from "node:fs";
import { connect } from "node:net";
import { describe, it } from "node:test";
import { freePorts } from "../../src/drill/servers/free-ports.ts";
import { AgentProcess } from "../support/agent-process.ts";
import { commandsBelow } from "../support/commands-below.ts";
import { eventually } from "../support/eventually.ts";
import { fillStream } from "../support/fill.ts";
import { jsRequest } from "../support/js-request.ts";
import { pasteIntoShell } from "../support/relight-process.ts";
import { StoryServer } from "../support/story-server.ts";

type Variables = Readonly<Record<string, string>>;

const remotes: Readonly<Record<string, { serve: string; settings: (port: number) => string }>> = {
  sftp: { serve: '--authorized-keys ""', settings: (port) => `host=127.0.0.1 port=${port}` },
  webdav: { serve: "", settings: (port) => `url=http://127.0.0.1:${port}` },
};

/** Runs a script that ends in a server, until that listens. Disposing of the result kills the server. */
async function serve(home: string, script: string, port: number, variables: Variables): Promise<AsyncDisposable> {
  const env = { PATH: process.env.PATH, HOME: home, ...variables };
  const commands = script.replace("rclone serve", "exec $&");
  const child = spawn("/bin/sh", ["-ec", commands], { cwd: home, env, stdio: "ignore" });
  const ended = once(child, "exit");
  const kill = async (): Promise<void> => {
    child.kill("SIGKILL");
    await ended;
  };
  await eventually(async () => {
    const socket = connect(port, "127.0.0.1");
    await once(socket, "connect").finally(() => socket.destroy());
  }).catch(async (error: unknown) => {
    await kill();
    throw error;
  });
  return { [Symbol.asyncDispose]: kill };
}

/** Debian 12 has an rclone without that command. */
const servesS3 = /^ +s3 /m.test(spawnSync("rclone", ["serve", "--help"], { encoding: "utf8" }).stdout ?? "");

describe("a repository behind rclone serve s3", { skip: !servesS3 && "needs rclone 1.65 or later" }, () => {
  for (const [protocol, remote] of Object.entries(remotes)) {
    it(`on ${protocol}: backs up, survives kills of rclone, prunes, restores and runs one agent at a time`, async () => {
      await using story = await StoryServer.start("2.14");
      await using running = new AsyncDisposableStack();
      const home = story.directory;
      const [remotePort = 0, port = 0] = await freePorts(2);
      const [gatewayRecipe = "", clientRecipe = ""] = commandsBelow("stores.md", "SFTP and WebDAV").map((commands) =>
        commands.replaceAll("127.0.0.1:9000", `127.0.0.1:${port}`),
      );
      const variables = { KEY: "secret", NATS_URL: story.server.url, RELIGHT_PASSWORD: "password" };
      const exports = clientRecipe.split("\n").filter((line) => line.startsWith("export "));
      const prelude = ["set -e; exec 2>&1", ...exports, "export RELIGHT_REPOSITORY=s3://backups/nats"].join("\n");
      const paste = async (commands: string): Promise<string> => {
        const { code, stdout } = await pasteIntoShell(home, `${prelude}\n${commands}`, variables);
        assert.equal(code, 0, commands + stdout);
        return stdout;
      };
      const startGateway = async (settings: Variables = {}): Promise<AsyncDisposable> =>
        running.use(await serve(home, gatewayRecipe, port, { KEY: variables.KEY, ...settings }));
      const addMessages = (messages: number): Promise<unknown> =>
        fillStream(story.nc, "ORDERS", { messages, size: 16 * 1024, kind: "random", subjects: ["ORDERS.0"] });
      const packs = (): readonly string[] => globSync(story.path("remote/relight/backups/nats/packs/*"));

      mkdirSync(story.path("remote"));
      const remoteEnd = `rclone config create nas ${protocol} ${remote.settings(remotePort)} user=backup pass=x
        rclone serve ${protocol} ./remote --addr 127.0.0.1:${remotePort} --user backup --pass x ${remote.serve}`;
      running.use(await serve(home, remoteEnd, remotePort, {}));
      let gateway = await startGateway();
      await story.fill("ORDERS", 1);
      const checked = await paste(clientRecipe);
      assert.match(checked, /Conditional writes are not supported.*the storage passed all compatibility tests/s);

      // The next rclone has another cache, so it finds only what had reached the remote when the backup ended.
      await paste("relight backup");
      await gateway[Symbol.asyncDispose]();
      gateway = await startGateway({ RCLONE_CACHE_DIR: story.path("other-cache"), RCLONE_BWLIMIT: "256k" });
      assert.match(await paste("relight verify --read-data"), /read 64 messages\. No errors found/);

      const completePacks = packs();
      await addMessages(512);
      const interrupted = pasteIntoShell(home, `${prelude}\nrelight backup`, variables);
      const partialPack = await eventually(
        () => packs().find((pack) => !completePacks.includes(pack) && statSync(pack).size > 100_000) ?? assert.fail(),
      );
      await gateway[Symbol.asyncDispose]();
      await startGateway();
      assert.match((await interrupted).stdout, /already exists.*\n.*Run the command again/);

      await paste("relight backup; relight forget --keep-last 1 --prune --grace 0");
      assert.ok(!packs().includes(partialPack));
      assert.match(await paste("relight verify --read-data"), /1 snapshot .* read 576 messages\. No errors found/);
      await jsRequest(story.nc, "STREAM.DELETE.ORDERS");
      await paste("relight restore latest --yes");
      const { state } = await jsRequest<{ state: { messages: number } }>(story.nc, "STREAM.INFO.ORDERS");
      assert.equal(state.messages, 576);

      const settings = [
        `server: ${story.server.url}`,
        "repository: s3://backups/nats",
        `s3_endpoint: http://127.0.0.1:${port}`,
        "listen: 127.0.0.1:0",
        "backup: { every: 5s }",
        "drill: false",
      ];
      const credentials = { ...variables, AWS_ACCESS_KEY_ID: "relight", AWS_SECRET_ACCESS_KEY: variables.KEY };
      const startAgent = (name: string): AgentProcess =>
        running.use(new AgentProcess(home, story.path(`${name}.yaml`), settings, { variables: credentials }));
      const active = startAgent("active");
      await active.says("backup");
      const standby = startAgent("standby");
      await standby.says("waiting", /on standby/);
      // An agent logs a backup only if a stream has changed.
      const seen = active.lines.length;
      await addMessages(1);
      await active.says("backup", /1 changed/, seen);
      assert.ok(!standby.lines.some(({ type }) => type === "working"));
      active.signal("SIGKILL");
      await addMessages(1);
      await standby.says("backup");
    });
  }
});
