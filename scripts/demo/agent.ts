// npm run demo -- agent: starts an agent and a nats-server with busy streams, and prints the URL of the web UI.
// The user simulates a failure, and recovers in the web UI. Ctrl-C stops both and removes their files.

import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdtemp, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { findServer } from "../../src/drill/servers/find-server.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { userLine } from "../../src/web/server/access/passwords.ts";
import { fillStream } from "../../test/support/fill.ts";
import { JsonRecords } from "../../test/support/json-records.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { root } from "../project-root.ts";
import { allowPypiServer } from "./server-sources.ts";

const stopped = new AbortController();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  process.on(signal, () => {
    if (!stopped.signal.aborted) console.error("\nstopping and cleaning up");
    stopped.abort();
  });
}

async function request(nc: NatsConnection, subject: string, body: object = {}): Promise<void> {
  const answer = await nc.request(`$JS.API.${subject}`, JSON.stringify(body), { timeout: 10_000 });
  const { error } = answer.json<{ readonly error?: { readonly description: string } }>();
  if (error) throw new Error(error.description);
}

interface Accident {
  readonly what: string;
  /** Returns what to expect. */
  readonly cause: () => Promise<string>;
}

/** By the word that a person types. */
function accidentsOf(nc: NatsConnection, server: LocalServer, repository: string): ReadonlyMap<string, Accident> {
  const undo = "The next backup will detect the data loss within 10 s. Then click Undo in the web UI.";
  const away = `${repository}-away`;
  let isDown = false;
  const toggleServer = async (): Promise<string> => {
    await (isDown ? server.launch() : server.kill());
    isDown = !isDown;
    return isDown
      ? 'Killed the server. An alarm will be raised within 30 s. Type "server" again to restart it.'
      : "Restarted the server.";
  };
  const toggleDisk = async (): Promise<string> => {
    const isAway = existsSync(away);
    if (isAway) await rm(repository, { recursive: true, force: true });
    await (isAway ? rename(away, repository) : rename(repository, away));
    return isAway ? "Reattached the repository." : 'Detached the repository. Type "disk" again to reattach it.';
  };
  return new Map([
    [
      "purge",
      {
        what: "purge stream ORDERS",
        cause: () => request(nc, "STREAM.PURGE.ORDERS").then(() => `Purged ORDERS. ${undo}`),
      },
    ],
    [
      "delete",
      {
        what: "delete stream PAYMENTS",
        cause: () => request(nc, "STREAM.DELETE.PAYMENTS").then(() => `Deleted PAYMENTS. ${undo}`),
      },
    ],
    ["server", { what: "kill or restart the server", cause: toggleServer }],
    ["disk", { what: "detach or reattach the repository", cause: toggleDisk }],
  ]);
}

const menuOf = (accidents: ReadonlyMap<string, Accident>): string =>
  [
    "To simulate a failure, type a command and press Enter:",
    ...[...accidents].map(([word, { what }]) => `  ${word.padEnd(8)}${what}`),
  ].join("\n");

async function causeTyped(lines: AsyncIterable<string>, accidents: ReadonlyMap<string, Accident>): Promise<void> {
  for await (const line of lines) {
    const said = accidents
      .get(line.trim())
      ?.cause()
      .catch((error: Error) => `Command failed: ${error.message}`);
    console.log((await said) ?? menuOf(accidents));
  }
}

/** Makes streams of several kinds, and publishes to them until the returned function is called. */
async function makeBusy(nc: NatsConnection): Promise<() => void> {
  await createStream(nc, { name: "ORDERS", subjects: ["orders.>"] });
  await createStream(nc, { name: "PAYMENTS", subjects: ["payments.>"] });
  await createStream(nc, { name: "SENSORS", subjects: ["sensors.>"], max_msgs: 5_000 });
  await createStream(nc, { name: "KV_carts", subjects: ["$KV.carts.>"], max_msgs_per_subject: 1 });
  await fillStream(nc, "ORDERS", { messages: 20_000, size: 600, kind: "json", subjects: ["orders.new"] });
  const billing = { stream_name: "ORDERS", config: { durable_name: "billing", ack_policy: "explicit" } };
  await request(nc, "CONSUMER.CREATE.ORDERS.billing", billing);
  const records = new JsonRecords(2);
  let count = 0;
  const timer = setInterval(() => {
    count += 1;
    const subjects = [`sensors.${count % 20}`, `$KV.carts.${count % 300}`];
    if (count % 3 === 0) subjects.push("orders.new");
    if (count % 5 === 0) subjects.push("payments.card");
    for (const subject of subjects) nc.publish(subject, records.next(400));
  }, 50);
  return () => clearInterval(timer);
}

