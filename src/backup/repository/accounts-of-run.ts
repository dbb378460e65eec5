import { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { inEachAccount } from "../../jetstream/accounts/in-each-account.ts";
import { serverTime } from "../../jetstream/server-times.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { readAccountNames } from "../../repository/sites/site-records.ts";
import { type Context, clockOf } from "../../system/context.ts";
import type { BackupSelection } from "./account-streams.ts";
import { type AccountsOfRun, type FailedAccount, nameAccounts, unreachableStreams } from "./named-accounts.ts";
import { SiteAccounts, type SiteSource } from "./site-accounts.ts";

/** What a backup reads: the accounts of these sessions, or all accounts of a site. */
export type AccountSource = Session | readonly Session[] | SiteSource;

interface Options extends Context, BackupSelection {
  readonly unreachable?: readonly FailedAccount[] | undefined;
}

/**
 * Finds the accounts of a run. Also returns the options after {@link resolvePatternAccounts}. Throws USAGE, and the
 * errors of the survey, which discovers a site's accounts through the system account.
 */
export async function accountsOfRun<RunOptions extends Options>(
  repository: Repository,
  source: AccountSource,
  options: RunOptions,
): Promise<readonly [AccountsOfRun, RunOptions]> {
  if ("survey" in source) {
    const site = await SiteAccounts.find(repository, source, options.signal);
    // An empty account normally suggests wrong credentials, but not when all accounts are backed up.
    return [site, { ...resolvePatternAccounts(options, site.names), allowEmpty: true, knownStreams: site.streamsOf }];
  }
  const accounts = await nameAccounts([source].flat());
  const patterns = [options.streams, options.exclude, options.expectPurges, options.expectDeletions].flatMap(
    (names) => names ?? [],
  );
  const names = patterns.some((name) => name.includes("/")) ? await readAccountNames(repository) : AccountNames.none;
  const api = accounts[0]?.session.api;
  const sessionAccounts: AccountsOfRun = {
    names,
    connection: api?.connection,
    serverTime: async () => api && (await serverTime(api)),
    record: async () => undefined,
    async visit(known, selection, work) {
      const reached = new Map(accounts.map(({ account, session }) => [account, session.logins ?? []]));
      const { done, failed } = await inEachAccount(options, { accounts, concurrency: 1 }, work);
      const failedAccounts = [
        ...(options.unreachable ?? []),
        ...failed.map(({ account: { account }, error }) => ({ account, error })),
      ];
      // The failure of the only account is that of the run.
      if (failed[0] && done.length + failedAccounts.length === 1) throw failed[0].error;
      return {
        done,
        failedAccounts,
        accounts,
        present: done.flatMap((result) => result.present),
        vanished: unreachableStreams(known, reached, selection, options.unreachable),
        reached,
        failed: [],
      };
    },
    async revisit(names, work) {
      const wanted = accounts.filter(({ account }) => names.includes(account));
      const { failed } = await inEachAccount(options, { accounts: wanted, concurrency: 1 }, work);
      return failed.map(({ account: { account }, error }) => ({ account, error }));
    },
  };
  const { accountsFile: file, unreachable = [] } = options;
  // An account that could not be connected to may be any of those with backups.
  const agent =
    file !== undefined && unreachable.length === 0
      ? { accounts: accounts.map(({ account }) => account), nowMs: clockOf(options).now(), file }
      : options.agent;
  return [sessionAccounts, resolvePatternAccounts({ ...options, agent }, names)];
}

/**
 * Replaces the account name in patterns such as "APP/ORDERS" with the account's key, under which its backups are
 * stored. Throws USAGE if a name is ambiguous.
 */
export const resolvePatternAccounts = <RunOptions extends BackupSelection>(
  options: RunOptions,
  names: AccountNames,
): RunOptions => ({
  ...options,
  streams: options.streams && names.streamsOf(options.streams),
  exclude: options.exclude && names.streamsOf(options.exclude),
  expectPurges: options.expectPurges && names.streamsOf(options.expectPurges),
  expectDeletions: options.expectDeletions && names.streamsOf(options.expectDeletions),
});
