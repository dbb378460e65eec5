// Measures the size of a repository at the agent's default schedule and policy. See "Repository size" in docs/speed.md.
import assert from "node:assert/strict";
import { join } from "node:path";
import { readSettings } from "../../../src/agent/configuration/settings.ts";
import { newKeyPair } from "../../../src/repository/packs/keys.ts";
import { dayMs } from "../../../src/time/duration.ts";
import type { Outgoing } from "../../../test/support/publish.ts";
import { firstDay } from "../../../test/support/retention-year/calendar.ts";
import { Site } from "../../../test/support/retention-year/site.ts";
import { sizeOf, sum } from "../../../test/support/retention-year/space-usage.ts";
import { logMessages, Workload } from "../../../test/support/retention-year/workload.ts";
import { StoryServer } from "../../../test/support/story-server.ts";

const hourMs = 3_600_000;
const configuration = `
server: nats://127.0.0.1:4222
repository: /unused
targets:
  "LOGS_*": { retention: { keep_within: 24h } }
`;
/** Makes the workload publish 1 MB between two backups. */
const scaleOfOneMegabyte = 0.82;

/** A message is in the backups from `first` until before `end`, counted from 0. */
interface Lifetime {
  readonly bytes: number;
  readonly isLog: boolean;
  readonly first: number;
  end: number;
}

/** Works out the size of the messages that the policy requires. It shares no code with Relight. */
class RequiredSize {
  readonly #backupTimes: number[] = [];
  readonly #messages: Lifetime[] = [];
  readonly #log: Lifetime[] = [];
  readonly #keys = new Map<string, Lifetime>();

  get publishedBytes(): number {
    return sum(this.#messages.map(({ bytes }) => bytes));
  }

  addBackup(time: number, published: readonly Outgoing[]): void {
    const first = this.#backupTimes.push(time) - 1;
    for (const { subject, payload = "" } of published) {
      const isLog = subject.startsWith("logs.");
      const message = { bytes: subject.length + payload.length, isLog, first, end: Number.POSITIVE_INFINITY };
      this.#messages.push(message);
      const removed = isLog ? this.#log[this.#log.push(message) - 1 - logMessages] : this.#keys.get(subject);
      if (removed) removed.end = first;
      if (subject.startsWith("$KV.")) this.#keys.set(subject, message);
    }
  }

  at(now: number): number {
    const times = this.#backupTimes;
    const endsPeriod = (position: number, ms: number): boolean =>
      Math.floor(Number(times[position]) / ms) !== Math.floor(Number(times[position + 1]) / ms);
    const keptByDefault = times.map(
      (time, position) =>
        now - time <= 48 * hourMs || endsPeriod(position, now - time <= 168 * hourMs ? hourMs : dayMs),
    );
    const keptOfLog = times.map((time) => now - time <= 24 * hourMs);
    const isRequired = ({ isLog, first, end }: Lifetime): boolean => {
      const nextKept = (isLog ? keptOfLog : keptByDefault).indexOf(true, first);
      return nextKept >= 0 && nextKept < end;
    };
    return sum(this.#messages.filter(isRequired).map(({ bytes }) => bytes));
  }
}

/** Prints the size before and after each day's `forget` and `prune`. `scale` multiplies the 1 MB of each backup. */
export async function measureSize(options: { days: number; seed: number; scale: number }): Promise<void> {
  const { backup, retention } = readSettings(configuration, "/relight.yaml");
  assert.ok("everyMs" in backup && "everyMs" in retention.when);
  const backupsPerPrune = retention.when.everyMs / backup.everyMs;
  const { recipient } = await newKeyPair();
  await using server = await StoryServer.start("2.15");
  const root = join(import.meta.dirname, "..", "..", "..");
  await using site = await Site.open({
    root,
    serverUrl: server.server.url,
    recipient,
    startTime: firstDay(options.days),
  });
  await site.repository.enablePerStreamRetention();
  const workload = new Workload(server.nc, { seed: options.seed, scale: options.scale * scaleOfOneMegabyte });
  const required = new RequiredSize();
  const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`;
  let initial = await workload.start();
  for (let day = 1; day <= options.days; day++) {
    const startTime = site.now;
    for (let run = 1; run <= backupsPerPrune; run++) {
      const published = [...initial, ...(await workload.publish())];
      initial = [];
      site.advanceTo(Math.max(site.now, startTime + run * backup.everyMs));
      required.addBackup(site.now, published);
      await site.backUp(undefined);
    }
    const requiredBytes = required.at(site.now);
    const describe = (bytes: number): string => `${megabytes(bytes)} (${(bytes / requiredBytes).toFixed(2)})`;
    const before = describe(await sizeOf(site.repository));
    await site.retain(retention.policy);
    const after = describe(await sizeOf(site.repository));
    console.log(`day ${day}: ${megabytes(requiredBytes)} required, ${before} before the prune, ${after} after it`);
  }
  const backups = options.days * backupsPerPrune;
  console.log(`${backups} backups with ${Math.round(required.publishedBytes / backups / 1e3)} kB of new messages each`);
}