/** Events that the page shows, and the JSON of an error that also stands on stderr. */
const unsaid: readonly string[] = ["backup", "working", "summary"];
const sentence = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

allowPypiServer();
buildIfStale();
try {
  await using resources = new AsyncDisposableStack();
  const scratch = await mkdtemp(join(tmpdir(), "relight-demo-"));
  resources.defer(() => rm(scratch, { recursive: true, force: true, maxRetries: 3 }));
  const found = await findServer({ onStep: (text) => console.log(`${text} ...`) });
  const server = resources.use(await LocalServer.start({ binary: found.path, version: found.version }));
  // Whoever ends the server wants to see what the agent says.
  const nc = await connect({ servers: server.url, maxReconnectAttempts: -1 });
  resources.defer(() => nc.close());
  resources.defer(await makeBusy(nc));

  await Repository.init(new DiskStore(join(scratch, "backups")), undefined);
  const configuration = join(scratch, "relight.yaml");
  const settings = [
    `server: ${server.url}`,
    "repository: backups",
    "rpo: 30s",
    "drill: { every: 2m }",
    "verify: { every: 5m }",
    "listen: 127.0.0.1:0",
    "web: { users_file: users, allow: [restore] }",
  ];
  // Only somebody who has signed in may undo a loss.
  const password = randomBytes(4).toString("hex");
  await writeFile(join(scratch, "users"), await userLine("demo", password));
  await writeFile(configuration, `${settings.join("\n")}\n`);
  const own = Object.entries(process.env).filter(([name]) => !/^(?:NATS|RELIGHT)_/.test(name));
  const agent = spawn(
    process.execPath,
    [join(root, "bin", "relight.js"), "agent", "--agent-config", configuration, "--json"],
    {
      env: { ...Object.fromEntries(own), NATS_SERVER: found.path, TMPDIR: scratch, XDG_STATE_HOME: scratch },
      stdio: ["ignore", "pipe", "pipe"],
      // Ctrl-C reaches this process alone, which then ends the agent: a second signal would keep it from cleaning up.
      detached: true,
    },
  );
  const ended = once(agent, "close");
  stopped.signal.addEventListener("abort", () => agent.kill());
  resources.defer(async () => {
    stopped.abort();
    await ended;
  });
  if (stopped.signal.aborted) agent.kill();
  agent.stderr.on("data", (text: Buffer) => stopped.signal.aborted || process.stderr.write(text));
  console.log(`Started a temporary nats-server ${found.version} with 4 active streams at ${server.url}`);
  console.log("The agent will back up the streams every 10 s and run a restore drill every 2 min.");
  const accidents = accidentsOf(nc, server, join(scratch, "backups"));
  const typed = createInterface({ input: process.stdin, terminal: false });
  const causing = causeTyped(typed, accidents);
  resources.defer(async () => {
    typed.close();
    process.stdin.destroy();
    await causing;
  });
  for await (const line of createInterface({ input: agent.stdout })) {
    const { type, text } = JSON.parse(line) as Readonly<Record<"type" | "text", string>>;
    if (type === "page")
      console.log(
        `\n${sentence(text)}\nSign in as user demo with password ${password}\n\n${menuOf(accidents)}\nPress Ctrl-C to stop the demo and delete its files.\n`,
      );
    else if (!unsaid.includes(type)) console.log(`${type === "alarm" ? "ALARM: " : ""}${sentence(text)}`);
  }
  if (!stopped.signal.aborted) throw new Error("the agent exited unexpectedly");
} catch (error) {
  console.error(`demo failed: ${(error as Error).message}`);
  process.exitCode = 1;
}
