import assert from "node:assert/strict";
import { AuditListener, type AuditListenerOptions } from "../../src/backup/follow/audit-listener.ts";
import type { RelightError } from "../../src/errors.ts";
import { accountName } from "../../src/jetstream/accounts/account-name.ts";
import type { Session } from "../../src/jetstream/session.ts";
import { readAuditEvents } from "../../src/repository/reports/audit-events.ts";
import { Repository } from "../../src/repository/repository.ts";
import type { AuditEvent } from "../../src/repository/snapshots/audit-event.ts";
import { systemClock } from "../../src/system/clock.ts";
import { eventually } from "./eventually.ts";
import { MemoryStore } from "./memory-store.ts";

/** A running audit listener with a repository in memory. By default, every stream is covered and has a backup. */
export class AuditScene implements AsyncDisposable {
  readonly warnings: RelightError[] = [];
  readonly resumed: string[] = [];
  readonly #listener: AuditListener;
  readonly #repository: Repository;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;

  private constructor(repository: Repository, options: Pick<AuditListenerOptions, "sessions">) {
    this.#repository = repository;
    this.#listener = new AuditListener(repository, {
      isForced: false,
      onResumed: (text) => this.resumed.push(text),
      clock: systemClock,
      now: () => new Date(),
      isCovered: () => true,
      expectsPurges: () => false,
      hasBackup: () => true,
      onWarning: (warning) => this.warnings.push(warning),
      ...options,
    });
    this.#running = this.#listener.run(this.#stop.signal);
  }

  static async start(session: Session, options: Partial<AuditListenerOptions> = {}): Promise<AuditScene> {
    const sessions = [{ session, account: await accountName(session.api) }];
    const repository = await Repository.init(new MemoryStore(), undefined);
    const scene = new AuditScene(repository, { sessions: () => sessions, ...options });
    await scene.#listener.subscribe();
    await session.api.connection.flush();
    return scene;
  }

  /** Waits until an event of this stream is recorded, and returns all events. */
  recorded(stream: string): Promise<readonly AuditEvent[]> {
    return eventually(async () => {
      const events = await readAuditEvents(this.#repository);
      assert.ok(
        events.some((event) => event.stream === stream),
        `no event of ${stream}`,
      );
      return events;
    });
  }

  /** Stops the listener, which records its pending events, and returns all events. */
  async stop(): Promise<readonly AuditEvent[]> {
    this.#stop.abort();
    await this.#running;
    return await readAuditEvents(this.#repository);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }
}
