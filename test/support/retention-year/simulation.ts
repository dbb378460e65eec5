import assert from "node:assert/strict";
import { join } from "node:path";
import { readSettings } from "../../../src/agent/configuration/settings.ts";
import { copySite } from "../../../src/maintenance/copy/copy-sites.ts";
import { newKeyPair } from "../../../src/repository/packs/keys.ts";
import type { Repository } from "../../../src/repository/repository.ts";
import { verifyRepository } from "../../../src/repository/verify/verify-repository.ts";
import { StoryServer } from "../story-server.ts";
import { firstDay, type Operator, playDays } from "./calendar.ts";
import * as checks from "./checks.ts";
import { backupName, type ModelSnapshot, requiredBackups } from "./model.ts";
import { rememberDataKeys } from "./remember-data-keys.ts";
import { ServerDigests } from "./server-digests.ts";
import { Site, tool } from "./site.ts";
import { distinctMessages, measureSpace, type SpaceUsage, sizeOf, sum } from "./space-usage.ts";
import { Workload } from "./workload.ts";

const configuration = `
server: nats://127.0.0.1:4222
repository: /unused
retention: { keep_within: 48h, keep_daily: 30 }
targets:
  "LOGS_*": { retention: { keep_within: 7d } }
  LEDGER:   { retention: { keep_daily: 90, keep_yearly: 7 } }
expect_deletions: ["TENANT_*"]
`;

/** Keeps the ledger as long as that configuration does. Release 1.2.0 has no yearly rule. */
const singlePolicy = { withinMs: 48 * 3_600_000, daily: 90, monthly: 7 * 12 };
const serverVersion = "2.15";
const daysBetweenCopies = 28;
const daysBetweenCheckpoints = 50;

export interface SimulationOptions {
  readonly days: number;
  readonly seed: number;
  /** Multiplies the size of every payload. */
  readonly scale: number;
  /** Restore every surviving backup to a server. Otherwise only some of the ledger's are, because each has all of it. */
  readonly restoresAll?: boolean | undefined;
  readonly log?: ((line: string) => void) | undefined;
  /** Called at every second checkpoint and on the last day, before the final checks. */
  readonly onUsage?: ((day: number, usage: SpaceUsage) => void) | undefined;
}

export interface SimulationResult {
  /** Where a repository differs from the model, by day. */
  readonly differences: readonly string[];
  readonly requiredBytes: number;
  readonly repositoryBytes: number;
  readonly copyBytes: number;
  /** How many backups were made, and how many passed each check at the end. */
  readonly backups: Readonly<Record<"made" | "read" | "restored" | "readWithoutRelight" | "refused", number>>;
}

/** Plays the history under retention per stream. Throws if a backup does not restore, or the repository is damaged. */
export async function simulateRetention(options: SimulationOptions): Promise<SimulationResult> {
  const { identity = "", recipient } = await newKeyPair();
  await using server = await StoryServer.start(serverVersion);
  const root = join(import.meta.dirname, "..", "..", "..");
  await using site = await Site.open({
    root,
    serverUrl: server.server.url,
    recipient,
    startTime: firstDay(options.days),
  });
  const workload = new Workload(server.nc, options);
  const run = new CheckedRun(
    { site, workload, digests: new ServerDigests(server.nc) },
    await site.createRepository(),
    options,
  );
  await playDays(site, workload, run, options.days);
  return await run.finish({ directory: server.path("repository"), identity });
}

