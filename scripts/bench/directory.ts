// npm run bench -- directory: measures the wall time, processor time and peak memory of backup and restore. Compares
// with the `nats` CLI on the same server if it is installed ($NATS_CLI or PATH). Options: --versions 2.10,2.15  --loads
// json,random --rounds 3  --delay (adds runs with a round trip of 50 ms)  --messages N (of the JSON load)  --streams N
// (an account with N small streams instead)  --large (many keys and many unacknowledged messages instead).

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { connect } from "@nats-io/transport-node";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { JetStreamApi } from "../../src/jetstream/jetstream-api.ts";
import { fillStream } from "../../test/support/fill.ts";
import { onPath } from "../../test/support/on-path.ts";
import { TcpProxy } from "../../test/support/tcp-proxy.ts";
import { root } from "../project-root.ts";
import { benchLarge } from "./directory/large.ts";
import { benchStreams } from "./directory/streams.ts";
import { limitSeconds, type Measured, measure, report } from "./measure-command.ts";

const { values } = parseArgs({
  options: {
    versions: { type: "string", default: "2.10,2.14,2.15" },
    loads: { type: "string", default: "json,random" },
    rounds: { type: "string", default: "3" },
    messages: { type: "string", default: "1000000" },
    streams: { type: "string" },
    large: { type: "boolean", default: false },
    delay: { type: "boolean", default: false },
    "only-delay": { type: "boolean", default: false },
  },
});

const relight = [process.execPath, join(root, "bin", "relight.js")];
const natsCli = process.env.NATS_CLI ?? onPath("nats");

async function benchOne(version: string, load: string): Promise<void> {
  await using server = await LocalServer.start({ version });
  const scratch = await mkdtemp(join(tmpdir(), "relight-bench-"));
  const connection = await connect({ servers: server.url });
  const api = new JetStreamApi(connection, { timeoutMs: 60_000 });
  try {
    await api.createStream({ name: "BENCH", subjects: ["bench.>"], storage: "file" });
    const size = load === "json" ? 500 : 64 * 1024;
    const messages = load === "json" ? Number(values.messages) : 8_000;
    const subjects = Array.from({ length: 20 }, (_, index) => `bench.${index}`);
    await fillStream(connection, "BENCH", { messages, size, kind: load === "json" ? "json" : "random", subjects });
    const expected = (await api.streamInfo("BENCH")).state.messages;
    const run = async (command: readonly string[]): Promise<Measured> => {
      const measured = await measure(command);
      if (measured.code !== 0 && measured.seconds < limitSeconds)
        throw new Error(`${command.join(" ")}: ${measured.said}`);
      return measured;
    };
    const ours = [...relight, "stream"];
    const theirs = natsCli ? [natsCli] : undefined;
    const round = async (title: string, url: string, rounds: number): Promise<void> => {
      const backups: [Measured[], Measured[]] = [[], []];
      const restores: [Measured[], Measured[]] = [[], []];
      const ofPeers: Measured[] = [];
      const dirs: string[] = [];
      for (let index = 0; index < rounds; index++) {
        const own = join(scratch, `relight-${title}-${index}`);
        const peer = join(scratch, `nats-${title}-${index}`);
        dirs.push(own, peer);
        backups[0].push(await run([...ours, "backup", "BENCH", own, "-s", url, "--no-progress"]));
        if (theirs)
          backups[1].push(await run([...theirs, "-s", url, "backup", "stream", "BENCH", peer, "--no-progress"]));
        await api.deleteStream("BENCH");
        restores[0].push(await run([...ours, "restore", own, "-s", url, "--no-progress"]));
        await check(api, expected);
        if (theirs) {
          await api.deleteStream("BENCH");
          const timed = await run([...theirs, "-s", url, "backup", "restore", "stream", peer, "--no-progress"]);
          restores[1].push(timed);
          if (timed.code === 0) await check(api, expected);
          await api.deleteStream("BENCH");
          ofPeers.push(await run([...ours, "restore", peer, "-s", url, "--no-progress"]));
          await check(api, expected);
        }
      }
      report(`${server.version} ${load} backup${title}`, ...backups);
      report(`${server.version} ${load} restore${title}`, ...restores);
      // A backup of the nats CLI has no manifest, so Relight has to decode its archive.
      if (theirs) report(`${server.version} ${load} restore of nats' own${title}`, ofPeers, restores[1]);
      for (const directory of dirs) await rm(directory, { recursive: true, force: true });
    };
    if (!values["only-delay"]) await round("", server.url, Number(values.rounds));
    if (values.delay || values["only-delay"]) {
      const proxy = await TcpProxy.start({ targetPort: server.port, delayMs: 25 });
      try {
        await round(" across 50 ms", `nats://127.0.0.1:${proxy.port}`, 1);
      } finally {
        await proxy.stop();
      }
    }
  } finally {
    await connection.close();
    await rm(scratch, { recursive: true, force: true });
  }
}

async function check(api: JetStreamApi, expected: number): Promise<void> {
  const { messages } = (await api.streamInfo("BENCH")).state;
  if (messages !== expected) throw new Error(`${messages} messages after the restore, ${expected} before`);
}

console.log(`nats CLI: ${natsCli ? "found" : "not found; set NATS_CLI or put it on PATH to compare"}`);
for (const version of values.versions.split(",")) {
  if (values.large) await benchLarge(version, relight);
  else if (values.streams) {
    await benchStreams(version, { streams: Number(values.streams), rounds: Number(values.rounds), relight }, natsCli);
  } else for (const load of values.loads.split(",")) await benchOne(version, load);
}
