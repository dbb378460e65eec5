import { asRelightError, type RelightError } from "../../errors.ts";
import { type Context, throwIfCancelled } from "../../system/context.ts";
import { inTurns } from "../../system/in-parallel.ts";

/** An account in which some work has failed. */
export interface FailedAccount<Account = string> {
  /** As a string: the account's name, or the label of the user that should have led to it. */
  readonly account: Account;
  readonly error: RelightError;
}

/**
 * Does the work in up to `concurrency` accounts at a time. One that fails does not stop the others. Both lists have the
 * order of `accounts`. Throws CANCELLED, but only after all work that has begun has ended.
 */
export async function inEachAccount<Account, Result>(
  context: Context,
  { accounts, concurrency }: { readonly accounts: readonly Account[]; readonly concurrency: number },
  work: (account: Account) => Promise<Result>,
): Promise<{ readonly done: readonly Result[]; readonly failed: readonly FailedAccount<Account>[] }> {
  const inTurn = inTurns(concurrency);
  const outcomes = await Promise.allSettled(
    accounts.map((account) =>
      inTurn(async () => {
        throwIfCancelled(context);
        return await work(account);
      }),
    ),
  );
  const done = outcomes.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  if (done.length < accounts.length) throwIfCancelled(context);
  const failed = outcomes.flatMap((one, index) =>
    one.status === "rejected" ? [{ account: accounts[index] as Account, error: asRelightError(one.reason) }] : [],
  );
  return { done, failed };
}
