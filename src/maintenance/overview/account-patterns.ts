import { streamMatcher } from "../../repository/reports/targets.ts";
import type { SiteFacts } from "./site-facts.ts";

/**
 * Replaces the account name in a pattern with the identities that the repository uses. "SHOP/*" means SHOP in every
 * domain. A pattern without a known account is returned unchanged. Pure.
 */
export function expandAccountPattern(pattern: string, site: SiteFacts): readonly string[] {
  const slash = pattern.lastIndexOf("/");
  if (slash < 0 || pattern.startsWith("*/")) return [pattern];
  const fits = streamMatcher([`${pattern.slice(0, slash)}/`]);
  const matches = site.identities.filter(({ aliases }) => aliases.some((account) => fits({ account, stream: "" })));
  return matches.length > 0 ? matches.map(({ identity }) => identity + pattern.slice(slash)) : [pattern];
}