/** Plays the same history with the sources of a release and its single policy. Returns the size of the repository. */
export async function simulateRelease(root: string, options: SimulationOptions): Promise<number> {
  const { recipient } = await newKeyPair();
  using _dataKeys = rememberDataKeys();
  await using server = await StoryServer.start(serverVersion);
  await using site = await Site.open({
    root,
    serverUrl: server.server.url,
    recipient,
    startTime: firstDay(options.days),
  });
  const operator: Operator = {
    async backUp({ departed = [] }) {
      await site.backUp(undefined);
      // Otherwise the last backup of each tenant would stay forever.
      if (departed.length > 0) await site.release(departed);
    },
    undo: async (stream, change) => void (await site.undo(stream, change)),
    holdLastSnapshot: () => site.hold("latest"),
    retain: () => site.retain(singlePolicy),
  };
  await playDays(site, new Workload(server.nc, options), operator, options.days);
  return await sizeOf(site.repository);
}

interface Parts {
  readonly site: Site;
  readonly workload: Workload;
  readonly digests: ServerDigests;
}

/** Runs Relight with the configuration, and tells the model what happens. */
class CheckedRun implements Operator {
  readonly #parts: Parts;
  readonly #copy: Repository;
  readonly #options: SimulationOptions;
  readonly #settings = readSettings(configuration, "/relight.yaml");
  readonly #history: ModelSnapshot[] = [];
  /** By their `backupName`. Those that the model has let go are dropped. */
  readonly #backups = new Map<string, checks.Backup>();
  readonly #differences = new Map<string, string>();
  /** The last messages of each stream that a snapshot has stored. */
  readonly #lastStored = new Map<string, checks.Backup["messages"]>();

  constructor(parts: Parts, copy: Repository, options: SimulationOptions) {
    this.#parts = parts;
    this.#copy = copy;
    this.#options = options;
  }

