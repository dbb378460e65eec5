import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import type { StreamRecord } from "../../repository/stream-record.ts";
import { rolledBackNotes } from "../stream-backup/captured-state.ts";
import {
  type RestoreStreamsOptions,
  restoreStreams,
  type StreamRestoreResult,
} from "../stream-restore/restore-streams.ts";
import type { StreamState } from "./choose-state.ts";
import { type ExportStreamsOptions, exportTemporarily } from "./export-streams.ts";

export type RestoreStatesOptions = Omit<RestoreStreamsOptions, "stored"> &
  Pick<ExportStreamsOptions, "onBytes" | "onLost">;

/** Restores streams of a repository. Each has its own result: a damaged one does not stop the others. */
export async function restoreStates(
  repository: Repository,
  session: Session,
  states: readonly StreamState[],
  options: RestoreStatesOptions,
): Promise<readonly StreamRestoreResult[]> {
  const results: StreamRestoreResult[] = [];
  const consumers = new Map<string, StreamRecord["consumers"]>();
  const onResult = (result: StreamRestoreResult): void => {
    const told = withRolledBack(result, consumers.get(result.stream) ?? []);
    results.push(told);
    options.onResult?.(told);
  };
  const { as, config } = options.wishes;
  await using exported = await exportTemporarily(repository, states, {
    ...options,
    onExported: (record) => consumers.set(as ?? config?.name ?? record.stream, record.consumers),
    onDamaged: (stream, error) => onResult({ stream, status: "failed", error }),
  });
  await restoreStreams(session, { ...options, stored: exported.stored, onResult });
  return results;
}

/** A restore compares consumers with the archive, where those with unacknowledged messages are already set back. */
function withRolledBack(result: StreamRestoreResult, backedUp: StreamRecord["consumers"]): StreamRestoreResult {
  if (result.status !== "restored") return result;
  const { outcome } = result.done;
  const notes = [...outcome.notes];
  const byName = Map.groupBy(
    backedUp.filter(({ exactState }) => exactState === undefined),
    ({ name }) => name,
  );
  const consumers = outcome.consumers.map((one) => {
    const [text] = one.outcome === "exact" ? rolledBackNotes(byName.get(one.name) ?? []) : [];
    if (text === undefined) return one;
    notes.push(text);
    return { name: one.name, outcome: "behind" as const, text };
  });
  return { ...result, done: { ...result.done, outcome: { ...outcome, notes, consumers } } };
}
