import { join } from "node:path";
import { backupToRepository } from "../../../src/backup/repository/backup-to-repository.ts";
import { openSettingsSession } from "../../../src/jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../../../src/jetstream/connection/resolve-connection-settings.ts";
import type { Session } from "../../../src/jetstream/session.ts";
import { newestEntries } from "../../../src/repository/log/latest-followed.ts";
import { newKeyPair } from "../../../src/repository/packs/keys.ts";
import { Repository } from "../../../src/repository/repository.ts";
import type { StreamEntry } from "../../../src/repository/snapshots/snapshot.ts";
import { DiskStore } from "../../../src/repository/store/disk/disk-store.ts";
import type { Store } from "../../../src/repository/store/store.ts";
import { verifyAndReport } from "../../../src/repository/verify/verify-repository.ts";
import type { RestoreOptions } from "../../../src/restore/plan/restore-plan.ts";
import { exitCodeOfRun } from "../../../src/results/exit-code-of.ts";
import { repositorySources } from "../../../src/source/repository-source.ts";
import { type StreamSelection, selectStreams } from "../../../src/source/select-streams.ts";
import { restoreStreams } from "../flat-restores.ts";
import { HistoryFollower } from "./history-follower.ts";
import type { Conditions } from "./plan-conditions.ts";

const tool = "relight test";

export interface RepositoryPlace {
  readonly directory: string;
  readonly account: string;
  /** The stream of the history. */
  readonly stream: string;
  /** Default: in the directory. */
  readonly store?: Store | undefined;
}

/** Relight with one repository: what its commands do, without a process for each. The only door to the product. */
export class HistoryRepository {
  readonly #directory: string;
  readonly #account: string;
  readonly #stream: string;
  readonly #store: Store;
  readonly #identity: string;

  private constructor({ directory, account, stream, store }: RepositoryPlace, identity: string) {
    this.#directory = directory;
    this.#account = account;
    this.#stream = stream;
    this.#store = store ?? new DiskStore(join(directory, "repository"));
    this.#identity = identity;
  }

  static async init(place: RepositoryPlace): Promise<HistoryRepository> {
    // Keys, because deriving them from a password takes long at every opening.
    const { identity, recipient } = await newKeyPair();
    const made = new HistoryRepository(place, identity as string);
    await Repository.init(made.#store, { recipients: [recipient] });
    return made;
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

  async follow(url: string, conditions: Conditions): Promise<HistoryFollower> {
    let repository = await this.#open();
    if (conditions.isWriteOnly) {
      const { identity, recipient } = await newKeyPair();
      await repository.keyRing.add({ recipients: [recipient] }, { messages: false });
      repository = await Repository.open(this.#store, { identities: [identity as string] });
    }
    return new HistoryFollower(repository, () => this.#connect(url), conditions);
  }

  /** The last state of each stream. `status` counts the loss from its time. */
  async latest(): Promise<ReadonlyMap<string, StreamEntry>> {
    return new Map([...(await newestEntries(await this.#open())).values()].map((entry) => [entry.stream, entry]));
  }

  /** Whether the log has covered all acknowledgements of the stream's last state. */
  async hasCoveredAcks(): Promise<boolean> {
    const repository = await this.#open();
    const entry = [...(await newestEntries(repository)).values()].find(({ stream }) => stream === this.#stream);
    return !entry || (await repository.readRecord(entry.record)).followed?.covered === undefined;
  }

  /** `snapshot`: an id, "latest" or a time. */
  async restore(url: string, snapshot: string, chosen: RestoreOptions): Promise<void> {
    await using session = await this.#connect(url);
    const repository = await this.#open();
    const states = await selectStreams(repository, this.#selection(snapshot));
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
    const [source] = repositorySources(repository, await selectStreams(repository, this.#selection(snapshot)));
    return (await source?.describe())?.warnings ?? [];
  }

  /** Reads all data, and returns the damage that it finds. */
  async verify(): Promise<readonly unknown[]> {
    return (await verifyAndReport(await this.#open(), { share: 1 })).damages;
  }

  #open(): Promise<Repository> {
    return Repository.open(this.#store, { identities: [this.#identity] });
  }

  #connect(server: string): Promise<Session> {
    const flags = { server, user: this.#account, password: this.#account, context: false, timeout: "10s" } as const;
    return openSettingsSession(resolveConnectionSettings(flags, {}), { environment: {} });
  }

  /** A history compares a followed state with the server, so the acknowledgements of the last seconds count too. */
  #selection(snapshot: string): StreamSelection {
    return { snapshot, streams: [this.#stream], withAllAcks: true };
  }
}
