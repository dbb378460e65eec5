import { splitIdentity } from "../../jetstream/accounts/site.ts";
import type { RepositoryFacts } from "./facts.ts";

/**
 * Whether an account such as "APP@edge" is in the JetStream domain of a leaf node. Leaf nodes are expected to go offline,
 * so their streams are judged only by their RPO.
 *
 * The system account knows which domains belong to the hub. Without it, the first configured account counts as the hub's.
 * If the hub is unknown, no account is a leaf's. Pure.
 */
export function isLeafAccount({ site, newest }: Pick<RepositoryFacts, "site" | "newest">, account: string): boolean {
  // An account that was never reached has only a label, such as "context edge".
  if (account.includes(" ")) return false;
  const firstAccount = newest.targets?.content.accounts[0]?.name;
  const hubDomains = site?.hubDomains ?? (firstAccount ? [splitIdentity(firstAccount).domain] : []);
  const { domain } = splitIdentity(account);
  return domain !== null && hubDomains.length > 0 && !hubDomains.includes(domain);
}
