import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { restoreStreams } from "../../restore/restore-streams.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { DrilledBackup, type RestoredStream } from "./drilled-backup.ts";
import type { PlannedStream } from "./plan-drill.ts";

export interface RestoreBatchOptions {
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
  { restored, liftMaxAge, tool, signal, onRestored }: RestoreBatchOptions,
): Promise<void> {
  const options = { version: session.api.serverVersion, hash: repository.hash, liftMaxAge };
  const backups = new Map(batch.map((planned) => [planned.record.stream, new DrilledBackup(planned, options)]));
  const sources = [...backups.values()].map((one) => one.wrap(new RepositorySource(repository, one.planned.state)));
  let since = performance.now();
  // One at a time, so that each stream has a time of its own.
  await restoreStreams(session, {
    sources,
    restored,
    tool,
    signal,
    parallel: 1,
    ifExists: "fail",
    liftInactiveThreshold: true,
    onResult: (result) => {
      const one = backups.get(result.stream)?.restored(result, (performance.now() - since) / 1_000);
      since = performance.now();
      if (one) onRestored(one);
    },
  });
  signal.throwIfAborted();
}
