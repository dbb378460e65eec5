// npm run bench -- directory --large: measures the commands on a bucket with 800,000 keys, and on a consumer with a
// million unacknowledged messages.
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { measure, report } from "../measure-command.ts";

const keys = 800_000;
const pending = 1_000_000;
const batch = 50_000;
const dayNs = 86_400e9;

async function fill(nc: NatsConnection): Promise<void> {
  await createStream(nc, { name: "KV_large", subjects: ["$KV.large.>"], max_msgs_per_subject: 1 });
  const subjects = Array.from({ length: keys }, (_, index) => `$KV.large.key${index}`);
  await fillStream(nc, "KV_large", { messages: keys, size: 20, kind: "random", subjects });
  await createStream(nc, { name: "PENDING", subjects: ["pending"] });
  await fillStream(nc, "PENDING", { messages: pending, size: 20, kind: "random", subjects: ["pending"] });
  await createConsumer(nc, "PENDING", { durable_name: "slow", ack_wait: dayNs, max_ack_pending: -1 });
  for (let fetched = 0; fetched < pending; fetched += batch) {
    const inbox = nc.subscribe(`inbox.${fetched}`, { max: batch, timeout: 60_000 });
    const request = JSON.stringify({ batch, expires: 60e9 });
    nc.publish("$JS.API.CONSUMER.MSG.NEXT.PENDING.slow", request, { reply: inbox.getSubject() });
    for await (const { reply } of inbox) if (!reply) throw new Error("the consumer delivered too few messages");
  }
}

/** `relight`: the command with its first arguments. */
export async function benchLarge(version: string, relight: readonly string[]): Promise<void> {
  await using server = await LocalServer.start({ version });
  const connection = await connect({ servers: server.url });
  await fill(connection).finally(() => connection.close());
  const run = async (title: string, ...args: readonly string[]): Promise<void> => {
    const measured = await measure([...relight, ...args]);
    if (measured.code !== 0) throw new Error(`${args.join(" ")}: ${measured.said}`);
    report(`${server.version} ${title}`, [measured], []);
  };
  const bucket = join(server.directory, "bucket");
  const stream = join(server.directory, "pending");
  const flags = ["-s", server.url, "--no-progress"];
  await run("keys: backup", "stream", "backup", "KV_large", bucket, ...flags);
  await run("keys: ls --limit 5", "archive", "ls", bucket, "--limit", "5");
  await run("keys: ls", "archive", "ls", bucket);
  await run("keys: info", "archive", "info", bucket);
  await run("pending: backup", "stream", "backup", "PENDING", stream, ...flags);
  await run("pending: info", "archive", "info", stream);
  await run("pending: restore", "stream", "restore", stream, "--as", "OWN", ...flags);
  await rm(join(stream, "relight.json"));
  await run("pending: without manifest", "stream", "restore", stream, "--as", "BARE", ...flags);
}
