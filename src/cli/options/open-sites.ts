import { isRelightError } from "../../errors.ts";
import { normalizeServerAddress } from "../../jetstream/seen-server.ts";
import type { OfSite, Repository } from "../../repository/repository.ts";
import type { SiteChoice } from "../../repository/sites/pick-sites.ts";
import { openQuestions } from "../../repository/sites/site-questions.ts";
import { printMessage } from "../output/print-text.ts";
import { showNames, shownNames } from "../output/shown-names.ts";
import { printClaims } from "../output/site-notices.ts";
import { suggestSite } from "../output/suggest.ts";
import { type Opening, openWhole, type RepositoryFlags } from "./repository-options.ts";
import { siteNameOf } from "./site-choice.ts";

/**
 * Opens the one site that a command means, and asks no server. Throws SITE_UNCLEAR, SITE_NOT_FOUND, and what
 * `openWhole` throws.
 */
export async function openRepositoryFromFlags(flags: RepositoryFlags, opening: Opening = {}): Promise<OfSite> {
  const whole = await openWhole(flags, opening);
  const { pickSite, sitesWithBackups } = await import("../../repository/sites/pick-sites.ts");
  const { readSites } = await import("../../repository/sites/site-list.ts");
  const known = await readSites(whole);
  const site = await pickSite(whole, await choiceOf(flags, { byServer: known.length > 1 }), known);
  const isOneOfMany = (await sitesWithBackups(whole, known)).length > 1;
  if (isOneOfMany && siteNameOf(flags) === undefined) printMessage(`relight: site ${site.name}\n`);
  printClaims(openQuestions(known, site));
  return await enterSite(whole.ofSite(site), isOneOfMany);
}

export interface OpenSites {
  readonly whole: Repository;
  /** Oldest first, and never empty. */
  readonly sites: readonly OfSite[];
  /** The repository has several with backups, so text names them. */
  readonly areMany: boolean;
  /** JSON also names the only one, if a person has given it a name. */
  readonly showsNames: boolean;
}

/**
 * Opens all sites, or the one selected by name, snapshot or configuration. Throws what
 * {@link openRepositoryFromFlags} throws.
 */
export async function openSites(flags: RepositoryFlags, opening: Opening = {}): Promise<OpenSites> {
  const whole = await openWhole(flags, opening);
  const { pickSite, pickSites, sitesWithBackups } = await import("../../repository/sites/pick-sites.ts");
  const { readSites } = await import("../../repository/sites/site-list.ts");
  const known = await readSites(whole);
  const areMany = (await sitesWithBackups(whole, known)).length > 1;
  const choice = await choiceOf(flags, { byServer: false, byFile: areMany });
  // One site's file must not thin out the others.
  const picked = flags.siteSigns?.connections
    ? [await pickSite(whole, choice, known)]
    : await pickSites(whole, choice, known);
  const sites: OfSite[] = [];
  for (const site of picked) sites.push(await enterSite(whole.ofSite(site), areMany));
  return { whole, sites, areMany, showsNames: areMany || picked.some(({ isNamed }) => isNamed) };
}

/** From now on, text has the names of the site's accounts. With `isNamed`, suggested commands name the site. */
export async function enterSite(repository: Repository, isNamed: boolean): Promise<OfSite> {
  const { readAccountNames } = await import("../../repository/sites/site-records.ts");
  showNames(shownNames().with(await readAccountNames(repository)));
  if (isNamed) suggestSite(repository.site?.name);
  return repository as OfSite;
}

async function choiceOf(
  flags: RepositoryFlags,
  { byServer, byFile = byServer }: { readonly byServer: boolean; readonly byFile?: boolean },
): Promise<SiteChoice> {
  const { snapshot, server, context, connections } = flags.siteSigns ?? {};
  const choice = { site: siteNameOf(flags), snapshot };
  if (choice.site !== undefined) return choice;
  if (byServer && (server || context)) return { ...choice, addresses: await typedAddresses({ server, context }) };
  if (!byFile || !connections) return choice;
  const { configuredAddresses } = await import("../../agent/configured-site.ts");
  return { ...choice, addresses: configuredAddresses(connections) };
}

async function typedAddresses(flags: Record<"server" | "context", string | undefined>): Promise<readonly string[]> {
  const { resolveConnectionSettings } = await import("../../jetstream/connection/resolve-connection-settings.ts");
  try {
    return resolveConnectionSettings(flags).servers.map(({ host, port }) => normalizeServerAddress(`${host}:${port}`));
  } catch (error) {
    // This command connects to nothing.
    if (isRelightError(error)) return [];
    throw error;
  }
}
