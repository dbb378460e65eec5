// What the agent and `relight copy` both do to update a configured copy.
import { copySite } from "../maintenance/copy/copy-sites.ts";
import type { CopyOptions, CopyResult } from "../maintenance/copy/copy-snapshots.ts";
import { type CopyReport, copyReport, reportOf } from "../maintenance/overview/facts.ts";
import { resolveAccountNames } from "../maintenance/retention/resolve-names.ts";
import { listReports, readIntactReport } from "../repository/reports/reports.ts";
import type { Repository } from "../repository/repository.ts";
import { retryIfForgotten } from "../repository/snapshots/find-snapshot.ts";
import type { CopySettings } from "./configuration/settings.ts";

export type UpdatedCopy = CopyResult & { readonly target: Repository };

/** Copies the backups that the copy's policy keeps, and deletes none. Throws what `copySite` throws. */
export async function updateCopy(
  source: Repository,
  whole: Repository,
  {
    policy: configured,
    ...options
  }: Omit<CopyOptions, "policy"> & { readonly name: string | undefined } & Pick<CopySettings, "policy">,
): Promise<UpdatedCopy> {
  const policy = configured && (await resolveAccountNames(source, configured));
  // The repository's own retention goes on meanwhile.
  return await retryIfForgotten(() => copySite(source, whole, { ...options, policy }));
}

/** The report of a run that has ended at `now`. It keeps what `last` says about the copy's upkeep. */
export async function reportAfterUpdate(
  source: Repository,
  { target, results }: UpdatedCopy,
  { agentDoneAt: _agentDoneAt, ...last }: CopyReport,
  now: Date,
): Promise<CopyReport> {
  const damaged = results.flatMap(({ id, status }) => (status === "failed" ? [id] : []));
  const there = new Set((await target.snapshots()).map(({ id }) => id));
  const newest = (await source.snapshots()).findLast(({ id }) => there.has(id));
  return {
    ...last,
    copied: results.length - damaged.length,
    damaged,
    doneAt: now.toISOString(),
    failure: null,
    newestAt: newest?.time.toISOString() ?? last.newestAt,
  };
}

/** Tells the status about an update by `relight copy`. Throws the errors of both stores. */
export async function reportManualUpdate(
  source: Repository,
  copy: { readonly name: string; readonly place: string; readonly durationMs: number },
  update: UpdatedCopy,
): Promise<void> {
  const kind = `copy-${copy.name}` as const;
  const newest = (await listReports(source, kind)).at(-1);
  const stored = newest && (await readIntactReport<CopyReport>(source, newest));
  const last = stored?.place === copy.place ? stored : copyReport({}, copy);
  const report = await reportAfterUpdate(source, update, last, await source.store.now());
  const { agentDoneAt = last.doneAt } = last;
  await reportOf(source, kind, { ...report, agentDoneAt, durationMs: copy.durationMs });
}
