// npm run demo:agent: starts an agent and a nats-server with busy streams, and prints the address of the web page.
// Ctrl-C stops both and removes their files.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { findServer } from "../src/drill/servers/find-server.ts";
import { LocalServer } from "../src/drill/servers/local-server.ts";
import { Repository } from "../src/repository/repository.ts";
import { DiskStore } from "../src/repository/store/disk-store.ts";
import { fillStream } from "../test/support/fill.ts";
import { JsonRecords } from "../test/support/json-records.ts";
import { createStream } from "../test/support/stream-setup.ts";
import { buildIfStale } from "./build-if-stale.ts";

const root = dirname(dirname(fileURLToPath(import.meta.url)));

const stopped = new AbortController();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  process.on(signal, () => {
    if (!stopped.signal.aborted) console.error("\nstopping, and cleaning up");
    stopped.abort();
  });
}

/** Makes streams of several kinds, and publishes to them until the returned function is called. */
async function makeBusy(nc: NatsConnection): Promise<() => void> {
  await createStream(nc, { name: "ORDERS", subjects: ["orders.>"] });
  await createStream(nc, { name: "PAYMENTS", subjects: ["payments.>"] });
  await createStream(nc, { name: "SENSORS", subjects: ["sensors.>"], max_msgs: 5_000 });
  await createStream(nc, { name: "KV_carts", subjects: ["$KV.carts.>"], max_msgs_per_subject: 1 });
  await fillStream(nc, "ORDERS", { messages: 20_000, size: 600, kind: "json", subjects: ["orders.new"] });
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
    "lose at most: 30s",
    "drill: { every: 2m }",
    "verify: { every: 5m }",
    "listen: 127.0.0.1:0",
  ];
  await writeFile(configuration, `${settings.join("\n")}\n`);
  const own = Object.entries(process.env).filter(([name]) => !/^(?:NATS|RELIGHT)_/.test(name));
  const agent = spawn(
    process.execPath,
    [join(root, "bin", "relight.js"), "agent", "--config", configuration, "--json"],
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
  console.log(`A nats-server ${found.version} of its own, with four busy streams: ${server.url}`);
  console.log("An agent backs them up every 10 s, and restores them in a drill every 2 min.");
  for await (const line of createInterface({ input: agent.stdout })) {
    const { type, text } = JSON.parse(line) as Readonly<Record<"type" | "text", string>>;
    if (type === "page") console.log(`\n${sentence(text)}\nPress Ctrl-C to end and remove everything.\n`);
    else if (!unsaid.includes(type)) console.log(`${type === "alarm" ? "ALARM: " : ""}${sentence(text)}`);
  }
  if (!stopped.signal.aborted) throw new Error("the agent ended by itself");
} catch (error) {
  console.error(`demo failed: ${(error as Error).message}`);
  process.exitCode = 1;
}
