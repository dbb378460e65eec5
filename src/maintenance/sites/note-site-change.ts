import { noteOperation } from "../../repository/history/operation.ts";
import type { KnownSite } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";

/** Adds an entry to the audit log of each of the sites. Never throws. */
export async function noteSiteChange(whole: Repository, sites: readonly KnownSite[], summary: string): Promise<void> {
  for (const site of sites) await noteOperation({ repository: whole.ofSite(site), kind: "site" }, { summary });
}
