import { expandAccountPattern } from "../maintenance/overview/account-patterns.ts";
import type { SiteFacts } from "../maintenance/overview/site-facts.ts";
import type { Targets } from "../repository/reports/targets.ts";
import type { JobContext } from "./job-context.ts";

type Patterns = Pick<Targets, "streams" | "exclude" | "expectPurges" | "expectDeletions" | "exceptions">;

/** The file's targets, for the accounts as the repository knows them now. */
export const targetsOf = ({
  settings,
  view,
}: Pick<JobContext, "settings" | "view">): JobContext["settings"]["targets"] =>
  withIdentities(settings.targets, view.facts.site);

/**
 * The file names accounts as people do, and the repository by their keys and domains. This puts the latter into the
 * patterns, so that all who read the stored targets match the same streams. "SHOP/*" means SHOP in every domain. Pure.
 */
export function withIdentities<Given extends Patterns>(targets: Given, site: SiteFacts | undefined): Given {
  if (site === undefined) return targets;
  const expanded = (pattern: string): readonly string[] => expandAccountPattern(pattern, site);
  return {
    ...targets,
    streams: targets.streams?.flatMap(expanded) ?? null,
    exclude: targets.exclude.flatMap(expanded),
    expectPurges: targets.expectPurges?.flatMap(expanded),
    expectDeletions: targets.expectDeletions?.flatMap(expanded),
    exceptions: targets.exceptions.flatMap((one) => expanded(one.match).map((match) => ({ ...one, match }))),
  };
}
