// npm run bench -- undo [--size 100MB] [--message-size 1000] [--server-version 2.15] [--servers 1|3] [--rounds 3]
// [--requests] [--append]
// Purges a stream, and undoes that while a publisher runs. It prints how long the publisher got no acknowledgement,
// and how much the undo and the next backup have added to the repository.
// Servers and repository are stored in TMPDIR.
//   --requests   lists what the command asked the server in that time
//   --append     the stream loses 1,000 messages; repeat --size to compare the times
import assert from "node:assert/strict";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { LocalCluster } from "../../src/drill/servers/local-cluster.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { Publisher } from "../../test/support/accidents/publisher.ts";
import { fillStream } from "../../test/support/fill.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { builtRelight } from "../../test/support/relight-process.ts";
import type { StreamFacts } from "../../test/support/stream-info.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { type Measured, measure, median } from "./measure-command.ts";

const { values } = parseArgs({
  options: {
    size: { type: "string", multiple: true, default: ["100MB"] },
    append: { type: "boolean", default: false },
    "message-size": { type: "string", default: "1000" },
    "server-version": { type: "string", default: "2.15" },
    servers: { type: "string" },
    rounds: { type: "string", default: "3" },
    requests: { type: "boolean", default: false },
  },
});
const size = Number(values["message-size"]);
const counts = values.size.map((text) => {
  const [, amount, unit = ""] = /^([\d.]+) ?([KMG])B$/i.exec(text) ?? [];
  return Math.round((Number(amount) * 1000 ** ("KMG".indexOf(unit.toUpperCase()) + 1)) / size);
});
const rounds = Number(values.rounds);
const topologies = ([1, 3] as const).filter((count) => String(count) === (values.servers ?? String(count)));
if (![size, ...counts, rounds, topologies.length].every((count) => Number.isSafeInteger(count) && count > 0)) {
  console.error(
    "--size takes 100MB or 5GB, --message-size and --rounds take whole numbers, and --servers takes 1 or 3",
  );
  process.exit(2);
}

type Relight = (...words: readonly string[]) => Promise<Measured>;

const directoryBytes = (directory: string): number =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .reduce((sum, { parentPath, name }) => sum + statSync(join(parentPath, name)).size, 0);

async function fillAndBackUp(nc: NatsConnection, relight: Relight, stream: string, messages: number): Promise<void> {
  await createStream(nc, { name: stream, subjects: [`${stream}.>`] }, { replicas: nc.info?.cluster ? 3 : 1 });
  await createConsumer(nc, stream, { durable_name: "billing" });
  await fillStream(nc, stream, { messages, size, kind: "json", subjects: [`${stream}.old`] });
  await relight("backup", stream);
}

const lost = 1_000;

/** Returns the median seconds of the command. Throws if a publisher is refused, or a message is missing afterwards. */
async function appendLost(nc: NatsConnection, relight: Relight, stream: string, messages: number): Promise<number> {
  await fillAndBackUp(nc, relight, stream, messages);
  const publisher = new Publisher(nc, { name: "new", subjectOf: () => `${stream}.new`, timeoutMs: 60_000 });
  publisher.pauseMs = 5;
  const seconds: number[] = [];
  try {
    await publisher.start().acknowledged(10);
    for (let round = 1; round <= rounds; round++) {
      await jsRequest(nc, `STREAM.PURGE.${stream}`, { seq: round * lost + 1 }, { timeout: 120_000 });
      seconds.push((await relight("undo", stream, "--append", "--yes")).seconds);
    }
  } finally {
    await publisher.stop();
  }
  assert.deepEqual(
    publisher.sent.filter(({ seq }) => seq === 0),
    [],
  );
  const { state } = await jsRequest<StreamFacts>(nc, `STREAM.INFO.${stream}`);
  assert.equal(state.messages, messages + publisher.sent.length);
  return median(seconds);
}

/** Returns the seconds without an acknowledgement. Throws if a message is missing afterwards. */
async function undoPurge(
  nc: NatsConnection,
  relight: Relight,
  stream: string,
  messages: number,
  repository: string,
): Promise<number> {
  await fillAndBackUp(nc, relight, stream, messages);
  const storedBytes = directoryBytes(repository);
  await jsRequest(nc, `STREAM.PURGE.${stream}`, undefined, { timeout: 120_000 });
  const publisher = new Publisher(nc, { name: "new", subjectOf: () => `${stream}.new`, retries: true, timeoutMs: 250 });
  publisher.pauseMs = 5;
  try {
    await publisher.start().acknowledged(10);
    const began = performance.now();
    const tell = (subject: string): void => console.log(`${(performance.now() - began).toFixed(0)} ms ${subject}`);
    const watching = values.requests && nc.subscribe("$JS.API.>", { callback: (_, { subject }) => tell(subject) });
    const { seconds, peak, said } = await relight("undo", stream, "--yes");
    if (watching) watching.unsubscribe();
    await publisher.acknowledged(10);
    await publisher.stop();
    const { state } = await jsRequest<StreamFacts>(nc, `STREAM.INFO.${stream}`);
    const all = messages + publisher.sent.filter(({ seq }) => seq > 0).length;
    assert.deepEqual([state.messages, state.last_seq], [all, all], said);
    const refused = publisher.longestGap(began);
    const estimate = /rejected for about (.*?) while/.exec(said)?.[1];
    const command = `the command took ${seconds.toFixed(1)} s and ${(peak / 2 ** 20).toFixed(0)} MiB`;
    console.log(`  refused for ${refused.toFixed(2)} s (the plan said ${estimate}); ${command}`);
    await relight("backup", stream);
    const growth = directoryBytes(repository) - storedBytes;
    const share = `${((100 * growth) / storedBytes).toFixed(1)}% of the stream's first backup`;
    console.log(`  the undo and the next backup added ${(growth / 2 ** 20).toFixed(1)} MiB, or ${share}`);
    return refused;
  } finally {
    await publisher.stop();
  }
}

buildIfStale();
for (const servers of topologies) {
  await using started = await (servers === 1 ? LocalServer : LocalCluster).start({ version: values["server-version"] });
  await using nc = await connect({ servers: started.url.split(",") });
  const where = `${started.version} ${servers === 1 ? "single" : "R3"}`;
  let first: number | undefined;
  for (const [at, messages] of counts.entries()) {
    console.log(`${where}: ${messages.toLocaleString("en")} messages of ${size} bytes`);
    const seconds: number[] = [];
    for (let round = 1; round <= (values.append ? 1 : rounds); round++) {
      await inTemporaryDirectory(async (home) => {
        const own = { RELIGHT_REPOSITORY: join(home, "repository"), RELIGHT_PASSWORD: "bench", NATS_URL: started.url };
        const relight: Relight = async (...words) => {
          const run = await measure([process.execPath, builtRelight, ...words], { env: { HOME: home, ...own } });
          assert.equal(run.code, 0, run.said);
          return run;
        };
        await relight("init");
        seconds.push(
          await (values.append ? appendLost : undoPurge)(
            nc,
            relight,
            `ORDERS${round}`,
            messages,
            own.RELIGHT_REPOSITORY,
          ),
        );
      });
      await jsRequest(nc, `STREAM.DELETE.ORDERS${round}`, undefined, { timeout: 120_000 });
    }
    const took = median(seconds);
    first ??= took;
    const appended = `appending took ${took.toFixed(2)} s, ${(took / first).toFixed(2)} times the first, and refused nobody`;
    console.log(
      `${where}, ${values.size[at]}: ${values.append ? appended : `publishers were refused for ${took.toFixed(2)} s`}`,
    );
  }
}
