import { AccountBackup, type AccountInRun, type AccountOptions } from "./account-backup.ts";
import type { AccountServers } from "./account-servers.ts";
import { ConnectionBudget } from "./connection-budget.ts";
import type { AccountsOfRun, Visited } from "./named-accounts.ts";
import { readOrder } from "./read-order.ts";
import type { RunContext } from "./store-context.ts";

/**
 * Stores the streams of all accounts in the {@link readOrder}. Each phase ends in all accounts before the next begins,
 * because a worker may publish its result in another account. Throws what `visit` throws.
 */
export async function storeAccounts(
  shared: RunContext,
  { accounts, servers }: { readonly accounts: AccountsOfRun; readonly servers: AccountServers },
  options: AccountOptions,
): Promise<Visited<AccountInRun>> {
  const budget = new ConnectionBudget(shared);
  const visited = await accounts.visit(shared.run.known, options, (named) =>
    servers.track(named, () => AccountBackup.begin({ ...shared, ...budget.limit(named) }, options)),
  );
  // A stream's state must be newer than all consumer positions and earlier phases, or the snapshot is inconsistent.
  let isListOutdated = shared.positions.size > 0;
  for (const phase of readOrder) {
    const due = new Map(visited.done.filter((backup) => backup.has(phase)).map((backup) => [backup.account, backup]));
    if (due.size === 0) continue;
    const failed = await accounts.revisit([...due.keys()], (named) =>
      servers.track(named, async () => {
        await due.get(named.account)?.store({ ...shared, ...budget.limit(named) }, phase, isListOutdated);
      }),
    );
    for (const { account, error } of failed) due.get(account)?.failRemaining(error);
    isListOutdated = true;
  }
  const newStreams = visited.done.flatMap((backup) => backup.newStreams);
  return {
    ...visited,
    done: visited.done.map((backup) => backup.result),
    present: [...visited.present, ...newStreams],
  };
}
