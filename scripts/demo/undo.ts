// npm run demo: shows a repository on a temporary nats-server. It backs up a growing stream, purges it while a
// publisher runs, and undoes that. It exits with 1 if an acknowledged message is missing or doubled.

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
    console.error("\nstopping, and cleaning up");
    void cleanUp().finally(() => process.exit(code));
  });
}

buildIfStale();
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
  if (code !== 0) throw new Error(`relight ended with exit code ${code}`);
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
  say(`A nats-server ${found.version} of its own, with 20,000 orders in the stream ORDERS`);

  step("Back up, as often as you like");
  say(styleText("dim", "$ export RELIGHT_REPOSITORY=./backups RELIGHT_PASSWORD=demo"));
  await relight(server, "init");
  await relight(server, "backup");
  await takeOrders(nc, 1_000);
  say("\n1,000 more orders arrive. The next backup reads and stores only these:");
  await relight(server, "backup");

  const before = await readStream(nc, "ORDERS");

  step("An accident");
  await purgeStream(nc, "ORDERS");
  const shop = new Publisher(nc, { name: "order", subjectOf: () => "orders.new", retries: true });
  resources.defer(() => shop.stop());
  await shop.start().acknowledged(30);
  say("Somebody purges ORDERS. The shop does not stop: it publishes 50 orders a second.");

  step("Undo it, while the shop goes on");
  const undoBegan = performance.now();
  await relight(server, "undo", "ORDERS", "--yes");
  await shop.acknowledged(10);
  await shop.stop();

  step("Compare every message");
  const messages = [...(await readStream(nc, "ORDERS")).messages];
  const [old, newer] = [messages.slice(0, before.messages.length), messages.slice(before.messages.length)];
  if (!isDeepStrictEqual(old, [...before.messages])) throw new Error("the old orders differ");
  const hashOf = (text: string): string => createHash("sha256").update(text).digest("hex").slice(0, 32);
  const acknowledged = shop.sent.filter(({ seq }) => seq > 0).map(({ seq, text }) => [seq, hashOf(text)]);
  const stored = newer.map(({ sequence, payloadHash }) => [sequence, payloadHash]);
  if (!isDeepStrictEqual(stored, acknowledged)) throw new Error("the new orders differ");
  say(`${old.length.toLocaleString("en")} old orders are back, with their sequences and times.`);
  say(`Each of the ${newer.length} orders that the shop has placed since is there once.`);
  say(`The shop had to try again for ${shop.longestGap(undoBegan).toFixed(1)} s.`);
  const seconds = ((performance.now() - began) / 1000).toFixed(0);
  say(styleText("bold", `\nNothing was lost. (${seconds} s)`));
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
