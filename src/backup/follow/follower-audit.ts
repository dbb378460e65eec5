import { ignoring } from "../../errors.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import type { BackupSelection } from "../repository/account-streams.ts";
import type { RepositoryBackup } from "../repository/backup-to-repository.ts";
import type { NamedSession } from "../repository/named-accounts.ts";
import { AuditListener, type AuditListenerOptions } from "./audit-listener.ts";

export interface FollowerAuditOptions
  extends Pick<AuditListenerOptions, "clock" | "isCovered" | "isForced" | "onWarning" | "onResumed"> {
  readonly selection: () => BackupSelection;
}

/** Gives the listener of `relight backup --follow` what the agent's listener gets from its view of the repository. */
export class FollowerAudit {
  readonly listener: AuditListener;
  readonly #repository: Repository;
  readonly #options: FollowerAuditOptions;
  #sessions: readonly NamedSession[] = [];
  /** By "ACCOUNT/STREAM". Undefined until the repository has been read. */
  #entries: Map<string, StreamEntry> | undefined;
  /** From the monotonic clock to the store's. */
  #offsetMs = 0;

  constructor(repository: Repository, options: FollowerAuditOptions) {
    const { clock, selection, isCovered, isForced, onWarning, onResumed } = options;
    this.#repository = repository;
    this.#options = options;
    this.listener = new AuditListener(repository, {
      clock,
      isForced,
      onWarning,
      onResumed,
      now: () => new Date(this.#offsetMs + clock.monotonic()),
      sessions: () => this.#sessions,
      isCovered,
      expectsPurges: (stream) => streamMatcher(selection().expectPurges ?? [])(stream),
      hasBackup: (stream) => {
        const entry = this.#entries?.get(keyOf(stream));
        return entry !== undefined && wasPresent(entry);
      },
    });
  }

  /** Call it before a snapshot. Throws the store's errors. */
  async prepare(sessions: readonly NamedSession[]): Promise<void> {
    const { clock, selection } = this.#options;
    if (!this.#entries) {
      this.#offsetMs = (await this.#repository.store.now()).getTime() - clock.monotonic();
      // The snapshot reports a repository that cannot be read.
      this.#entries ??= await latestEntries(this.#repository, undefined, selection().shard).catch(ignoring());
    }
    await this.#subscribe(sessions);
  }

  /** Call it after a snapshot, which may have opened further sessions. */
  learn(backup: RepositoryBackup, sessions: readonly NamedSession[], began: number): void {
    this.#entries ??= new Map();
    for (const entry of backup.expectedDeletions) this.#entries.delete(keyOf(entry));
    for (const entry of backup.snapshot.streams) {
      const known = this.#entries.get(keyOf(entry));
      // Snapshots overlap, so this one may have an older entry.
      if (!known || known.takenAt <= entry.takenAt) this.#entries.set(keyOf(entry), entry);
    }
    this.listener.learn(backup, began);
    // A long snapshot may have outlived its connections.
    const current = new Map([...sessions, ...this.#openSessions].map((named) => [named.account, named]));
    void this.#subscribe([...current.values()]);
  }

  get #openSessions(): readonly NamedSession[] {
    return this.#sessions.filter(({ session }) => !session.api.connection.isClosed());
  }

  async #subscribe(sessions: readonly NamedSession[]): Promise<void> {
    this.#sessions = sessions;
    await this.listener.subscribe();
  }
}
