import { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { accountIdentity, isLeaf, type Site, type SiteServer, splitIdentity } from "../../jetstream/accounts/site.ts";
import { coverage, streamMatcher, type Targets } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { isDeletedAccount } from "../../repository/sites/continue-site.ts";
import { type RecordedAccount, readSiteRecord } from "../../repository/sites/site-records.ts";
import { isUnreadable, keyOf } from "../../repository/snapshots/latest-entries.ts";
import { newestCover } from "../../repository/snapshots/shard-cover.ts";
import { type Snapshot, type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import type { Failure } from "./alarm.ts";

/** What the system account has seen last, as far as an overview needs it. */
export interface SiteFacts {
  readonly names: AccountNames;
  /** Each account in each JetStream domain that serves it, or did. */
  readonly identities: readonly SiteIdentity[];
  /** The JetStream domains of the servers that are not leaf nodes. */
  readonly hubDomains?: readonly (string | null)[];
  /** The leaf nodes that share the system account, and have a domain of their own. */
  readonly leafServers?: readonly Pick<SiteServer, "name" | "domain">[];
}

export interface SiteIdentity {
  /** As the repository names the account. */
  readonly identity: string;
  /** All that a person may call it: by name or key, with or without its domain. */
  readonly aliases: readonly string[];
  /** Empty for an account that is gone. */
  readonly streams: readonly string[];
  /** The system account sees no server of this domain, so it does not know the streams. */
  readonly isUnseen: boolean;
}

/** A part of the site that the agent could not read or see in its last backup. */
export interface SiteFault extends Failure {
  /** An account as the repository names it, or "server n2". */
  readonly about: string;
  readonly isAccount: boolean;
  /** RFC 3339. */
  readonly since: string;
  /** It is more than a restart or an election. */
  readonly isLasting: boolean;
  /** A leaf node is offline. That raises no alarm until one of its streams exceeds its RPO. */
  readonly isLeafOutage?: true | undefined;
}

/** Stands for the account in a snapshot of a run that could not even ask which accounts there are. */
export const wholeSite = "all accounts";

/** What a fault is `about` if the site cannot be surveyed. */
export const systemAccountFault = "the system account";

/** The accounts that have streams which are backed up, or may have. Pure. */
export function coveredAccounts(
  { identities }: SiteFacts,
  targets: Pick<Targets, "streams" | "exclude">,
): readonly string[] {
  const isCovered = coverage(targets);
  const isExcluded = streamMatcher(targets.exclude);
  return identities
    .filter(({ identity: account, streams, isUnseen }) =>
      isUnseen ? !isExcluded({ account, stream: "*" }) : streams.some((stream) => isCovered({ account, stream })),
    )
    .map(({ identity }) => identity);
}

/** The accounts of these streams that belong to the site. A repository may have those of other servers, too. Pure. */
export function storedAccounts(
  site: SiteFacts | undefined,
  streams: readonly { readonly account: string }[],
): readonly string[] {
  const stored = new Set(streams.map(({ account }) => account));
  return site ? site.identities.flatMap(({ identity }) => (stored.has(identity) ? identity : [])) : [...stored];
}

/** The accounts that had streams at their last backup. Pure. */
export const accountsWithStreams = (entries: readonly StreamEntry[]): readonly string[] => [
  ...new Set(entries.filter(wasPresent).map(({ account }) => account)),
];

/**
 * `backedUp`: see {@link accountsWithStreams}. A leaf node that does not share the system account disappears from the
 * record when it disconnects, so only its backups show that its domain exists. Pure.
 */
export function siteFactsOf(
  { accounts, servers }: Pick<Site, "servers"> & { readonly accounts: readonly RecordedAccount[] },
  backedUp: readonly string[] = [],
): SiteFacts {
  const backedUpById = Map.groupBy(backedUp.map(splitIdentity), ({ account }) => account);
  const backedUpDomains = (id: string): readonly string[] =>
    (backedUpById.get(id) ?? []).flatMap(({ domain }) => domain ?? []);
  const names = new AccountNames(accounts);
  const seen = new Set(servers.map(({ domain }) => domain));
  const identities = accounts
    .map((account) => ({ ...account, isDeleted: isDeletedAccount(account) }))
    .flatMap(({ id, name, domains, isDeleted }) =>
      // The repository may have streams of an account that a server no longer lists.
      [...new Set([...seen, ...domains.map(({ domain }) => domain), ...(isDeleted ? [] : backedUpDomains(id))])].map(
        (domain): SiteIdentity => {
          const streams = domains.find((one) => one.domain === domain)?.streams ?? [];
          return {
            identity: accountIdentity(id, domain),
            aliases: [...new Set([id, name, names.nameOf(id)])].flatMap((one) => [one, accountIdentity(one, domain)]),
            streams: isDeleted ? [] : streams,
            isUnseen: !isDeleted && !seen.has(domain),
          };
        },
      ),
    );
  const hubDomains = [...new Set(servers.filter((server) => !isLeaf(server)).map(({ domain }) => domain))];
  const leafServers = servers
    .filter(({ domain }) => domain !== null && hubDomains.length > 0 && !hubDomains.includes(domain))
    .map(({ name, domain }) => ({ name, domain }));
  return { names, identities, hubDomains, leafServers };
}

/** Undefined if the record cannot be read. Accounts then keep their keys, until a backup has written it again. */
export async function readSiteFacts(
  repository: Repository,
  id: string,
  backedUp: readonly string[] = [],
): Promise<SiteFacts | undefined> {
  try {
    const record = await readSiteRecord(repository, { id });
    return record && siteFactsOf(record, backedUp);
  } catch (error) {
    if (isUnreadable(error)) return undefined;
    throw error;
  }
}

/** What the last `relight backup --all-accounts` of each shard has left out. Pure. */
export function faultsOfRuns(snapshots: readonly Snapshot[]): readonly SiteFault[] {
  const hint = "Fix the error, then rerun the backup of all accounts.";
  const faults = newestCover(snapshots.filter(({ siteRecord }) => siteRecord)).items.flatMap(
    ({ finished, unexpected }) =>
      unexpected
        .filter(({ code }) => code === "failed")
        .map(({ account, stream, text }): SiteFault => {
          const isAccount = stream === "*" && !account.includes(" ");
          const about = stream === "*" ? account : keyOf({ account, stream });
          return { about, isAccount, text, hint, since: finished, isLasting: true };
        }),
  );
  return [...new Map(faults.map((one) => [one.about, one])).values()];
}
