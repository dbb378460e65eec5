// npm run demo: shows a repository on a temporary nats-server. It backs up a growing stream, damages it, and restores
// its earlier state. It exits with 1 if any message or consumer differs.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { styleText } from "node:util";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { findServer } from "../src/drill/servers/find-server.ts";
import { LocalServer } from "../src/drill/servers/local-server.ts";
import { compareStreams } from "../test/support/compare-streams.ts";
import { consumersWritten } from "../test/support/consumers-written.ts";
import { describeDifferences } from "../test/support/difference.ts";
import { fillStream } from "../test/support/fill.ts";
import { answer, fetchMessages } from "../test/support/pull.ts";
import { readStream } from "../test/support/read-stream.ts";
import { createConsumer, createStream } from "../test/support/stream-setup.ts";
import { buildIfStale } from "./build-if-stale.ts";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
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
      ...{ NATS_URL: server.url, XDG_CONFIG_HOME: scratch, XDG_STATE_HOME: scratch },
      ...{ RELIGHT_REPOSITORY: "./backups", RELIGHT_PASSWORD: "demo" },
    },
  });
  const [code] = await once(child, "exit");
  if (code !== 0) throw new Error(`relight ended with exit code ${code}`);
}

let orders = 0;
async function takeOrders(nc: NatsConnection, messages: number, subject = "orders.new"): Promise<void> {
  await fillStream(nc, "ORDERS", { messages, size: 600, kind: "json", subjects: [subject], seed: ++orders });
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

  step("An accident");
  await takeOrders(nc, 500);
  const before = await readStream(nc, "ORDERS");
  // Times of messages are more exact than a moment.
  await sleep(2);
  const moment = new Date().toISOString();
  await sleep(2);
  await takeOrders(nc, 300, "orders.broken");
  say("500 more orders arrive. Then a faulty program adds 300 broken ones, and nobody");
  say("notices before the next backup:");
  await relight(server, "backup");

  step("Restore the moment before it");
  await relight(server, "restore", "latest", "--at", moment, "--if-exists", "replace");

  step("Compare every message and every consumer");
  const after = await readStream(nc, "ORDERS");
  const differences = compareStreams(before, after);
  if (differences.length > 0) throw new Error(`the restored stream differs:\n${describeDifferences(differences)}`);
  say(
    `${after.messages.length.toLocaleString("en")} messages and the consumer "billing" are as they were at that moment.`,
  );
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
