import { dayMs } from "../duration.ts";
import { asRelightError } from "../errors.ts";
import { type AgentReports, reportOf } from "../maintenance/overview/facts.ts";
import { type ForgetPolicy, forgetSnapshots } from "../repository/forget.ts";
import { defaultGraceMs, pruneRepository } from "../repository/prune.ts";
import { listReports } from "../repository/reports.ts";
import type { Repository } from "../repository/repository.ts";
import { verifyAndReport } from "../repository/verify-repository.ts";
import { countText, shortNameList } from "../text.ts";
import type { JobContext } from "./job-context.ts";

/** Older reports are deleted, except the newest one of each kind. */
const reportsMs = 400 * dayMs;
/** Some kinds may be written every few minutes, and only the newest report of them is ever read. */
const supersededMs = dayMs;

export type UpkeepContext = Pick<JobContext, "repository" | "settings" | "tool"> & { readonly signal: AbortSignal };

/** Verifies the repository and writes down the result. Returns it as a sentence. */
export async function verify({ repository, settings, signal }: UpkeepContext): Promise<string> {
  const share = repository.readsMessages ? settings.verify.share : 0;
  const { snapshots, packs, read, damages } = await verifyAndReport(repository, { share, signal });
  const found = damages.length === 0 ? "nothing is wrong" : `${countText(damages.length, "object")} damaged`;
  return `verified ${countText(snapshots, "snapshot")} and ${countText(packs, "pack")}, read ${read} of them: ${found}`;
}

/** Does the same as `thinOut`, and writes that down. Returns it as a sentence. */
export async function retain({ repository, settings, signal }: UpkeepContext): Promise<string> {
  const retention = await thinOut(repository, settings.retention.policy, signal);
  await deleteOldReports(repository);
  await reportOf(repository, "retention", retention);
  const { forgotten, kept, freedBytes } = retention;
  return `deleted ${countText(forgotten, "snapshot")} and kept ${kept}; freed ${(freedBytes / 2 ** 20).toFixed(1)} MiB`;
}

/** Deletes what the policy does not keep, and frees its space. */
export async function thinOut(
  repository: Repository,
  policy: ForgetPolicy,
  signal: AbortSignal,
): Promise<AgentReports["retention"]> {
  const decisions = await forgetSnapshots(repository, policy);
  signal.throwIfAborted();
  const { deleted } = await pruneRepository(repository, { graceMs: defaultGraceMs });
  signal.throwIfAborted();
  const forgotten = decisions.filter(({ reasons }) => reasons.length === 0).length;
  return { forgotten, kept: decisions.length - forgotten, freedBytes: deleted.bytes };
}

async function deleteOldReports(repository: Repository): Promise<void> {
  const reports = await listReports(repository);
  const now = (await repository.store.now()).getTime();
  const newest = new Map(reports.map((report) => [report.kind, report]));
  for (const report of reports) {
    const keptMs = report.kind === "new-streams" || report.kind.startsWith("copy-") ? supersededMs : reportsMs;
    if (now - report.time.getTime() < keptMs || newest.get(report.kind) === report) continue;
    await repository.store.delete(report.name);
  }
}

/** Restores streams into a server of its own, and writes down what came back. Returns it as a sentence. */
export function drill(context: UpkeepContext, streams: readonly string[]): Promise<string> {
  return inPartsIfNeeded(streams, (some) => drillTogether(context, some));
}

/** A stream that is damaged or too large for the disk must not block the drills of others. Its error is thrown last. */
export async function inPartsIfNeeded(
  streams: readonly string[],
  work: (some: readonly string[]) => Promise<string>,
): Promise<string> {
  try {
    return await work(streams);
  } catch (error) {
    const { code } = asRelightError(error);
    if (streams.length < 2 || !["FILE_SYSTEM", "REPOSITORY_DAMAGED", "OBJECT_MISSING"].includes(code)) throw error;
    const half = Math.ceil(streams.length / 2);
    const [first] = await Promise.allSettled([inPartsIfNeeded(streams.slice(0, half), work)]);
    const second = await inPartsIfNeeded(streams.slice(half), work);
    if (first.status === "rejected") throw first.reason;
    return `${first.value}; ${second}`;
  }
}

async function drillTogether(
  { repository, settings, tool, signal }: UpkeepContext,
  streams: readonly string[],
): Promise<string> {
  const { drillRestore } = await import("../drill/restore/drill-restore.ts");
  const drilled = await drillRestore(repository, {
    ...{ snapshot: "latest", streams, tool, signal },
    liftMaxAge: settings.drillLiftsMaxAge,
    onEvent: () => {},
  });
  const failed = drilled.streams.filter(({ differences }) => differences.length > 0).map(({ stream }) => stream);
  const came = failed.length === 0 ? "everything came back" : `these differ: ${shortNameList(failed)}`;
  return `restored ${countText(streams.length, "stream")} in a drill in ${Math.ceil(drilled.seconds.restore)} s: ${came}`;
}
