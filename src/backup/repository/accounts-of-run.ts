import { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { inEachAccount } from "../../jetstream/accounts/in-each-account.ts";
import { serverTime } from "../../jetstream/server-times.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { readAccountNames } from "../../repository/sites/site-records.ts";
import type { Context } from "../../system/context.ts";
import type { BackupSelection } from "./account-streams.ts";
import { type AccountsOfRun, type FailedAccount, nameAccounts } from "./named-accounts.ts";
import { SiteAccounts, type SiteSource } from "./site-accounts.ts";

/** What a backup reads: the accounts of these sessions, or all accounts of a site. */
export type AccountSource = Session | readonly Session[] | SiteSource;

interface Options extends Context, BackupSelection {
  readonly unreachable?: readonly FailedAccount[] | undefined;
}

/**
 * Finds the accounts of a run, and returns its options with keys in the place of the accounts' names. Throws USAGE,
 * and what a survey throws.
 */
export async function accountsOfRun<Given extends Options>(
  repository: Repository,
  source: AccountSource,
  given: Given,
): Promise<readonly [AccountsOfRun, Given]> {
  if ("survey" in source) {
    const site = await SiteAccounts.find(repository, source, given.signal);
    // One empty account is no sign of a wrong user here.
    return [site, { ...resolvePatternAccounts(given, site.names), allowEmpty: true, knownStreams: site.streamsOf }];
  }
  const accounts = await nameAccounts([source].flat());
  const typed = [given.streams, given.exclude, given.expectPurges, given.expectDeletions].flatMap(
    (names) => names ?? [],
  );
  const names = typed.some((name) => name.includes("/")) ? await readAccountNames(repository) : AccountNames.none;
  const api = accounts[0]?.session.api;
  const ofSessions: AccountsOfRun = {
    names,
    connection: api?.connection,
    serverTime: async () => api && (await serverTime(api)),
    record: async () => undefined,
    async visit(_known, _selection, work) {
      const { done, failed } = await inEachAccount(given, { accounts, concurrency: 1 }, work);
      const failedAccounts = [
        ...(given.unreachable ?? []),
        ...failed.map(({ account: { account }, error }) => ({ account, error })),
      ];
      // The failure of the only account is that of the run.
      if (failed[0] && done.length + failedAccounts.length === 1) throw failed[0].error;
      return { done, failedAccounts, accounts, present: done.flatMap((one) => one.present), vanished: [], failed: [] };
    },
    async revisit(names, work) {
      const wanted = accounts.filter(({ account }) => names.includes(account));
      const { failed } = await inEachAccount(given, { accounts: wanted, concurrency: 1 }, work);
      return failed.map(({ account: { account }, error }) => ({ account, error }));
    },
  };
  return [ofSessions, resolvePatternAccounts(given, names)];
}

/** Puts keys in the place of the accounts' names in a selection. Throws USAGE for a name of several accounts. */
export const resolvePatternAccounts = <Given extends BackupSelection>(given: Given, names: AccountNames): Given => ({
  ...given,
  streams: given.streams && names.streamsOf(given.streams),
  exclude: given.exclude && names.streamsOf(given.exclude),
  expectPurges: given.expectPurges && names.streamsOf(given.expectPurges),
  expectDeletions: given.expectDeletions && names.streamsOf(given.expectDeletions),
});
