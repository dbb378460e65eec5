// npm run demo: backs up a growing stream on a temporary nats-server, purges it, and undoes the purge while a
// publisher runs. Exits with code 1 if an acknowledged message is missing or duplicated.

import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual, styleText } from "node:util";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { findServer } from "../../src/drill/servers/find-server.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { Publisher } from "../../test/support/accidents/publisher.ts";
import { consumersWritten } from "../../test/support/consumers-written.ts";
import { fillStream } from "../../test/support/fill.ts";
import { answer, fetchMessages } from "../../test/support/pull.ts";
import { readStream } from "../../test/support/read-stream.ts";
import { createConsumer, createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { root } from "../project-root.ts";
import { allowPypiServer } from "./server-sources.ts";

const say = (text: string): void => console.log(text);
const step = (text: string): void => console.log(`\n${styleText("bold", text)}`);

const resources = new AsyncDisposableStack();
let cleaned: Promise<void> | undefined;
const cleanUp = (): Promise<void> => {
  cleaned ??= resources.disposeAsync();
  return cleaned;
};
// The terminal also sends Ctrl-C to the running command, which cleans up after itself.
for (const [signal, code] of [
  ["SIGINT", 130],
  ["SIGTERM", 143],
  ["SIGHUP", 129],
] as const) {
  process.on(signal, () => {
    console.error("\nstopping and cleaning up");
    void cleanUp().finally(() => process.exit(code));
  });
}

buildIfStale();
allowPypiServer();
const began = performance.now();
const scratch = await mkdtemp(join(tmpdir(), "relight-demo-"));
resources.defer(() => rm(scratch, { recursive: true, force: true, maxRetries: 3 }));

/** Runs the command line in this terminal, as a user would: with this server, and without the user's own settings. */
async function relight(server: LocalServer, ...args: string[]): Promise<void> {
  say(styleText("dim", `$ relight ${args.join(" ")}`));
  const own = Object.entries(process.env).filter(([name]) => !/^(?:NATS|RELIGHT)_/.test(name));
  const child = spawn(process.execPath, [join(root, "bin", "relight.js"), ...args], {
    stdio: "inherit",
    cwd: scratch,
    env: {
      ...Object.fromEntries(own),
      NATS_URL: server.url,
      XDG_CONFIG_HOME: scratch,
      XDG_STATE_HOME: scratch,
      RELIGHT_REPOSITORY: "./backups",
      RELIGHT_PASSWORD: "demo",
    },
  });
  const [code] = await once(child, "exit");
  if (code !== 0) throw new Error(`relight exited with code ${code}`);
}

let orders = 0;
async function takeOrders(nc: NatsConnection, messages: number): Promise<void> {
  await fillStream(nc, "ORDERS", { messages, size: 600, kind: "json", subjects: ["orders.new"], seed: ++orders });
}

try {
  const found = await findServer({ onStep: say });
  const server = resources.use(await LocalServer.start({ binary: found.path, version: found.version }));
  const nc = await connect({ servers: server.url });
  resources.defer(() => nc.close());
  await createStream(nc, { name: "ORDERS", subjects: ["orders.>"] });
  await takeOrders(nc, 20_000);
  await createConsumer(nc, "ORDERS", { durable_name: "billing" });
  await answer(nc, await fetchMessages(nc, "ORDERS", "billing", 500));
  await consumersWritten(nc, "ORDERS");
  say(`Started a temporary nats-server ${found.version} with 20,000 messages in stream ORDERS.`);

  step("1. Create a repository and back up");
  say(styleText("dim", "$ export RELIGHT_REPOSITORY=./backups RELIGHT_PASSWORD=demo"));
  await relight(server, "init");
  await relight(server, "backup");
  await takeOrders(nc, 1_000);
  say("\nPublished 1,000 more messages. The next backup is incremental:");
  await relight(server, "backup");

  const before = await readStream(nc, "ORDERS");

  step("2. Purge the stream");
  await purgeStream(nc, "ORDERS");
  const shop = new Publisher(nc, { name: "order", subjectOf: () => "orders.new", retries: true });
  resources.defer(() => shop.stop());
  await shop.start().acknowledged(30);
  say("Purged ORDERS. A publisher keeps sending 50 messages per second.");

  step("3. Undo the purge while the publisher is running");
  const undoBegan = performance.now();
  await relight(server, "undo", "ORDERS", "--yes");
  await shop.acknowledged(10);
  await shop.stop();

  step("4. Verify every message");
  const messages = [...(await readStream(nc, "ORDERS")).messages];
  const old = messages.slice(0, before.messages.length);
  const newer = messages.slice(before.messages.length);
  if (!isDeepStrictEqual(old, [...before.messages])) throw new Error("the restored messages differ from the originals");
  const hashOf = (text: string): string => createHash("sha256").update(text).digest("hex").slice(0, 32);
  const acknowledged = shop.sent.filter(({ seq }) => seq > 0).map(({ seq, text }) => [seq, hashOf(text)]);
  const stored = newer.map(({ sequence, payloadHash }) => [sequence, payloadHash]);
  if (!isDeepStrictEqual(stored, acknowledged))
    throw new Error("the messages published after the purge differ from the acknowledged messages");
  say(`Restored: ${old.length.toLocaleString("en")} messages, with their original sequence numbers and timestamps`);
  say(`Kept:     ${newer.length} messages published after the purge, with no duplicates`);
  say(`Downtime: ${shop.longestGap(undoBegan).toFixed(1)} s (the publisher retried)`);
  const seconds = ((performance.now() - began) / 1000).toFixed(0);
  say(styleText("bold", `\nDemo finished in ${seconds} s. No messages were lost.`));
} catch (error) {
  // Errors after Ctrl-C are not reported.
  if (cleaned === undefined) console.error(`\ndemo failed: ${(error as Error).message}`);
  process.exitCode = 1;
}
// After a signal, its handler sets the exit code. It waits for the same clean-up.
if (cleaned === undefined) {
  await cleanUp();
  process.exit();
}