  async backUp({ purged, departed = [] }: Parameters<Operator["backUp"]>[0]): Promise<void> {
    const { site, workload, digests } = this.#parts;
    for (const stream of departed) digests.invalidate(stream);
    for (const stream of workload.streams) this.#lastStored.set(stream, await digests.read(stream));
    const { id, lost } = await site.backUp(this.#settings.targets.expectDeletions);
    assert.deepEqual(lost, purged ? [purged] : [], `the open losses in ${id}`);
    this.#record(id);
  }

  async undo(stream: string, change: Parameters<Operator["undo"]>[1]): Promise<void> {
    const { site, digests } = this.#parts;
    this.#lastStored.set(stream, await digests.read(stream));
    const safetySnapshot = await site.undo(stream, change);
    digests.invalidate(stream);
    const added = (await site.repository.snapshots()).filter(({ id }) => id > (this.#history.at(-1)?.id ?? ""));
    for (const { id } of added) {
      // The undo of a bucket stores its result in another snapshot.
      if (id > safetySnapshot) this.#lastStored.set(stream, await digests.read(stream));
      this.#record(id, id === safetySnapshot ? stream : undefined);
    }
  }

  async holdLastSnapshot(): Promise<void> {
    const last = this.#history.pop() ?? assert.fail();
    await this.#parts.site.hold(last.id);
    this.#history.push({ ...last, isHeldManually: true });
  }

  async retain(day: number): Promise<void> {
    const { site } = this.#parts;
    const { policy } = this.#settings.retention;
    const isLastDay = day === this.#options.days;
    await site.retain(policy);
    const required = requiredBackups(this.#history, site.now);
    for (const name of this.#backups.keys()) if (!required.has(name)) this.#backups.delete(name);
    if (day % 5 === 0 || isLastDay) await this.#compare(`day ${day}`, site.repository, required);
    // The second copy comes after the grace period of the first one's prune.
    if (day % daysBetweenCopies === 0 || day >= this.#options.days - 1) {
      const { results } = await copySite(site.repository, this.#copy, { policy, tool });
      for (const result of results) if (result.status === "failed") throw result.error;
      await site.retain(policy, this.#copy);
      await this.#compare(`day ${day}, copy`, this.#copy, required);
    }
    if (day % (2 * daysBetweenCheckpoints) === 0 || isLastDay)
      this.#options.onUsage?.(day, await measureSpace(site.repository, distinctMessages([...this.#backups.values()])));
    if (day % daysBetweenCheckpoints !== 0) return;
    for (const backup of this.#oldestOfEachStream()) await checks.assertReadable(site.repository, backup);
    const stored = await sizeOf(site.repository);
    const needed = sum(distinctMessages([...this.#backups.values()]).values());
    this.#options.log?.(`day ${day}: ${required.size} backups, ratio ${(stored / needed).toFixed(2)}`);
  }

  async finish(access: { readonly directory: string; readonly identity: string }): Promise<SimulationResult> {
    const { repository } = this.#parts.site;
    const backups = [...this.#backups.values()];
    const required = distinctMessages(backups);
    const repositoryBytes = await sizeOf(repository);
    const copyBytes = await sizeOf(this.#copy);
    for (const verified of [repository, this.#copy])
      assert.deepEqual((await verifyRepository(verified, { share: 1 })).damages, []);
    for (const backup of backups) await checks.assertReadable(repository, backup);
    for (const backup of sample(backups)) await checks.assertReadable(this.#copy, backup);
    await checks.assertReadableWithoutRelight(repository, sample(backups), access);
    const ledgerSample = new Set(sample(backups));
    const restored = backups.filter(
      (backup) => this.#options.restoresAll || backup.stream !== "LEDGER" || ledgerSample.has(backup),
    );
    await using target = await StoryServer.start(serverVersion);
    for (const backup of restored) await checks.assertRestores(repository, backup, target.session);
    const expired = await this.#expiredFromExistingSnapshots();
    for (const backup of expired) await checks.assertRefused(repository, backup);
    return {
      differences: [...this.#differences].map(([difference, when]) => `${when}: ${difference}`),
      requiredBytes: sum(required.values()),
      repositoryBytes,
      copyBytes,
      backups: {
        made: sum(this.#history.map(({ streams }) => streams.length)),
        read: backups.length,
        restored: restored.length,
        readWithoutRelight: sample(backups).length,
        refused: expired.length,
      },
    };
  }

  #record(snapshot: string, undone?: string): void {
    const { site, workload } = this.#parts;
    this.#history.push({ id: snapshot, time: site.now, streams: workload.streams, undone });
    for (const stream of workload.streams)
      this.#backups.set(backupName(snapshot, stream), {
        snapshot,
        stream,
        messages: this.#lastStored.get(stream) ?? [],
      });
  }

  /** Notes each difference once, with the time at which it was first seen. */
  async #compare(when: string, repository: Repository, required: ReadonlySet<string>): Promise<void> {
    for (const difference of await checks.compareWithModel(repository, required)) {
      if (this.#differences.has(difference)) continue;
      this.#differences.set(difference, when);
      this.#options.log?.(`${when}: ${difference}`);
    }
  }

  #oldestOfEachStream(): readonly checks.Backup[] {
    return [...Map.groupBy(this.#backups.values(), ({ stream }) => stream).values()].flatMap((own) => own.slice(0, 1));
  }

  async #expiredFromExistingSnapshots(): Promise<readonly Pick<checks.Backup, "snapshot" | "stream">[]> {
    const existing = new Set((await this.#parts.site.repository.snapshots()).map(({ id }) => id));
    return this.#history
      .filter(({ id }) => existing.has(id))
      .flatMap(({ id, streams }) => streams.map((stream) => ({ snapshot: id, stream })))
      .filter(({ snapshot, stream }) => !this.#backups.has(backupName(snapshot, stream)));
  }
}

/** The two oldest backups of each stream, which are the held and the yearly one if it has those, and its newest. */
function sample(backups: readonly checks.Backup[]): readonly checks.Backup[] {
  const sorted = backups.toSorted((a, b) => a.snapshot.localeCompare(b.snapshot));
  const byStream = [...Map.groupBy(sorted, ({ stream }) => stream).values()];
  return [...new Set(byStream.flatMap((own) => [...own.slice(0, 2), ...own.slice(-1)]))];
}
