import type { Probe } from "./cluster-state.ts";
import { knownOr } from "./known.ts";

/** Stands for an account whose name is not known, because its user may not ask for it. */
export const nameless = "(this account)";

/**
 * Maps each account to its credential's item (a connection, for example). If two credentials have the same account, the
 * first counts.
 */
export function byAccount<Each>(
  { sight }: Pick<Probe, "sight">,
  { account, others = [] }: { readonly account?: Each | undefined; readonly others?: readonly Each[] | undefined },
): ReadonlyMap<string, Each> {
  const told = [...(account === undefined ? [] : [sight.account]), ...sight.others];
  const each = [...(account === undefined ? [] : [account]), ...others];
  const found = new Map<string, Each>();
  for (const [index, one] of each.entries()) {
    const name = knownOr(told[index] ?? { unseen: "not-told" }, nameless);
    if (!found.has(name)) found.set(name, one);
  }
  return found;
}
