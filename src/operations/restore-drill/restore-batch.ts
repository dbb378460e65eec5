import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { readBackup, type StoredStream } from "../../backups/read-backup.ts";
import { asRelightError, isRelightError, type RelightError } from "../../errors.ts";
import { fileNameOf } from "../../files/file-name-of.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { exportStream } from "../repository-restore/export-stream.ts";
import { restoreStreams } from "../stream-restore/restore-streams.ts";
import { type Outline, Outliner } from "./outline.ts";
import type { PlannedStream } from "./plan-drill.ts";

/** What became of a stream. */
export interface RestoredStream {
  readonly planned: PlannedStream;
  /** What the repository has of it. */
  readonly outline: Outline;
  readonly seconds: number;
  /** Why it was not restored. */
  readonly error?: RelightError | undefined;
  /** Messages that the server may have dropped, as every consumer has acknowledged them. */
  readonly mayDrop: number;
}

export interface RestoreBatchOptions {
  /** For the copies of the streams. */
  readonly directory: string;
  /** Shared by all batches of an account: see `restoreStreams`. */
  readonly restored: Map<string, number>;
  readonly tool: string;
  readonly signal: AbortSignal;
  readonly onRestored: (stream: RestoredStream) => void;
}

/**
 * Restores streams into an empty account. Nothing in them expires, and all of them are kept in files, so that they can
 * be compared after a restart. Throws CANCELLED.
 */
export async function restoreBatch(
  repository: Repository,
  session: Session,
  batch: readonly PlannedStream[],
  { directory, restored, tool, signal, onRestored }: RestoreBatchOptions,
): Promise<void> {
  const exported = new Map<string, Omit<RestoredStream, "error">>();
  const stored: StoredStream[] = [];
  const bytes = batch.reduce((sum, { record }) => sum + record.state.bytes, 0);
  await mkdir(directory);
  try {
    for (const planned of batch) {
      signal.throwIfAborted();
      const { stream } = planned.record;
      const path = join(directory, fileNameOf(stream));
      const outliner = new Outliner(repository.hash);
      const start = performance.now();
      const about = (): Omit<RestoredStream, "error"> => {
        return { planned, outline: outliner.finish(), seconds: (performance.now() - start) / 1_000, mayDrop: 0 };
      };
      try {
        await exportStream(repository, planned.state, path, { onMessages: (messages) => outliner.messages(messages) });
        stored.push(...(await readBackup(path)).map(forDrill));
        exported.set(stream, about());
      } catch (error) {
        if (!isRelightError(error)) throw error;
        onRestored({ ...about(), error });
      }
    }
    const begun = performance.now();
    /** All archives are verified before the first one is sent. Each stream took its share of that time. */
    let verifying: number | undefined;
    await restoreStreams(session, {
      ...{ stored, restored, tool, signal },
      wishes: { ifExists: "fail", replicas: 1, storage: "file", liftMaxAge: true, liftInactiveThreshold: true },
      onResult: (result) => {
        const about = exported.get(result.stream);
        if (about === undefined) return;
        if (result.status !== "restored") {
          const error = "error" in result ? result.error : undefined;
          onRestored({ ...about, error: asRelightError(error ?? "it was passed over") });
          return;
        }
        const { messages, atLeast } = result.plan.expected;
        const sending = result.done.seconds;
        verifying ??= Math.max(0, (performance.now() - begun) / 1_000 - sending);
        const share = about.planned.record.state.bytes / Math.max(1, bytes);
        onRestored({ ...about, seconds: about.seconds + verifying * share + sending, mayDrop: messages - atLeast });
      },
    });
  } finally {
    await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

/**
 * Removes the lifetimes of single messages, and the placement. `restoreStreams` lifts the lifetimes of the stream and
 * its consumers.
 */
function forDrill(stored: StoredStream): StoredStream {
  const {
    allow_msg_ttl: _ttl,
    subject_delete_marker_ttl: _marker,
    placement: _placement,
    ...config
  } = stored.config ?? {
    name: stored.stream,
  };
  return { ...stored, config };
}
