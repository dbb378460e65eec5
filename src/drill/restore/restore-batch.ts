import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { restoreStreams } from "../../restore/restore-streams.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { type Context, throwIfCancelled } from "../../system/context.ts";
import { stopwatch } from "../../system/stopwatch.ts";
import { DrilledBackup, type RestoredStream } from "./drilled-backup.ts";
import type { PlannedStream } from "./planned-stream.ts";
import type { Rest } from "./read-rest.ts";

export interface BatchRequest {
  /** Shared by all batches of an account: see `restoreStreams`. */
  readonly restored: Map<string, number>;
  readonly liftMaxAge: boolean;
  readonly tool: string;
  readonly onRead: (stream: string, rest: Rest) => void;
  readonly onRestored: (stream: RestoredStream) => void;
}

/**
 * Restores streams into an empty account, by the route of a real restore. Nothing in them expires, so that they can be
 * compared later. A stream that is restored in part must be alone in its batch. Throws CANCELLED.
 */
export async function restoreBatch(
  context: Context,
  repository: Repository,
  session: Session,
  batch: readonly PlannedStream[],
  { restored, liftMaxAge, tool, onRead, onRestored }: BatchRequest,
): Promise<void> {
  const options = { version: session.api.serverVersion, liftMaxAge };
  const backups = new Map(batch.map((planned) => [planned.record.stream, new DrilledBackup(planned, options)]));
  const sources = [...backups.values()].map((one) => one.wrap(new RepositorySource(repository, one.planned.state)));
  const common = { sources, tool, signal: context.signal, accountChoice: "flag" } as const;
  const choices = { ifExists: "fail", parallel: 1, liftInactiveThreshold: true } as const;
  const [first] = backups.values();
  const firstSequence = first?.planned.firstSequence;
  if (first && firstSequence !== undefined) {
    const [whole] = await restoreStreams(session, { ...common, choices: { ...choices, dryRun: true } });
    if (whole) first.plannedWhole(whole);
    const rest = await first.readRest(context, repository);
    if (rest) onRead(first.planned.record.stream, rest);
  }
  let seconds = stopwatch(context);
  // One at a time, so that each stream has a time of its own.
  await restoreStreams(session, {
    ...common,
    shared: { restored },
    choices: { ...choices, cut: firstSequence === undefined ? undefined : { select: { firstSequence } } },
    onResult: (result) => {
      const one = backups.get(result.stream)?.restored(result, seconds());
      seconds = stopwatch(context);
      if (one) onRestored(one);
    },
  });
  throwIfCancelled(context);
}
