// npm run bench -- tail [--megabytes 20,2000] [--backlog 10] [--rounds 3] [--server-version 2.15]
// Restores a stream of each size whose durable consumer has a backlog of so many MB: with `relight restore --tail`,
// without it, and with restic and the `nats` CLI. It prints the medians of the time until the first acknowledged publish
// and the first delivery, and the bytes that came from the store. The S3 server keeps the repository in memory.
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { jetstream } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { JetStreamApi } from "../../src/jetstream/jetstream-api.ts";
import { scratchDirectory } from "../../src/system/files/scratch-directory.ts";
import { fillStream } from "../../test/support/fill.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { NatsCli } from "../../test/support/nats-cli.ts";
import { builtRelight } from "../../test/support/relight-process.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { TcpProxy } from "../../test/support/tcp-proxy.ts";
import { UnrulyS3 } from "../../test/support/unruly-s3.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { median } from "./measure-command.ts";
import { Bench, sizeOf } from "./repository/bench.ts";
import { messagePacks } from "./repository/from-s3.ts";
import { type Expected, type FirstUse, timeFirstUse } from "./tail/first-use.ts";

const { values } = parseArgs({
  options: {
    megabytes: { type: "string", default: "20,2000" },
    backlog: { type: "string", default: "10" },
    rounds: { type: "string", default: "3" },
    "server-version": { type: "string", default: "2.15" },
  },
});
const sizes = values.megabytes.split(",").map(Number);
const backlog = Number(values.backlog);
const rounds = Number(values.rounds);
if (![...sizes, backlog, rounds].every((n) => Number.isSafeInteger(n) && n > 0) || Math.min(...sizes) <= backlog) {
  console.error("--megabytes, --backlog and --rounds take whole numbers above 0. Each size must exceed the backlog.");
  process.exit(2);
}

const stream = "EVENTS";
const consumer = "work";
const messageBytes = 500;
const messagesIn = (megabytes: number): number => (megabytes * 1e6) / messageBytes;
const duplicateWindowMs = 1_000;
const maxRatio = 1.5;

/** Fills the stream, and lets its consumer acknowledge all but the backlog. */
async function prepareStream(nc: NatsConnection, megabytes: number): Promise<Expected> {
  const messages = messagesIn(megabytes);
  const subjects = Array.from({ length: 20 }, (_, index) => `${stream}.${index}`);
  await createStream(nc, { name: stream, subjects: [`${stream}.>`], duplicate_window: duplicateWindowMs * 1e6 });
  await fillStream(nc, stream, { messages, size: messageBytes, kind: "json", subjects });
  const floor = messages - messagesIn(backlog);
  const start = { deliver_policy: "by_start_sequence", opt_start_seq: floor };
  const config = { durable_name: consumer, ack_policy: "explicit", ...start };
  await jsRequest(nc, `CONSUMER.DURABLE.CREATE.${stream}.${consumer}`, { stream_name: stream, config });
  const last = await (await jetstream(nc).consumers.get(stream, consumer)).next();
  if (!(await last?.ackAck())) throw new Error("the consumer has acknowledged no message");
  // A tail includes the duplicate window.
  await sleep(2 * duplicateWindowMs);
  return { stream, consumer, subject: `${stream}.0`, published: messages + 1, delivered: floor + 1 };
}

/** Prints the figures of one size, and returns those of its tail. */
async function measureSize(bench: Bench): Promise<FirstUse> {
  await using server = await LocalServer.start({ version: values["server-version"] });
  await using nc = await connect({ servers: server.url });
  await using s3 = await UnrulyS3.start();
  await using counter = await TcpProxy.start({ targetPort: Number(new URL(s3.endpoint).port) });
  const api = new JetStreamApi(nc, { timeoutMs: 60_000 });
  const store = ["--repository", `s3://${s3.bucket}`, "--s3-endpoint", `http://127.0.0.1:${counter.port}`];
  const target = ["--server", server.url];
  const directory = join(bench.scratch, "nats");
  const restic = ["--repo", join(bench.scratch, "restic")];
  console.log(`\n${bench.size} MB with a backlog of ${backlog} MB, on ${server.version}`);

  const expected = await prepareStream(nc, bench.size);
  await bench.relight(["init", ...store]);
  await bench.relight(["backup", ...store, ...target]);
  await bench.nats([...target, "backup", "stream", stream, directory, "--no-progress"]);
  await bench.restic([...restic, "init"]);
  await bench.restic([...restic, "backup", directory]);
  const packs = await messagePacks(s3);
  const metadata = [...s3.objects].reduce((sum, [name, { bytes }]) => sum + (packs.has(name) ? 0 : bytes.length), 0);

  const measureWay = async (name: string, restore: () => Promise<unknown>): Promise<FirstUse & { read: number }> => {
    const runs: (FirstUse & { read: number })[] = [];
    for (let round = 0; round < bench.rounds; round++) {
      await api.deleteStream(stream);
      await rm(directory, { recursive: true, force: true });
      const before = counter.bytes("toClient");
      runs.push({ ...(await timeFirstUse(nc, expected, restore)), read: counter.bytes("toClient") - before });
    }
    const middle = (of: keyof FirstUse): number => median(runs.map((run) => run[of]));
    const times = { publish: middle("publish"), delivery: middle("delivery"), end: middle("end") };
    console.log(name);
    bench.print("  first publish", times.publish, "s");
    bench.print("  first delivery", times.delivery, "s");
    bench.print("  end of the restore", times.end, "s");
    return { ...times, read: Math.max(...runs.map(({ read }) => read)) };
  };

  const restore = ["restore", "latest", ...store, ...target];
  // The first runs fill the cache of compiled code, so the tail does not come first.
  const whole = await measureWay("relight restore", () => bench.relight(restore));
  bench.print("  read from the store", whole.read / 1e3, "KB");
  const tail = await measureWay("relight restore --tail", () => bench.relight([...restore, "--tail"]));
  const maxBytes = backlog * 1e6 + 2 * Math.max(...packs.values()) + metadata;
  bench.print("  read from the store", tail.read / 1e3, "KB", maxBytes / 1e3);
  await measureWay("restic and the nats CLI", async () => {
    await bench.restic([...restic, "restore", `latest:${directory}`, "--target", directory]);
    await bench.nats([...target, "backup", "restore", "stream", directory, "--no-progress"]);
  });
  bench.print("  size of restic's repository", (await sizeOf(join(bench.scratch, "restic"))).bytes / 1e3, "KB");
  return tail;
}

buildIfStale();
const nats = (await NatsCli.find(tmpdir(), console.error)).path;
let reference: FirstUse | undefined;
for (const size of sizes) {
  await using scratch = await scratchDirectory();
  const bench = new Bench({ program: builtRelight, nats, size, rounds, scratch: scratch.path, isLoopback: true });
  const tail = await measureSize(bench);
  if (reference !== undefined) {
    console.log(`the tail beside that of ${sizes[0]} MB`);
    bench.print("  first publish", tail.publish / reference.publish, "times", maxRatio);
    bench.print("  first delivery", tail.delivery / reference.delivery, "times", maxRatio);
  }
  reference ??= tail;
}
