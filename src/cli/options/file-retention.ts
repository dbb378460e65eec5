import type { ConfiguredPolicy } from "../../maintenance/retention/recorded-policy.ts";
import type { KnownSite } from "../../repository/known-site.ts";
import type { SiteSigns } from "./site-choice.ts";

/** What the configuration file says about the retention of the repository that a command opens. */
export interface FileRetention {
  readonly path: string;
  readonly hasStreamRules: boolean;
  /** null: retention is turned off. Lazy, so that an invalid key fails only a command that needs the policy. */
  readonly read: () => ConfiguredPolicy | null;
}

/** Whether the configuration file describes this site, in a repository that has several. */
export async function isSiteOfFile(site: KnownSite, { name, connections }: SiteSigns = {}): Promise<boolean> {
  if (name !== undefined || connections === undefined) return name === site.name;
  const { configuredAddresses } = await import("../../agent/configured-site.ts");
  const { sitesAt } = await import("../../repository/sites/pick-sites.ts");
  return sitesAt([site], configuredAddresses(connections)).length > 0;
}
