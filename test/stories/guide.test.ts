/** Follows docs/guide/ as it stands. everything-is-gone.test.ts has the other cases of a lost site. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { cp, mkdir, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { AgentProcess } from "../support/agent-process.ts";
import { commandsBelow } from "../support/commands-below.ts";
import { assertSameStream } from "../support/compare-streams.ts";
import { eventually } from "../support/eventually.ts";
import { startHooks } from "../support/hook-server.ts";
import { readProjectFile } from "../support/project-file.ts";
import { publishAll, publishOne } from "../support/publish.ts";
import { readStream } from "../support/read-stream.ts";
import { pasteIntoShell } from "../support/relight-process.ts";
import { s3Credentials } from "../support/s3-credentials.ts";
import { addStream } from "../support/site/fill-site.ts";
import { paste, runbookBlocks } from "../support/site/runbook.ts";
import { TestSite } from "../support/site/test-site.ts";
import { StoryServer } from "../support/story-server.ts";
import { purgeStream } from "../support/stream-setup.ts";
import { UnrulyS3 } from "../support/unruly-s3.ts";

const chapters = ["protect", "purge", "lost-server", "damaged-backup"] as const;
type Follow = (chapter: (typeof chapters)[number], heading: string, code?: number) => Promise<string>;

type Users = Readonly<Record<"prod" | "sys", object>>;
const withPasswords: Users = { prod: {}, sys: { user: "sys", password: "sys" } };

const pasted = new Set<string>();

/** A person with the contexts `prod` and `sys`. Only the guide's absolute paths are changed, to be in `home`. */
async function readerAt(
  home: string,
  url: string,
  webhook: string,
  users: Users = withPasswords,
  more = {},
): Promise<Follow> {
  const contexts = join(home, ".config", "nats", "context");
  await mkdir(contexts, { recursive: true });
  await writeFile(join(contexts, "prod.json"), JSON.stringify({ url, ...users.prod }));
  await writeFile(join(contexts, "sys.json"), JSON.stringify({ url, ...users.sys }));
  const variables = { XDG_CONFIG_HOME: join(home, ".config"), SLACK_WEBHOOK: webhook, ...more };
  let exported = "";
  return async (chapter, heading, code = 0) => {
    const blocks = commandsBelow(`guide/${chapter}.md`, heading);
    for (const block of blocks) pasted.add(block);
    const commands = blocks.join("").replace(/ \/(usr\/local\/bin)\//g, ` ${home}/$1/`);
    const prelude = 'set -e; exec 2>&1; sudo() { "$@"; }; npm() { :; }';
    const run = await pasteIntoShell(home, `${prelude}\n${exported}${commands}`, variables);
    exported += commands.match(/^export .*\n/gm)?.join("") ?? "";
    if (process.env.RELIGHT_SHOW_OUTPUT) console.log(commands + run.stdout);
    assert.equal(run.code, code, commands + run.stdout);
    return run.stdout;
  };
}

/** Changes some bytes in the middle of each pack that has messages of a large stream. */
async function damagePacks(packs: string): Promise<void> {
  const contents = await Array.fromAsync(await readdir(packs), async (name) => ({
    name,
    bytes: await readFile(join(packs, name)),
  }));
  // A slow backup writes checkpoints, and so smaller packs.
  const leastBytes = Math.min(2 ** 22, Math.max(...contents.map(({ bytes }) => bytes.length)));
  for (const { name, bytes } of contents) {
    if (bytes.length < leastBytes) continue;
    await rm(join(packs, name));
    await writeFile(join(packs, name), bytes.fill("damage", bytes.length >> 1, (bytes.length >> 1) + 6));
  }
}

describe("the guide", { concurrency: true }, () => {
  it("protects a single server, and brings it through a purge, a lost disk and a damaged backup", async () => {
    await using story = await StoryServer.start("2.15");
    await using hooks = await startHooks();
    const { nc, server, session } = story;
    const follow = await readerAt(story.directory, server.url, hooks.url, withPasswords, { NATS_URL: server.url });
    await story.fill("ORDERS", 1);
    await story.fill("AUDIT", 9);
    const audit = await readStream(nc, "AUDIT");

    // The tests of the binary run the real build, which takes minutes.
    assert.ok(
      commandsBelow("guide/protect.md", "Install").join().startsWith(commandsBelow("installing.md", "Binary").join()),
    );
    await pasteIntoShell(story.directory, "mkdir -p usr/local/bin build; echo > build/relight", {});
    await follow("protect", "Install");
    await follow("protect", "Set up");
    const again = { XDG_CONFIG_HOME: story.path(".config"), NATS_URL: server.url };
    const checked = await pasteIntoShell(story.directory, "relight setup --yes 2>&1", again);
    assert.equal(checked.code, 0, checked.stdout);
    assert.match(await follow("protect", "Check the backups"), /Drill passed.*2 streams are protected/s);

    await purgeStream(nc, "ORDERS");
    await publishOne(nc, { subject: (await session.api.streamInfo("ORDERS")).config.subjects?.[0] ?? "" });
    assert.match(
      await follow("purge", "Review the plan"),
      /64 messages will be restored.*1 newer message will be kept/s,
    );
    await follow("purge", "Run the undo");
    const orders = await readStream(nc, "ORDERS");
    assert.equal(orders.messages.length, 65);
    await follow("purge", "Inspect a backup");
    assert.equal((await readStream(nc, "ORDERS_CHECK")).messages.length, 65);

    await server.kill();
    await rm(server.storeDirectory, { recursive: true });
    await server.launch();
    await follow("lost-server", "A single server");
    await eventually(() => nc.request("$JS.API.INFO"));
    assertSameStream(orders, await readStream(nc, "ORDERS"));

    await damagePacks(story.path("backups/nats/packs"));
    assert.match(await follow("damaged-backup", "Find the damage", 13), /AUDIT/);
    await session.api.deleteStream("AUDIT");
    await follow("damaged-backup", "If you need the rest of the damaged backup", 3);
    const { length: salvaged } = (await readStream(nc, "AUDIT")).messages;
    assert.ok(salvaged > 0 && salvaged < audit.messages.length, `${salvaged} messages`);
    await session.api.deleteStream("AUDIT");
    await follow("damaged-backup", "If you have an off-site copy");
    assertSameStream(audit, await readStream(nc, "AUDIT"));
    assert.match(await follow("damaged-backup", "If the server still has the messages"), /Drill passed/);
  });

  it("protects a server with a repository on S3, whose keys the service gets", async () => {
    await using story = await StoryServer.start("2.15");
    await using hooks = await startHooks();
    await using s3 = await UnrulyS3.start();
    await story.fill("ORDERS", 1);
    const { AWS_ACCESS_KEY_ID: KEY_ID, AWS_SECRET_ACCESS_KEY: KEY } = s3Credentials;
    const variables = { KEY_ID, KEY, AWS_ENDPOINT_URL: s3.endpoint };
    const follow = await readerAt(story.directory, story.server.url, hooks.url, withPasswords, variables);
    const said = await follow("protect", "On S3");
    assert.match(said, /copied .*AWS_SECRET_ACCESS_KEY.*all checks passed in the service's environment/s);
    assert.ok(!said.includes(KEY) && [...s3.objects.keys()].some((key) => key.includes("snapshots/")));
  });

  it("leads one cluster through all five chapters beside its agent, and each bad day ends green", async () => {
    await using site = await TestSite.start({
      version: "2.15",
      size: 3,
      accounts: ["SHOP"],
      server: (name) => ({ tags: [name] }),
    });
    await using hooks = await startHooks();
    const home = join(site.directory, "home");
    const users = { prod: { creds: await site.credsFile("SHOP") }, sys: { creds: site.systemCreds } };
    const follow = await readerAt(home, site.url, hooks.url, users, { NATS_URL: site.url });
    const file = join(home, ".config/relight/relight.yaml");
    const run = async (command: string): Promise<string> => {
      const { code, stdout } = await pasteIntoShell(home, `exec 2>&1; ${command}`, {
        RELIGHT_CONFIG: file,
        XDG_CONFIG_HOME: join(home, ".config"),
      });
      assert.equal(code, 0, command + stdout);
      return stdout;
    };
    const startAgent = async (): Promise<AgentProcess> => {
      const settings = (await readFile(file, "utf8")).split("\n").filter((line) => !line.startsWith("listen:"));
      const agent = new AgentProcess(join(home, ".config"), file, [...settings, "listen: 127.0.0.1:0"]);
      await agent.says("page");
      return agent;
    };
    const isGreen = (): Promise<string> => eventually(() => run("relight status"), 3_000);
    const messagesOf = async (stream: string) => (await readStream(await site.connect("SHOP"), stream)).messages;
    await addStream(site, "SHOP/ORDERS", 50, { num_replicas: 3 });
    await addStream(site, "SHOP/AUDIT", 0, { placement: { tags: ["n2"] } });
    const noise = () => ({ subject: "hub.AUDIT.entry", payload: randomBytes(500_000) });
    await eventually(async () => publishAll(await site.connect("SHOP"), [noise()]));
    await publishAll(await site.connect("SHOP"), Array.from({ length: 10 }, noise));
    const orders = await messagesOf("ORDERS");
    const audit = await messagesOf("AUDIT");
    const isWhole = async (): Promise<void> => {
      await eventually(
        async () => assert.deepEqual([await messagesOf("ORDERS"), await messagesOf("AUDIT")], [orders, audit]),
        500,
      );
      await isGreen();
    };

    await follow("protect", "In a cluster");
    await using agent = await startAgent();
    await follow("protect", "Check the backups");

    await purgeStream(await site.connect("SHOP"), "ORDERS");
    await follow("purge", "Run the undo");
    await isWhole();

    await run("relight backup && relight cluster status");
    const n2 = site.servers[1] ?? assert.fail("no n2");
    await n2.kill();
    const status = await follow("lost-server", "Assess the damage", 3);
    assert.match(
      status,
      /AUDIT is stored only\s+on n2.*under the same name.*\n +relight cluster apply --if-exists merge\n/s,
    );
    await rename(n2.storeDirectory, `${n2.storeDirectory}.aside`);
    // Within a minute of the undo, 2.15 can crash once while it replays that restore. A service manager starts it again.
    await eventually(async () => {
      if (!n2.running) await n2.launch();
      const question = JSON.stringify({ server_name: "n2" });
      const answer = await (await site.connect("SYS")).request("$SYS.REQ.SERVER.PING.JSZ", question);
      const { data } = answer.json<{ data: { messages: number } }>();
      assert.equal(data.messages, orders.length);
    }, 500);
    assert.match(
      await follow("lost-server", "Recover"),
      /cluster is operational.*Restored:\n {2}SHOP\/AUDIT: 11 messages.*Not restored \(still in a backup\): none.*Unrecoverable:\n {2}SHOP\/AUDIT: messages written between/s,
    );
    await isWhole();

    await cp(site.systemCreds, join(home, "sys.creds"));
    await cp(site.signingKeys, join(home, "keys"), { recursive: true });
    await cp(join(home, ".config/relight/password"), join(home, "password.txt"));
    const reader = { home, repository: join(home, "backups/nats"), url: site.url };
    // As the guide says, the reader puts the name of the site in the place of `prod`.
    const stepsOf = (...steps: readonly string[]) =>
      steps
        .flatMap(runbookBlocks)
        .flatMap((one) => (one.startsWith("relight ") ? one.replace(/(--site|site move) prod/, "$1 hub") : []));
    await paste(reader, 0, ...stepsOf("6."));
    await agent.stop();
    await site.wipeHub();
    const restored = await paste(reader, 0, ...stepsOf("4.", "5.", "6."));
    assert.match(restored.slice(restored.indexOf("Restored ")), /No further action is required/);
    await using _restarted = await startAgent();
    await isWhole();

    await damagePacks(join(home, "backups/nats/packs"));
    await follow("damaged-backup", "Find the damage", 13);
    assert.match(await follow("damaged-backup", "If the server still has the messages"), /Drill passed/);
    await follow("damaged-backup", "Resolve the alarm");
    await isWhole();
  });
});

it("the guide has no block of commands that was not run", () => {
  const text = chapters.map((chapter) => readProjectFile(`docs/guide/${chapter}.md`)).join("");
  assert.equal(text.match(/^```sh$/gm)?.length, pasted.size);
});
