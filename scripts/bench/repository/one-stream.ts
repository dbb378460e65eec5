import { join } from "node:path";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { median } from "../measure-command.ts";
import { type Bench, type BenchCase, sizeOf } from "./bench.ts";

const days = 30;

/** One stream of which one message in a hundred changes every day. */
interface Load {
  readonly stream: string;
  /** Creates the stream, and fills it. */
  fill(nc: NatsConnection, messages: number): Promise<void>;
  /** `day`: from 1 on. */
  change(nc: NatsConnection, messages: number, day: number): Promise<void>;
}

const events: Load = {
  stream: "EVENTS",
  async fill(nc, messages) {
    await createStream(nc, { name: "EVENTS", subjects: ["EVENTS.>"], max_msgs: messages });
    await publishEvents(nc, messages, 0);
  },
  change: (nc, messages, day) => publishEvents(nc, Math.ceil(messages / 100), day),
};

async function publishEvents(nc: NatsConnection, messages: number, day: number): Promise<void> {
  const subjects = ["EVENTS.new", "EVENTS.paid", "EVENTS.sent"];
  await fillStream(nc, "EVENTS", { messages, size: 500, kind: "json", subjects, seed: day + 1 });
}

const bucket: Load = {
  stream: "KV_users",
  async fill(nc, keys) {
    const config = { name: "KV_users", subjects: ["$KV.users.>"], max_msgs_per_subject: 1, allow_direct: true };
    await createStream(nc, { ...config, allow_rollup_hdrs: true, discard: "new" });
    for (let from = 0; from < keys; from += 10_000) await put(nc, from, Math.min(keys, from + 10_000), 1, 0);
  },
  // Every day other keys, spread over all.
  change: (nc, keys, day) => put(nc, day, keys, 100, day),
};

async function put(nc: NatsConnection, from: number, to: number, step: number, day: number): Promise<void> {
  const keys = Array.from({ length: Math.ceil((to - from) / step) }, (_, index) => from + index * step);
  const value = (key: number): string =>
    JSON.stringify({ name: `user ${key}`, mail: `${(key * 7919) % 999_983}@example.com`, seen: day, visits: key % 97 });
  await publishAll(
    nc,
    keys.map((key) => ({ subject: `$KV.users.${key}`, payload: value(key) })),
  );
}

export const largeStream: BenchCase = {
  about: "messages of 0.5 KB in one stream",
  size: 10_000_000,
  run: (bench) => measureDays(bench, events),
};

export const largeBucket: BenchCase = {
  about: "keys in one bucket",
  size: 1_000_000,
  run: (bench) => measureDays(bench, bucket),
};

/** Backs the stream up on many days, and compares that with one backup of the `nats` CLI. */
async function measureDays(bench: Bench, load: Load): Promise<void> {
  await using server = await LocalServer.start({ version: "2.15" });
  const connection = await connect({ servers: server.url });
  try {
    await load.fill(connection, bench.size);
    const directory = join(bench.scratch, "nats");
    const peer = await bench.nats([
      "--server",
      server.url,
      "backup",
      "stream",
      load.stream,
      directory,
      "--no-progress",
    ]);
    const peerBytes = (await sizeOf(directory)).bytes;
    const place = join(bench.scratch, "repository");
    const both = ["--repository", place, "--server", server.url];
    await bench.relight(["init", "--repository", place]);
    bench.compare("first backup", [await bench.relight(["backup", ...both])], [peer], { times: 1.3 });
    const first = await sizeOf(place);
    bench.print("  stored", first.bytes / 2 ** 20, "MiB");
    await bench.run("backup without a change", ["backup", ...both]);
    const unchanged = await sizeOf(place);
    // The snapshot itself is one.
    bench.print("  packs", unchanged.files - first.files - 1, "objects", 0);
    const times: number[] = [];
    const added: number[] = [];
    let { bytes } = unchanged;
    for (let day = 1; day <= days; day++) {
      await load.change(connection, bench.size, day);
      times.push((await bench.relight(["backup", ...both])).seconds);
      const after = await sizeOf(place);
      added.push(after.bytes - bytes);
      bytes = after.bytes;
    }
    bench.print("backup after a change of 1 %", median(times), "s", 0.03 * peer.seconds);
    bench.print("  added", (added[0] as number) / 1000, "KB", (0.012 * first.bytes) / 1000);
    bench.print(`stored after ${days} days`, bytes / 2 ** 20, "MiB", peerBytes / 2 ** 20);
  } finally {
    await connection.close();
  }
}
