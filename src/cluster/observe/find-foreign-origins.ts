import { accountIdentity, type SiteAccount, splitIdentity } from "../../jetstream/accounts/site.ts";
import { OriginFinder } from "../../restore/target/find-origins.ts";
import type { ObservedAccount, ObservedStream, StreamOrigin } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";

export type AccountJwts = readonly Pick<SiteAccount, "id" | "jwt">[];

/**
 * Gives each mirror and source the account of its origin, where the imports in the JWTs lead to another account of this
 * cluster. `domain` is the cluster's. Pure.
 */
export function withForeignOrigins(
  accounts: readonly ObservedAccount[],
  jwts: AccountJwts,
  domain: string | null,
): readonly ObservedAccount[] {
  if (jwts.length === 0) return accounts;
  // The origin itself need not exist: it may be lost, and about to be restored.
  const finder = new OriginFinder(jwts, []);
  const resolved = (copy: ObservedStream): ObservedStream => {
    if (!isKnown(copy.config)) return copy;
    const resolve = (origin: StreamOrigin): StreamOrigin => {
      const found =
        origin.external && finder.follow(accountIdentity(copy.account, domain), origin.external, origin.name);
      return found && splitIdentity(found).domain === domain
        ? { ...origin, account: splitIdentity(found).account }
        : origin;
    };
    const { mirror, sources } = copy.config;
    return { ...copy, config: { ...copy.config, mirror: mirror && resolve(mirror), sources: sources.map(resolve) } };
  };
  return accounts.map((account) => ({ ...account, streams: account.streams.map(resolved) }));
}
