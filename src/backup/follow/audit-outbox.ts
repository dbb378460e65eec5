import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { wasMissing, wasPresent } from "../../repository/snapshots/snapshot.ts";
import type { Clock } from "../../system/clock.ts";
import type { RepositoryBackup } from "../repository/backup-to-repository.ts";
import { TokenBucket } from "./token-bucket.ts";
import { laneBytes, type WaitingStream } from "./waiting-snapshots.ts";

export interface AuditOutboxOptions {
  readonly clock: Clock;
  readonly write: (events: readonly AuditEvent[]) => Promise<void>;
  /** Gets the first error of each outage. */
  readonly onFailure: (error: unknown) => void;
}

type StreamSize = Pick<WaitingStream, "bytes" | "isGone">;

/** Times are by the monotonic clock. */
interface QueuedEvent extends StreamSize {
  readonly event: AuditEvent;
  readonly queuedAt: number;
}

const maxQueuedEvents = 10_000;
/** Each write leads to a backup, so this limits both. */
const writeRate = { burst: 10, intervalMs: 5_000 };
const retryMs = { first: 1_000, max: 15_000 };
/** Events that the store does not accept are dropped after this time. */
const maxQueuedMs = 6 * 3_600_000;
/** After this time, a stream whose backups keep failing is left to the regular schedule. */
const maxWaitingMs = 10 * 60_000;

/** Writes events to the repository in batches, and then keeps their streams until a backup has checked them. */
export class AuditOutbox {
  readonly #options: AuditOutboxOptions;
  readonly #writes = new TokenBucket(writeRate);
  readonly #waiting = new Map<string, WaitingStream & { readonly recordedAt: number }>();
  #queue: QueuedEvent[] = [];
  #writing: Promise<void> | undefined;
  #retry: { readonly pauseMs: number; readonly at: number } | undefined;

  constructor(options: AuditOutboxOptions) {
    this.#options = options;
  }

  get waiting(): readonly WaitingStream[] {
    return [...this.#waiting.values()];
  }

  isQueued(key: string): boolean {
    return this.#queue.some(({ event }) => keyOf(event) === key);
  }

  /** A full queue keeps its oldest events, because an undo needs the time of the first purge. */
  add(events: readonly AuditEvent[], size: StreamSize): void {
    const queuedAt = this.#options.clock.monotonic();
    for (const event of events)
      if (this.#queue.length < maxQueuedEvents) this.#queue.push({ event, ...size, queuedAt });
  }

  tick(): void {
    const now = this.#options.clock.monotonic();
    for (const [key, { recordedAt }] of this.#waiting) if (now - recordedAt > maxWaitingMs) this.#waiting.delete(key);
    const isBackingOff = this.#retry !== undefined && now < this.#retry.at;
    if (this.#queue.length === 0 || this.#writing || isBackingOff || !this.#writes.hasToken(now)) return;
    this.#writes.take(now);
    this.#writing = this.#write().finally(() => {
      this.#writing = undefined;
    });
  }

  /** Tries once to write all events, regardless of backoff and rate limit. Never rejects. */
  async flush(): Promise<void> {
    await this.#writing;
    if (this.#queue.length > 0) await this.#write();
  }

  /** A backup that began before an event was recorded has not read it. */
  learn({ results, snapshot }: RepositoryBackup, began: number): void {
    if (this.#waiting.size === 0) return;
    const stored = results.filter(({ status }) => status === "stored");
    const existing = new Set(snapshot.streams.filter(wasPresent).map(keyOf));
    const gone = snapshot.streams.filter(wasMissing);
    // After an expected deletion, the snapshot has no entry.
    const dropped = this.waiting.filter(({ key, isGone }) => isGone && !existing.has(key)).map(({ key }) => key);
    for (const key of [...[...stored, ...gone].map(keyOf), ...dropped]) {
      const waiting = this.#waiting.get(key);
      if (waiting && waiting.recordedAt <= began) this.#waiting.delete(key);
    }
  }

  async #write(): Promise<void> {
    const { clock, write, onFailure } = this.#options;
    const batch = [...this.#queue];
    try {
      await write(batch.map(({ event }) => event));
    } catch (error) {
      if (!this.#retry) onFailure(error);
      const now = clock.monotonic();
      const pauseMs = this.#retry ? Math.min(2 * this.#retry.pauseMs, retryMs.max) : retryMs.first;
      this.#retry = { pauseMs, at: now + pauseMs };
      this.#queue = this.#queue.filter(({ queuedAt }) => now - queuedAt < maxQueuedMs);
      return;
    }
    this.#retry = undefined;
    this.#queue = this.#queue.slice(batch.length);
    for (const { event, bytes: streamBytes, isGone } of batch) {
      const key = keyOf(event);
      // The backup is incremental, so it must not wait with the first backups of large streams.
      const bytes = Math.min(streamBytes, laneBytes.medium);
      this.#waiting.set(key, { account: event.account, key, isGone, bytes, recordedAt: clock.monotonic() });
    }
  }
}
