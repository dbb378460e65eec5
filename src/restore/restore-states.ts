import { rolledBackNotes } from "../archive/captured-state.ts";
import type { Session } from "../jetstream/session.ts";
import type { Repository } from "../repository/repository.ts";
import type { StreamRecord } from "../repository/stream-record.ts";
import type { StreamState } from "../source/choose-state.ts";
import type { ExportedStream } from "../source/export-stream.ts";
import { type ExportStreamsOptions, exportTemporarily } from "./export-streams.ts";
import { observeTarget } from "./plan/observe-target.ts";
import { restoreName } from "./plan/plan-config.ts";
import { type RestoreStreamsOptions, restoreStreams, type StreamRestoreResult } from "./restore-streams.ts";

export type RestoreStatesOptions = Omit<RestoreStreamsOptions, "stored"> &
  Pick<ExportStreamsOptions, "onBytes" | "onLost">;

type Doubts = Omit<ExportedStream, "record"> & Pick<StreamRecord, "consumers">;

/** Restores streams of a repository. Each has its own result: a damaged one does not stop the others. */
export async function restoreStates(
  repository: Repository,
  session: Session,
  states: readonly StreamState[],
  options: RestoreStatesOptions,
): Promise<readonly StreamRestoreResult[]> {
  const results: StreamRestoreResult[] = [];
  const { wishes } = options;
  // The names of a restore side by side depend on the streams that exist.
  const target = options.target ?? (wishes.ifExists === "side-by-side" ? await observeTarget(session) : undefined);
  const targetOf = (stream: string): string =>
    restoreName(wishes.config?.name ?? stream, target ?? { streams: [], missing: [] }, wishes);
  const written = new Map<string, Doubts>();
  const onResult = (result: StreamRestoreResult): void => {
    const { stream, plan } = result;
    const { warnings = [], inexact = [], consumers = [] } = written.get(stream) ?? {};
    const warned = plan ? { ...result, plan: { ...plan, warnings: [...warnings, ...plan.warnings] } } : result;
    const reported = withSetBack(warned, { inexact, consumers });
    results.push(reported);
    options.onResult?.(reported);
  };
  await using exported = await exportTemporarily(repository, states, {
    ...options,
    onExported: ({ record: { stream, consumers }, ...doubts }) =>
      written.set(targetOf(stream), { ...doubts, consumers }),
    onDamaged: (stream, error) => onResult({ stream, status: "failed", error }),
  });
  await restoreStreams(session, { ...options, target, stored: exported.stored, onResult });
  return results;
}

/** Adds consumers that were set back to the result. The restore cannot detect them: they are so in its archive. */
function withSetBack(
  result: StreamRestoreResult,
  { inexact, consumers: backedUp }: Omit<Doubts, "warnings">,
): StreamRestoreResult {
  if (result.status !== "restored") return result;
  const { outcome } = result.done;
  const notes = [...outcome.notes];
  const byName = Map.groupBy(
    backedUp.filter(({ exactState }) => exactState === undefined),
    ({ name }) => name,
  );
  const ofMoment = new Map(inexact.map((one) => [one.name, one]));
  const consumers = outcome.consumers.map((one) => {
    const [text] = one.outcome === "exact" ? rolledBackNotes(byName.get(one.name) ?? []) : [];
    if (text === undefined) return (one.outcome === "exact" && ofMoment.get(one.name)) || one;
    notes.push(text);
    return { name: one.name, outcome: "behind" as const, text };
  });
  return { ...result, done: { ...result.done, outcome: { ...outcome, notes, consumers } } };
}
