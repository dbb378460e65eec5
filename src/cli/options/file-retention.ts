import type { KnownSite } from "../../repository/known-site.ts";
import type { SiteSigns } from "./site-choice.ts";

/** Whether the configuration file describes this site, in a repository that has several. */
export async function isSiteOfFile(site: KnownSite, { name, connections }: SiteSigns = {}): Promise<boolean> {
  if (name !== undefined || connections === undefined) return name === site.name;
  const { configuredAddresses } = await import("../../agent/configured-site.ts");
  const { sitesAt } = await import("../../repository/sites/pick-sites.ts");
  return sitesAt([site], configuredAddresses(connections)).length > 0;
}
