import type { SiteAccess } from "../../src/jetstream/accounts/site-access.ts";
import type { Session } from "../../src/jetstream/session.ts";
import { awaitWorkers, whenWorkersSeen } from "../../src/restore/job/await-workers.ts";
import type { SharedByCalls } from "../../src/restore/job/run-options.ts";
import type { Choices } from "../../src/restore/plan/choices.ts";
import * as engine from "../../src/restore/restore-streams.ts";
import type { RestoredSite } from "../../src/restore/site/restored-site.ts";
import type * as site from "../../src/restore/site/site-run.ts";

// A test names the few options that it needs in one flat value. Each part of the engine reads only its own from it.

export type { StreamRestoreResult } from "../../src/restore/restore-streams.ts";
export type { SiteStreamResult } from "../../src/restore/site/site-run.ts";
export type RestoreStreamsOptions = Omit<engine.RestoreStreamsOptions, "choices" | "shared"> & Choices & SharedByCalls;
export type RestoreSiteOptions = Omit<site.RestoreSiteOptions, "choices"> & site.SiteChoices;

/** Restores, and waits for the workers. */
export async function restoreStreams(
  session: Session,
  options: RestoreStreamsOptions,
): Promise<engine.StreamRestoreResult[]> {
  const onResult = (result: engine.StreamRestoreResult): void =>
    whenWorkersSeen(result, (completed) => options.onResult?.(completed));
  const results = await engine.restoreWithoutWaiting(session, {
    ...options,
    choices: options,
    shared: options,
    onResult,
  });
  return await awaitWorkers(options, results);
}

export async function restoreSite(access: SiteAccess, options: RestoreSiteOptions): Promise<RestoredSite> {
  const site = await import("../../src/restore/site/restore-site.ts");
  return await site.restoreSite(access, { ...options, choices: options });
}
