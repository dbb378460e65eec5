import { join } from "node:path";
import { backupToRepository } from "../../../src/backup/repository/backup-to-repository.ts";
import { openSettingsSession } from "../../../src/jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../../../src/jetstream/connection/resolve-connection-settings.ts";
import type { Session } from "../../../src/jetstream/session.ts";
import { newKeyPair } from "../../../src/repository/packs/keys.ts";
import { Repository } from "../../../src/repository/repository.ts";
import { DiskStore } from "../../../src/repository/store/disk/disk-store.ts";
import { verifyAndReport } from "../../../src/repository/verify/verify-repository.ts";
import type { RestoreOptions } from "../../../src/restore/plan/restore-plan.ts";
import { restoreStreams } from "../../../src/restore/restore-streams.ts";
import { exitCodeOfRun } from "../../../src/results/exit-code-of.ts";
import { repositorySources } from "../../../src/source/repository-source.ts";
import { selectStreams } from "../../../src/source/select-streams.ts";
import { HistoryFollower } from "./history-follower.ts";

const tool = "relight test";

/** Relight with one repository: what its commands do, without a process for each. The only door to the product. */
export class HistoryRepository {
  readonly #directory: string;
  readonly #account: string;
  readonly #identity: string;

  private constructor(directory: string, account: string, identity: string) {
    this.#directory = directory;
    this.#account = account;
    this.#identity = identity;
  }

  static async init(directory: string, account: string): Promise<HistoryRepository> {
    // Keys, because deriving them from a password takes long at every opening.
    const { identity, recipient } = await newKeyPair();
    await Repository.init(new DiskStore(join(directory, "repository")), { recipients: [recipient] });
    return new HistoryRepository(directory, account, identity as string);
  }

  /** Returns the snapshot and what the backup said. Throws unless the command would end with 0 or 16. */
  async backUp(url: string): Promise<{ readonly snapshot: string; readonly said: string }> {
    await using session = await this.#connect(url);
    const signal = AbortSignal.timeout(180_000);
    const backup = await backupToRepository(await this.#open(), session, { tool, signal });
    const { id, unexpected } = backup.snapshot;
    const exitCode = exitCodeOfRun({ ...backup, unexpected });
    if (exitCode !== 0 && exitCode !== 16) throw new Error(unexpected.map(({ text }) => text).join("; "));
    const how = backup.results.flatMap((result) => (result.status === "stored" ? [result.how] : []));
    return { snapshot: id, said: [`exit ${exitCode}`, ...how, ...unexpected.map(({ code }) => code)].join(", ") };
  }

  async follow(url: string, snapshotEveryMs: number): Promise<HistoryFollower> {
    return new HistoryFollower(await this.#open(), () => this.#connect(url), snapshotEveryMs);
  }

  /** `snapshot`: an id, "latest" or a time. */
  async restore(url: string, snapshot: string, chosen: RestoreOptions): Promise<void> {
    await using session = await this.#connect(url);
    const repository = await this.#open();
    const states = await selectStreams(repository, { snapshot, streams: [] });
    const options = { ...chosen, tool, safetyDirectory: this.#directory, signal: AbortSignal.timeout(180_000) };
    for (const result of await restoreStreams(session, {
      sources: repositorySources(repository, states),
      ...options,
    })) {
      if ("error" in result) throw result.error;
    }
  }

  /** What a restore of that snapshot or time warns of. */
  async warnings(snapshot: string): Promise<readonly string[]> {
    const repository = await this.#open();
    const [source] = repositorySources(repository, await selectStreams(repository, { snapshot, streams: [] }));
    return (await source?.describe())?.warnings ?? [];
  }

  /** Reads all data, and returns the damage that it finds. */
  async verify(): Promise<readonly unknown[]> {
    return (await verifyAndReport(await this.#open(), { share: 1 })).damages;
  }

  #open(): Promise<Repository> {
    return Repository.open(new DiskStore(join(this.#directory, "repository")), { identities: [this.#identity] });
  }

  #connect(server: string): Promise<Session> {
    const flags = { server, user: this.#account, password: this.#account, context: false, timeout: "10s" } as const;
    return openSettingsSession(resolveConnectionSettings(flags, {}), { environment: {} });
  }
}
