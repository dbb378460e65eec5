import type { PreparedRestore } from "./plan/prepare-restore.ts";
import type { StreamRestoreEvent } from "./plan/restore-plan.ts";

/** How far a whole run is. It counts only the streams that it is to restore. Bytes are those of the backups. */
export interface JobProgress {
  readonly streams: number;
  readonly totalStreams: number;
  readonly bytes: number;
  readonly totalBytes: number;
}

/** Adds up the events of all streams. */
export class JobMeter {
  readonly #left: Map<string, { readonly total: number; sent: number }>;
  readonly #onProgress: ((progress: JobProgress) => void) | undefined;
  readonly #progress;

  constructor(planned: readonly PreparedRestore[], onProgress: ((progress: JobProgress) => void) | undefined) {
    const restored = planned.filter(({ plan }) => plan.action !== "skip" && plan.action !== "refuse");
    this.#left = new Map(restored.map(({ plan, backup }) => [plan.stream, { total: backup.storedBytes, sent: 0 }]));
    this.#onProgress = onProgress;
    const totalBytes = restored.reduce((sum, { backup }) => sum + backup.storedBytes, 0);
    this.#progress = { streams: 0, totalStreams: restored.length, bytes: 0, totalBytes };
  }

  see(event: StreamRestoreEvent): void {
    // The time left grows while a replacement is verified.
    if (event.kind === "sending" || event.kind === "checking") {
      this.#advance(event.stream, event.kind === "sending" ? event.bytes : 0);
    }
  }

  finish(stream: string): void {
    if (this.#left.has(stream)) this.#progress.streams++;
    this.#advance(stream, Number.POSITIVE_INFINITY);
    this.#left.delete(stream);
  }

  #advance(stream: string, bytes: number): void {
    const one = this.#left.get(stream);
    if (!one) return;
    const sent = Math.max(one.sent, Math.min(bytes, one.total));
    this.#progress.bytes += sent - one.sent;
    one.sent = sent;
    this.#onProgress?.({ ...this.#progress });
  }
}
