import { accountIdentity, type SiteAccount, splitIdentity } from "../../jetstream/accounts/site.ts";
import { OriginFinder } from "../../restore/site/find-origins.ts";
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
  // Without a JWT the finder guesses by names, and a recovery must not take messages from a stranger's mirror.
  const known = new Set(jwts.flatMap(({ id, jwt }) => (jwt === null ? [] : id)));
  if (known.size === 0) return accounts;
  const named = ({ account, name }: ObservedStream) => ({ account: accountIdentity(account, domain), stream: name });
  const finder = new OriginFinder(
    jwts,
    accounts.flatMap(({ streams }) => streams.map(named)),
  );
  const resolved = (copy: ObservedStream): ObservedStream => {
    if (!isKnown(copy.config) || !known.has(copy.account)) return copy;
    const resolve = (origin: StreamOrigin): StreamOrigin => {
      const [key] =
        origin.external === null
          ? []
          : finder.find(named(copy), { name: origin.name, external: { api: origin.external } });
      return key === undefined
        ? origin
        : { ...origin, account: splitIdentity(key.slice(0, key.lastIndexOf("/"))).account };
    };
    const { mirror, sources } = copy.config;
    return { ...copy, config: { ...copy.config, mirror: mirror && resolve(mirror), sources: sources.map(resolve) } };
  };
  return accounts.map((account) => ({ ...account, streams: account.streams.map(resolved) }));
}
