// npm run bench -- history [--streams 1000] [--days 365] [--backups-per-day 288]: times `log` and `report` for the last
// 30 days of a long history. No server runs. The records are those of an agent that verifies, drills all streams, thins
// out and copies once a day. The newest snapshots are in no daily record yet, as many as there can be.
import assert from "node:assert/strict";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { targetsWithoutAgent } from "../../src/maintenance/overview/judged-facts.ts";
import { dayOf, type RecordedRun } from "../../src/repository/daily/daily-record.ts";
import { maxUnrecordedRuns } from "../../src/repository/daily/update-daily-records.ts";
import { writeHistoryRecord } from "../../src/repository/history/history-record.ts";
import { Repository } from "../../src/repository/repository.ts";
import { snapshotId } from "../../src/repository/snapshots/snapshot.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { dayMs } from "../../src/time/duration.ts";
import { entryOf } from "../../test/support/plain-catalogue.ts";
import { builtRelight } from "../../test/support/relight-process.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { measure, median } from "./measure-command.ts";

const defaults = { streams: 1_000, days: 365, "backups-per-day": 288 };
const { values } = parseArgs({
  options: Object.fromEntries(Object.keys(defaults).map((name) => [name, { type: "string" } as const])),
});
const [streamCount = 0, days = 0, backupsPerDay = 0] = Object.entries(defaults).map(([name, usual]) =>
  Number(values[name] ?? usual),
);
const streams = Array.from({ length: streamCount }, (_, index) => ({
  account: `TENANT${index % 20}`,
  stream: `EVENTS_${index}`,
}));
const stepMs = dayMs / backupsPerDay;
const now = Date.now();
const runs: RecordedRun[] = [];
for (let time = now - days * dayMs; time < now; time += stepMs) {
  // Now and then a stream fails, so that the runs differ.
  const failing = runs.length % 997;
  const states = `${"b".repeat(failing)}s`.padEnd(streamCount, "b").slice(0, streamCount);
  const finished = Math.round(time);
  runs.push({
    id: snapshotId(new Date(finished)),
    started: finished - 5_000,
    finished,
    previous: runs.at(-1)?.id ?? null,
    states,
  });
}
const targets = {
  ...targetsWithoutAgent(streams, { loseAtMostMs: 3 * stepMs }),
  verifiedWithinMs: 2 * dayMs,
  provenWithinMs: 14 * dayMs,
};

async function writeDay(repository: Repository, ofDay: readonly RecordedRun[]): Promise<void> {
  const { finished } = ofDay.at(-1) as RecordedRun;
  const id = (): string => snapshotId(new Date(finished));
  const copies = [{ repository: "offsite", name: "offsite", address: "s3://vault", at: finished, newest: finished }];
  const record = {
    streams,
    runs: ofDay,
    accidents: [],
    copies,
    followed: [],
    targets: [{ since: 1, targets }],
    replaces: [],
  };
  await repository.writeNote(`daily/${id()}`, record);
  const at = new Date(finished).toISOString();
  const drilled = streams.map((name) => ({
    ...name,
    messages: 1,
    differences: [],
    notes: [],
    takenAt: at,
    backedUpAt: at,
  }));
  await repository.writeNote(`reports/${id()}-drill-restore`, { passed: true, streams: drilled });
  await repository.writeNote(`reports/${id()}-verification`, { snapshots: 1, packs: 1, read: 1, damages: [] });
  const common = { at, by: { via: "agent", user: "relight", host: "backup1" } } as const;
  const details = {
    snapshots: ofDay.map((run) => run.id),
    streams: streams.map((name) => ({ ...name, text: "287 backups deleted" })),
  };
  for (const result of ["started", "ok"] as const)
    await writeHistoryRecord(repository, { ...common, ...details, operation: `forget ${at}`, kind: "forget", result });
  await writeHistoryRecord(repository, { ...common, operation: `prune ${at}`, kind: "prune", result: "ok" });
}

async function writeSnapshot(repository: Repository, { id, started, finished, previous }: RecordedRun): Promise<void> {
  const times = { started: new Date(started).toISOString(), finished: new Date(finished).toISOString() };
  const entries = streams.map((name) => entryOf(name.stream, 0, { ...name, takenAt: times.started }));
  await repository.writeSnapshot({
    id,
    previous,
    ...times,
    tool: "",
    server: "",
    unexpected: [],
    addedBytes: 0,
    streams: entries,
  });
}

await buildIfStale();
await inTemporaryDirectory(async (home) => {
  const env = {
    PATH: process.env.PATH,
    HOME: home,
    RELIGHT_REPOSITORY: join(home, "repository"),
    RELIGHT_PASSWORD: "bench",
  };
  const repository = await Repository.init(new DiskStore(env.RELIGHT_REPOSITORY), { password: env.RELIGHT_PASSWORD });
  const recordedDays = Map.groupBy(runs.slice(0, 1 - maxUnrecordedRuns), ({ finished }) => dayOf(finished));
  for (const ofDay of recordedDays.values()) await writeDay(repository, ofDay);
  // As with the default retention: two days in full, and one snapshot for each earlier day.
  for (const run of runs.filter(({ finished }, index) => finished > now - 2 * dayMs || index % backupsPerDay === 0))
    await writeSnapshot(repository, run);
  const commands = [
    "log --since 30d",
    "log --since 30d --json",
    "report",
    "report --json",
    "report --html report.html --force",
  ];
  for (const words of commands) {
    const command = [process.execPath, builtRelight, ...words.split(" ")];
    const rounds = await Array.fromAsync({ length: 5 }, () => measure(command, { env, cwd: home }));
    for (const { code, said } of rounds) assert.equal(code, 0, said);
    const peak = Math.max(...rounds.map((round) => round.peak)) / 2 ** 20;
    console.log(
      `${words.padEnd(36)} ${median(rounds.map(({ cpu }) => cpu)).toFixed(2)} s of CPU time, ${peak.toFixed(0)} MiB`,
    );
  }
});
