import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { readBackup, type StoredStream } from "../../archive/read-backup.ts";
import { asRelightError, isRelightError, type RelightError } from "../../errors.ts";
import type { Outline } from "../../formats/compare-outlines.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { restoreStreams, type StreamRestoreResult } from "../../restore/restore-streams.ts";
import { exportStream } from "../../source/export-stream.ts";
import { fileNameOf } from "../../system/files/file-name-of.ts";
import { drillRoute, type MessageRoute, outlinerFor } from "./drill-route.ts";
import { MessageAges } from "./message-ages.ts";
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
  readonly route: MessageRoute;
  /** What a real restore would refuse or lose, although the drill's copy has it. */
  readonly differences: readonly string[];
  /** What the restore says it changes. */
  readonly notes: readonly string[];
}

export interface RestoreBatchOptions {
  /** For the copies of the streams. */
  readonly directory: string;
  /** Shared by all batches of an account: see `restoreStreams`. */
  readonly restored: Map<string, number>;
  readonly liftMaxAge: boolean;
  readonly tool: string;
  readonly signal: AbortSignal;
  readonly onRestored: (stream: RestoredStream) => void;
}

/**
 * Restores streams into an empty account, by the route of a real restore. Nothing in them expires, so that they can be
 * compared later. Throws CANCELLED.
 */
export async function restoreBatch(
  repository: Repository,
  session: Session,
  batch: readonly PlannedStream[],
  { directory, restored, liftMaxAge, tool, signal, onRestored }: RestoreBatchOptions,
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
      const route = drillRoute(planned.record, session.api.serverVersion);
      const outliner = outlinerFor(route, repository.hash);
      // Messages that are published again get a new time.
      const ages = liftMaxAge || route === "by-message" ? undefined : new MessageAges(planned.record.config);
      const start = performance.now();
      const about = (warnings: readonly string[] = []): Omit<RestoredStream, "error"> => {
        const { differences = [], notes = [] } = ages?.findings() ?? {};
        return {
          ...{ planned, route, differences, notes: [...warnings, ...notes], outline: outliner.finish() },
          ...{ seconds: (performance.now() - start) / 1_000, mayDrop: 0 },
        };
      };
      try {
        const { warnings } = await exportStream(repository, planned.state, path, {
          onMessages: (messages) => {
            ages?.messages(messages);
            outliner.messages(messages);
          },
        });
        stored.push(...(await readBackup(path)).map(forDrill));
        exported.set(stream, about(warnings));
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
      wishes: { ifExists: "fail", liftInactiveThreshold: true },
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
        const notes = [...about.notes, ...notesOf(result, about.route)];
        onRestored({
          ...about,
          notes,
          seconds: about.seconds + verifying * share + sending,
          mayDrop: messages - atLeast,
        });
      },
    });
  } finally {
    await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

function notesOf({ plan, done }: StreamRestoreResult & { readonly status: "restored" }, route: MessageRoute): string[] {
  const told = route ? [...plan.warnings, ...done.outcome.notes] : [];
  return [...plan.changes.map((change) => `in the drill, ${change}`), ...told];
}

/** Removes the lifetimes of messages, and what needs a cluster. `restoreStreams` lifts the lifetimes of consumers. */
function forDrill(stored: StoredStream): StoredStream {
  const {
    allow_msg_ttl: _ttl,
    subject_delete_marker_ttl: _marker,
    placement: _placement,
    ...config
  } = stored.config ?? {
    name: stored.stream,
  };
  return { ...stored, config: { ...config, max_age: 0, num_replicas: 1 } };
}
