// Each account has its own connection, and one of them can lead to another installation: by a wrong context, or by a
// reconnection to an address that was redirected. The other connections would then identify the site for it.

import { RelightError } from "../../errors.ts";
import { accountName } from "../../jetstream/accounts/account-name.ts";
import {
  areRivals,
  compareNames,
  type SeenServer,
  seenServer,
  serversText,
  sharePeer,
} from "../../jetstream/seen-server.ts";
import type { Session } from "../../jetstream/session.ts";
import { isStillThere, type KnownSite } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { latestEntries } from "../../repository/snapshots/latest-entries.ts";
import type { Context } from "../../system/context.ts";
import { shortNameList } from "../../text/text.ts";
import type { Verdict } from "./classify-site.ts";
import { LiveSite } from "./live-site.ts";
import { SiteMatcher } from "./match-site.ts";
import { isContrary } from "./site-lineage.ts";

/** A connected server, and how it relates to the site when only its own accounts are compared. */
export interface JudgedServer {
  readonly servers: readonly SeenServer[];
  readonly verdict: Verdict;
}

/** The servers that are not the site, although others are. Pure. */
export function findStrays<Judged extends JudgedServer>(judged: readonly Judged[]): readonly Judged[] {
  const members = judged.flatMap(({ servers, verdict }) => (verdict.kind === "site" ? servers : []));
  if (members.length === 0) return [];
  return judged.filter(({ servers, verdict: { kind, kinship } }) => {
    if (kind === "site") return false;
    if (kind === "left" || (kinship && isContrary(kinship)) || areRivals(members, servers)) return true;
    // A rebuilt node or leaf node has no messages to show. Its loss must be reported, and not refused.
    const isLeaf = members.every(({ domain }) => domain !== servers[0]?.domain);
    return !isLeaf && !sharePeer(members, servers) && compareNames(members, servers) === "different";
  });
}

/**
 * For a new configuration, which has no backups to compare with. Throws SITE_MISMATCH if two of the servers cannot be
 * one site. Clusters with different names pass, because a client cannot see gateways.
 */
export function refuseSeveralSites(sessions: readonly Session[]): void {
  const servers = sessions.flatMap(({ api }) => seenServer(api.connection) ?? []);
  for (const server of servers) {
    const rival = servers.find((other) => areRivals([server], [other]));
    if (!rival) continue;
    throw new RelightError("SITE_MISMATCH", `${serversText([server])} and ${serversText([rival])} are separate sites`, {
      hint: "Check the server URL of each context, or run setup once for each site.",
    });
  }
}

/**
 * Throws SITE_MISMATCH if an account with backups is connected to servers that are not the site. It sends no request
 * while all servers are known. Throws the store's errors too.
 */
export async function refuseStrayAccounts(
  context: Context,
  repository: Repository,
  sessions: readonly Session[],
  { site, isNamed }: { readonly site: KnownSite; readonly isNamed: boolean },
): Promise<void> {
  const byServer = Map.groupBy(sessions, ({ api }) => seenServer(api.connection)?.id);
  byServer.delete(undefined);
  const isKnown = ({ api }: Session): boolean => isStillThere(site, [seenServer(api.connection) ?? []].flat());
  if (byServer.size < 2 || sessions.every(isKnown)) return;

  const judged = await Array.fromAsync(byServer.values(), async (connected) => {
    await using live = new LiveSite(context, connected);
    const matcher = new SiteMatcher(context, repository, live);
    const verdict = await matcher.judge(site, { isNamed });
    // Servers that cannot be listed prove nothing. The backup reports them as failed.
    return matcher.failure ? [] : [{ connected, servers: live.servers, verdict }];
  });
  for (const { connected, servers } of findStrays(judged.flat())) {
    const backedUp = new Set(
      [...(await latestEntries(repository.ofSite(site))).values()].map((entry) => entry.account),
    );
    const names = await Array.fromAsync(connected, ({ api }) => accountName(api));
    // A new account may be behind a gateway, which a client cannot see.
    const accounts = names.filter((name) => backedUp.has(name));
    if (accounts.length === 0) continue;
    const who = `${accounts.length > 1 ? "accounts" : "account"} ${shortNameList(accounts)}`;
    throw new RelightError("SITE_MISMATCH", `${serversText(servers)}, used for ${who}, is not site ${site.name}`, {
      context: { site: site.name },
      hint: `Check the server URL of ${who}. All accounts of a backup must connect to the same site.`,
    });
  }
}
