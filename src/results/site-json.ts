import { AccountNames } from "../jetstream/accounts/account-names.ts";
import type { SiteAccount, SiteServer } from "../jetstream/accounts/site.ts";
import type { SiteRecord } from "../repository/sites/site-records.ts";

export interface NamesJson {
  /** The names of accounts by their public keys, if a backup of all accounts has stored them. */
  readonly account_names?: Readonly<Record<string, string>> | undefined;
}

/** What the system account saw of a site. */
export interface SiteJson {
  /** When a backup first saw the site like this. */
  readonly since: string;
  /** Their JWTs. Empty if the accounts are in a configuration file. */
  readonly operators: readonly string[];
  readonly system_account: string | null;
  readonly servers: readonly (Omit<SiteServer, "jetstream"> & {
    readonly jetstream: { readonly max_memory: number; readonly max_storage: number } | null;
  })[];
  readonly accounts: readonly (SiteAccount & {
    /** The name that commands show and take. */
    readonly shown_as: string;
    readonly vanished_at: string | null;
  })[];
}

export function siteJson({ time, operators, systemAccount, servers, accounts }: SiteRecord): SiteJson {
  const names = new AccountNames(accounts);
  return {
    since: time.toISOString(),
    operators,
    system_account: systemAccount,
    servers: servers.map(({ jetstream, ...server }) => {
      return {
        ...server,
        jetstream: jetstream && { max_memory: jetstream.maxMemory, max_storage: jetstream.maxStorage },
      };
    }),
    accounts: accounts.map(({ vanishedAt = null, ...account }) => {
      return { ...account, shown_as: names.nameOf(account.id), vanished_at: vanishedAt };
    }),
  };
}
