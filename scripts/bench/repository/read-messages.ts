// Searching payloads and exporting messages. The `nats` CLI searches a backup with `backup edit --dry-run`. It has no
// command that prints the messages of a backup.

import { join } from "node:path";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import type { Bench, BenchCase, Goals, Run } from "./bench.ts";

const stream = "EVENTS";

interface Backups {
  /** The flag that names the repository, with its value. */
  readonly repository: readonly string[];
  /** The backup of the `nats` CLI. */
  readonly directory: string;
}

export const slowPatterns: BenchCase = {
  about: "bytes in each of three messages, searched with patterns that make a backtracking engine slow",
  size: 100_000,
  async run(bench) {
    const messages = Array.from({ length: 3 }, () => ({ subject: `${stream}.a`, payload: "x".repeat(bench.size) }));
    const backups = await backUp(bench, (nc) => publishAll(nc, messages));
    for (const pattern of [".*needle.*", "(x+)+\\d"]) await compareSearch(bench, backups, pattern, { seconds: 1 });
  },
};

export const searchAndExport: BenchCase = {
  about: "messages of 0.5 KB, searched and exported",
  size: 1_000_000,
  async run(bench) {
    const subjects = ["new", "paid", "sent"].map((token) => `${stream}.${token}`);
    const load = { messages: bench.size, size: 500, kind: "json", subjects, seed: 1 } as const;
    const backups = await backUp(bench, (nc) => fillStream(nc, stream, load));
    const goals = { seconds: 3, mebibytes: 200 };
    for (const [what, args] of [
      ["export", ["export", "latest", ...backups.repository]],
      ["export --base64", ["export", "latest", "--base64", ...backups.repository]],
      ["archive export", ["archive", "export", backups.directory]],
    ] as const) {
      bench.compare(what, await repeat(bench, () => bench.relight(args)), [], goals);
    }
    for (const pattern of ["needle", "[XYZ]{3}", ".*needle.*"]) await compareSearch(bench, backups, pattern, {});
  },
};

async function backUp(bench: Bench, fill: (nc: NatsConnection) => Promise<unknown>): Promise<Backups> {
  await using server = await LocalServer.start({ version: "2.15" });
  const connection = await connect({ servers: server.url });
  try {
    await createStream(connection, { name: stream, subjects: [`${stream}.>`] });
    await fill(connection);
  } finally {
    await connection.close();
  }
  const repository = ["--repository", join(bench.scratch, "repository")];
  const directory = join(bench.scratch, "nats");
  await bench.relight(["init", ...repository]);
  await bench.relight(["backup", ...repository, "--server", server.url]);
  await bench.nats(["--server", server.url, "backup", "stream", stream, directory, "--no-progress"]);
  return { repository, directory };
}

async function compareSearch(bench: Bench, backups: Backups, pattern: string, goals: Goals): Promise<void> {
  const filter = `--payload-match=${pattern}`;
  const edit = ["backup", "edit", backups.directory, join(bench.scratch, "unused"), "--dry-run", "--no-progress"];
  const ours: Run[] = [];
  const theirs: Run[] = [];
  for (let round = 0; round < bench.rounds; round++) {
    ours.push(await bench.relight(["find", filter, ...backups.repository]));
    theirs.push(await bench.nats([...edit, filter]));
  }
  bench.compare(`find ${pattern}`, ours, theirs, goals);
}

async function repeat(bench: Bench, run: () => Promise<Run>): Promise<Run[]> {
  const runs: Run[] = [];
  while (runs.length < bench.rounds) runs.push(await run());
  return runs;
}
