import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { restoreWithoutWaiting } from "../../restore/restore-streams.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { type Context, throwIfCancelled } from "../../system/context.ts";
import { stopwatch } from "../../system/stopwatch.ts";
import { DrilledBackup, type RestoredStream } from "./drilled-backup.ts";
import type { PlannedStream } from "./planned-stream.ts";
import type { Rest } from "./read-rest.ts";

export interface BatchRequest {
  /** The streams restored so far. All batches of an account share it, so that mirrors find their origins. */
  readonly restored: Map<string, number>;
  readonly liftMaxAge: boolean;
  readonly tool: string;
  /** Called for a partly restored stream, once its other messages were read from the repository. */
  readonly onRead: (stream: string, rest: Rest) => void;
  readonly onRestored: (stream: RestoredStream) => void;
}

/**
 * Restores one batch of a drill into an empty account, with the same code as a real restore. Nothing in the streams
 * expires, so that they can be compared with their backups afterwards.
 *
 * A drill may restore a large stream only from `firstSequence` on. Such a stream must be alone in its batch, because
 * the cut applies to every stream of a restore. Throws CANCELLED.
 */
export async function restoreBatch(
  context: Context,
  repository: Repository,
  session: Session,
  batch: readonly PlannedStream[],
  { restored, liftMaxAge, tool, onRead, onRestored }: BatchRequest,
): Promise<void> {
  const drillOptions = { version: session.api.hostVersion, liftMaxAge };
  const backups = batch.map((planned) => new DrilledBackup(planned, drillOptions));
  const backupsByStream = new Map(backups.map((backup) => [backup.planned.record.stream, backup]));
  // The wrapper records what the restore reads, for the later comparison.
  const sources = backups.map((backup) => backup.wrap(new RepositorySource(repository, backup.planned.state)));
  const request = { sources, tool, signal: context.signal, accountChoice: "flag" } as const;
  // Streams are restored one at a time, so that each can be timed.
  const choices = { ifExists: "fail", parallel: 1, liftInactiveThreshold: true } as const;

  const [firstBackup] = backups;
  const firstSequence = firstBackup?.planned.firstSequence;
  const isPartial = firstBackup !== undefined && firstSequence !== undefined;
  if (isPartial) {
    // Check what the cut skips: a full restore must be plannable, and the skipped messages must be readable.
    const [fullDryRun] = await restoreWithoutWaiting(session, { ...request, choices: { ...choices, dryRun: true } });
    if (fullDryRun) firstBackup.plannedWhole(fullDryRun);
    const skippedPart = await firstBackup.readRest(context, repository);
    if (skippedPart) onRead(firstBackup.planned.record.stream, skippedPart);
  }

  const cut = isPartial ? { select: { firstSequence } } : undefined;
  let elapsedSeconds = stopwatch(context);
  await restoreWithoutWaiting(session, {
    ...request,
    shared: { restored },
    choices: { ...choices, cut },
    onResult: (result) => {
      const restoredStream = backupsByStream.get(result.stream)?.restored(result, elapsedSeconds());
      elapsedSeconds = stopwatch(context);
      if (restoredStream) onRestored(restoredStream);
    },
  });
  throwIfCancelled(context);
}
