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
import { momentWarnings } from "./moment-warnings.ts";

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
  const { as, config } = options.wishes;
  const targetOf = (stream: string): string => as ?? config?.name ?? stream;
  const consumers = new Map<string, StreamRecord["consumers"]>();
  const warnings = new Map<string, readonly string[]>();
  const onResult = (result: StreamRestoreResult): void => {
    const { stream, plan } = result;
    const warned = plan
      ? { ...result, plan: { ...plan, warnings: [...(warnings.get(stream) ?? []), ...plan.warnings] } }
      : result;
    const reported = withRolledBack(warned, consumers.get(stream) ?? []);
    results.push(reported);
    options.onResult?.(reported);
  };
  await using exported = await exportTemporarily(repository, states, {
    ...options,
    onExported: (record) => consumers.set(targetOf(record.stream), record.consumers),
    onDamaged: (stream, error) => onResult({ stream, status: "failed", error }),
  });
  for (const state of states) {
    const target = targetOf(state.entry.stream);
    if (consumers.has(target)) warnings.set(target, await momentWarnings(repository, state));
  }
  await restoreStreams(session, { ...options, stored: exported.stored, onResult });
  return results;
}

/** Adds rolled-back consumers to the result. The restore cannot detect them: its archive is already rolled back. */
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
