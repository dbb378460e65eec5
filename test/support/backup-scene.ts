import { mock } from "node:test";
import {
  backupToRepository,
  type RepositoryBackup,
  type RepositoryBackupOptions,
} from "../../src/backup/repository/backup-to-repository.ts";
import type { StreamConfig } from "../../src/jetstream/api-types.ts";
import { recordAuditEvents } from "../../src/repository/reports/audit-events.ts";
import { Repository } from "../../src/repository/repository.ts";
import { type RestoredStream, recordRestore, restoredState } from "../../src/repository/restores/restore-records.ts";
import type { AuditEvent } from "../../src/repository/snapshots/audit-event.ts";
import { keyOf } from "../../src/repository/snapshots/latest-entries.ts";
import { readReleases } from "../../src/repository/snapshots/releases.ts";
import type { StreamEntry } from "../../src/repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../src/repository/snapshots/stream-record.ts";
import { MemoryStore } from "./memory-store.ts";
import { ReadableServer } from "./readable-server.ts";

/** Real backups of a fake server into a repository in memory. `Date` is frozen until disposal, and each step advances it. */
export class BackupScene implements Disposable {
  readonly server = new ReadableServer();
  readonly sessions = [this.server.session];
  readonly repository: Repository;
  readonly store: MemoryStore;
  lastBackup!: RepositoryBackup;

  private constructor(store: MemoryStore, repository: Repository) {
    this.store = store;
    this.repository = repository;
  }

  /** Creates the streams in this order, and backs them up. */
  static async start(streams: Record<string, Partial<StreamConfig>> = { S: {} }, cluster = ""): Promise<BackupScene> {
    mock.timers.reset();
    mock.timers.enable({ apis: ["Date"], now: Date.now() });
    const store = new MemoryStore();
    const scene = new BackupScene(store, await Repository.init(store, undefined));
    scene.server.info.cluster = cluster;
    for (const [name, config] of Object.entries(streams)) {
      scene.wait();
      scene.server.create(name, config);
    }
    await scene.backUp();
    return scene;
  }

  wait(ms = 20_000): void {
    mock.timers.tick(ms);
  }

  /** Returns the findings, such as "APP/S vanished". */
  async backUp(options: Partial<RepositoryBackupOptions> = {}): Promise<readonly string[]> {
    this.wait();
    const uncached = this.repository.through(this.store);
    this.lastBackup = await backupToRepository(uncached, this.sessions, { tool: "test", allowEmpty: true, ...options });
    this.wait();
    return this.lastBackup.snapshot.unexpected.map((finding) => `${keyOf(finding)} ${finding.code}`).sort();
  }

  /** The stream's entry in the last snapshot. */
  entry(name = "S"): StreamEntry {
    return this.lastBackup.snapshot.streams.find((entry) => keyOf(entry) === `APP/${name}`)!;
  }

  record(name = "S"): Promise<StreamRecord> {
    return this.repository.readRecord(this.entry(name).record);
  }

  /** The times of the backups that the last record of S pins. */
  async pins(): Promise<readonly string[]> {
    return (await this.record()).before.map(({ takenAt }) => takenAt);
  }

  async releasedStreams(): Promise<readonly string[]> {
    return (await readReleases(this.repository)).map(keyOf).sort();
  }

  /** Corrupts a pack without changing its size. */
  async corruptPack(pack: string): Promise<void> {
    const { store } = this;
    const { length } = await store.get(`packs/${pack}`);
    await store.delete(`packs/${pack}`);
    await store.put(`packs/${pack}`, new Uint8Array(length));
  }

  async recordEvent(kind: AuditEvent["kind"], fields: Partial<AuditEvent> = {}): Promise<void> {
    const { at = new Date().toISOString() } = fields;
    await recordAuditEvents(this.repository, [
      { kind, account: "APP", stream: "S", at, receivedAt: at, client: {}, ...fields },
    ]);
    this.wait();
  }

  /** Records that a restore has produced the stream's current state. */
  async recordRestore({ stream = "S", ...fields }: Partial<RestoredStream> = {}): Promise<void> {
    const after = restoredState(this.server.streamInfo(stream));
    await recordRestore(this.repository, {
      account: "APP",
      stream,
      action: "replace",
      backups: [],
      returned: after.messages,
      after,
      ...fields,
    });
    this.wait();
  }

  /** Runs `action` in the next backup, after that has read the repository and before it lists the streams. */
  duringBackup(action: () => unknown): void {
    this.server.onRequest = async (subject) => {
      const hasBegun = (await this.repository.store.list("")).some(({ name }) => name.includes("pending"));
      if (subject !== "STREAM.LIST" || !hasBegun) return;
      this.server.onRequest = () => undefined;
      await action();
    };
  }

  [Symbol.dispose](): void {
    mock.timers.reset();
  }
}
