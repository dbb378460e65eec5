import type { AccountSource } from "../backup/repository/accounts-of-run.ts";
import { newSiteOf, noBackupsOf } from "../backup/site/first-backup.ts";
import { type FoundSite, identifySite, type SiteRequest } from "../backup/site/identify-site.ts";
import { asRelightError, ignoring, isRelightError, RelightError } from "../errors.ts";
import { connectAccounts, connectSite } from "../jetstream/accounts/connect-accounts.ts";
import { inEachAccount } from "../jetstream/accounts/in-each-account.ts";
import { normalizeServerAddress, shareAddress } from "../jetstream/seen-server.ts";
import { isUnseen, type KnownSite, serversOf } from "../repository/known-site.ts";
import type { Repository } from "../repository/repository.ts";
import { sitesAt, sitesWithBackups, unclearSite } from "../repository/sites/pick-sites.ts";
import { newSite, readSites, withSites, writeSite } from "../repository/sites/site-list.ts";
import { type Context, currentDate } from "../system/context.ts";
import { ResourceStack } from "../system/resource-stack.ts";
import { agentLogins } from "./agent-logins.ts";
import type { Connections } from "./configuration/site.ts";

/** The configured server addresses: see `normalizeServerAddress`. Empty if the contexts cannot be read. */
export function configuredAddresses(connections: Connections): readonly string[] {
  try {
    const { users, system } = agentLogins(connections);
    const all = [...users.map(({ settings }) => settings()), ...(system ? [system] : [])];
    return [
      ...new Set(
        all.flatMap(({ servers }) => servers.map(({ host, port }) => normalizeServerAddress(`${host}:${port}`))),
      ),
    ];
  } catch (error) {
    if (isRelightError(error)) return [];
    throw error;
  }
}

/** A few users lead to the same servers as hundreds. */
const maxUsers = 3;

/** Connects as the agent's file says for the time of `work`. Throws what connecting throws if nobody gets in. */
export async function withConfiguredServers<Result>(
  context: Context,
  connections: Connections,
  work: (servers: AccountSource) => Promise<Result>,
): Promise<Result> {
  const logins = agentLogins(connections);
  await using opened = new ResourceStack();
  if (logins.site) return await work(opened.use(await connectSite(context, logins)));
  const access = opened.use(await connectAccounts(context, { users: logins.users }));
  const accounts = logins.users.slice(0, maxUsers).map(({ label }) => label);
  const { done, failed } = await inEachAccount(context, { accounts, concurrency: maxUsers }, async (account) =>
    opened.use(await access.open(account, { ...context, purpose: "backup" })),
  );
  if (done.length === 0)
    throw failed[0]?.error ?? new RelightError("NO_CREDENTIALS", "the configuration file specifies no NATS user");
  return await work(done);
}

/** Throws what connecting and `identifySite` throw. */
export const identifyConfigured = (
  context: Context,
  repository: Repository,
  connections: Connections,
  request: SiteRequest,
): Promise<FoundSite> =>
  withConfiguredServers(context, connections, (servers) => identifySite(context, repository, servers, request));

/**
 * The site that an agent begins with. An agent must also run while its servers are down, to raise the alarm. Its name
 * or its address then decide until they answer. Throws WRONG_KEY, CANCELLED and the store's errors.
 */
export async function siteAtStart(
  context: Context,
  repository: Repository,
  connections: Connections,
  name: string | undefined,
): Promise<Pick<FoundSite, "site" | "sites"> & Partial<FoundSite>> {
  const found = await identifyConfigured(context, repository, connections, { name, purpose: "agent" }).catch(
    asRelightError,
  );
  if (!(found instanceof RelightError)) return found;
  if (isRelightError(found, "WRONG_KEY", "INTERNAL")) throw found;
  context.signal?.throwIfAborted();
  const addresses = configuredAddresses(connections);
  const servers = [{ id: "", addresses }];
  return await withSites(repository, async (sites) => {
    const open = sites.filter(({ ended, stays }) => !ended && stays.length > 0);
    const fitting = open.filter((site) => name === undefined || !site.isNamed);
    const there = sitesAt(fitting, addresses);
    // The agent of servers that a site has left must not keep the lease from the agent of its new ones.
    const named = open.find((one) => one.name === name);
    const hasLeft = named && shareAddress(named.left ?? [], servers) && !shareAddress(serversOf(named), servers);
    const site =
      (hasLeft ? undefined : named) ?? there.find((one) => !isUnseen(one)) ?? there[0] ?? fitting.find(hasNoAddress);
    if (site) return { site, sites };
    const since = currentDate().toISOString();
    const naming = hasLeft
      ? { question: { kind: "name", since, name } as const }
      : { isNamed: name ? (true as const) : undefined };
    let unseen: KnownSite = { ...(await newSite(repository, sites, name)), ...naming, stays: [{ since, servers }] };
    // The agent raises the alarm for a store that takes nothing.
    unseen =
      (await writeSite(repository, unseen).catch(ignoring("STORE_FAILED", "STORE_DENIED", "FILE_SYSTEM"))) ?? unseen;
    return { site: unseen, sites };
  });
}

/**
 * The site that an agent's file is for. It asks the servers only if no site was found at their address. Throws
 * SITE_MISMATCH if they have no backups, SITE_UNCLEAR if they do not answer, and the store's errors.
 */
export async function siteOfFile(
  context: Context,
  repository: Repository,
  connections: Connections,
): Promise<{ readonly site: KnownSite; readonly areMany: boolean }> {
  const known = await readSites(repository);
  const sites = await sitesWithBackups(repository, known);
  const areMany = sites.length > 1;
  const addresses = configuredAddresses(connections);
  const there = sitesAt(known, addresses);
  const backedUp = there.filter((site) => sites.includes(site));
  const [only, second] = backedUp.length > 0 ? backedUp : there;
  if (only && !second) return { site: only, areMany: areMany || !sites.includes(only) };
  const [first] = sites as [KnownSite];
  if (!areMany && (hasNoAddress(first) || addresses.length === 0)) return { site: first, areMany };
  const found = await identifyConfigured(context, repository, connections, { dryRun: true }).catch((error: unknown) => {
    if (!isRelightError(error) || error.code === "SITE_UNCLEAR" || context.signal?.aborted) throw error;
    throw unclearSite(`cannot determine which site runs at ${addresses[0]}: ${error.message}`, sites);
  });
  const news = await newSiteOf(repository, found);
  if (news) throw noBackupsOf(news);
  return { site: found.site, areMany };
}

/** Snapshots of earlier releases tell no address, so they may be of any servers. Pure. */
const hasNoAddress = (site: KnownSite): boolean =>
  site.stays.every(({ isGuessed }) => isGuessed) || serversOf(site).every(({ addresses }) => addresses.length === 0);
