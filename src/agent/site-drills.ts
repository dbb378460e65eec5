import { isRelightError } from "../errors.ts";
import { type RepositoryFacts, reportOf } from "../maintenance/overview/facts.ts";
import { streamsWithoutBackup } from "../maintenance/overview/new-streams.ts";
import { siteFaults } from "../maintenance/overview/site-alarms.ts";
import { countText } from "../text/text.ts";
import { newestTime } from "../time/newest-time.ts";
import type { AgentSettings } from "./configuration/settings.ts";
import { drillPassedText } from "./drills.ts";
import type { JobContext } from "./job-context.ts";
import { elapsedMs } from "./log-details.ts";
import type { UpkeepContext } from "./maintenance-jobs.ts";
import { isDue } from "./schedule.ts";

/** A drill that gets the agent killed must not begin again at its next start. */
const attemptKind = "drill-attempts-site";

/** Shards leave this drill to a job, because one host would have to hold the streams of all. Pure. */
export function isSiteDrillDue({ site, shard, drill }: AgentSettings, facts: RepositoryFacts, now: Date): boolean {
  // The drills of single streams come first: they show that a server can be started, and need less space.
  if (!site?.allAccounts || shard !== undefined || facts.drills.size === 0) return false;
  // It would only fail for what has an alarm already.
  if (siteFaults(facts).length + streamsWithoutBackup(facts).length > 0) return false;
  const last = newestTime([facts.newest[attemptKind]?.at ?? "", facts.newest["drill-site"]?.at ?? ""]);
  return isDue(drill, { last: last === "" ? undefined : new Date(last), name: "drill of the site" }, now);
}

/** Restores the whole site into servers of its own, with keys of its own. Throws what `drillSite` throws. */
export async function drillWholeSite(context: UpkeepContext & Pick<JobContext, "report" | "clock">): Promise<boolean> {
  const { repository, settings, tool, signal, report, clock } = context;
  const startedAt = clock.monotonic();
  const { drillSite } = await import("../drill/site/drill-site.ts");
  await reportOf(repository, attemptKind, { attempts: [] });
  try {
    const { passed, streams, site, seconds } = await drillSite(repository, {
      snapshot: "latest",
      streams: [],
      keys: {},
      tool,
      signal,
      onEvent: (event) => event.kind === "preparing" && report("drill", event.text),
      liftMaxAge: settings.drillLiftsMaxAge,
      maxBytes: settings.drillBytes,
    });
    const [difference] = [...(site?.differences ?? []), ...streams.flatMap(({ differences }) => differences)];
    const restored = `restored the whole site (${countText(streams.length, "stream")}) in ${Math.ceil(seconds.restore)} s`;
    const text = passed ? drillPassedText(restored, streams) : `full-site drill failed: ${difference}`;
    report("drill", text, undefined, { failed: !passed, durationMs: elapsedMs(clock, startedAt) });
    return passed;
  } catch (error) {
    if (!isRelightError(error, "FILE_SYSTEM")) throw error;
    const hint = "Run the full-site drill on a host with more disk space: relight drill restore latest --all-accounts";
    report("warning", `skipped the full-site drill (streams are still drilled individually): ${error.message}`, hint);
    return true;
  }
}
