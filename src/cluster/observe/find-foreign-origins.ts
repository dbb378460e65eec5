/**
 * An origin is the stream that a mirror or source copies from. An external origin is configured only by an API prefix,
 * so finding its account means following the account imports.
 */
import { ignoring } from "../../errors.ts";
import { type AccountImport, readImports } from "../../jetstream/accounts/read-imports.ts";
import { accountIdentity, type SiteAccount, splitIdentity } from "../../jetstream/accounts/site.ts";
import type { SystemLink } from "../../jetstream/accounts/system-requests.ts";
import { OriginFinder } from "../../restore/target/find-origins.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { ObservedAccount, ObservedStream, StreamOrigin } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import type { SystemView } from "./system-view.ts";

export type AccountJwts = readonly Pick<SiteAccount, "id" | "jwt">[];

/** An account's imports are in its JWT, or a server has reported them. */
type ImportingAccount = AccountJwts[number] & { readonly imports?: readonly AccountImport[] };

const concurrency = 16;

/**
 * Adds the imports of each account that has an external origin and no JWT, such as an account in the servers'
 * configuration. An account whose imports cannot be read is left as it is.
 */
export async function withServerImports(
  link: SystemLink,
  { servers }: SystemView,
  accounts: readonly ObservedAccount[],
  jwts: AccountJwts,
): Promise<readonly ImportingAccount[]> {
  // The system connection may end at a hub, whose accounts of the same names have other imports.
  const serverId = servers.find(({ jsz }) => isKnown(jsz))?.ping.server.id;
  if (serverId === undefined) return jwts;
  const idsWithJwt = new Set(jwts.flatMap(({ id, jwt }) => (jwt === null ? [] : [id])));
  const importers = accounts.filter(({ name, streams }) => !idsWithJwt.has(name) && streams.some(hasExternalOrigin));
  const reported: ImportingAccount[] = [];
  await inParallel(importers, concurrency, async ({ name }) => {
    const imports = await readImports(link, name, serverId).catch(ignoring());
    if (imports) reported.push({ id: name, jwt: null, imports });
  });
  return [...jwts, ...reported];
}

function hasExternalOrigin({ config }: ObservedStream): boolean {
  return isKnown(config) && [config.mirror, ...config.sources].some((origin) => origin?.external);
}

/**
 * Gives each mirror and source the account of its origin, where the imports lead to another account of this cluster.
 * `domain` is the cluster's. Pure.
 */
export function withForeignOrigins(
  accounts: readonly ObservedAccount[],
  importers: readonly ImportingAccount[],
  domain: string | null,
): readonly ObservedAccount[] {
  if (importers.length === 0) return accounts;
  // The finder gets an empty list of streams, because the origin need not exist: it may be lost and awaiting a restore.
  const finder = new OriginFinder(importers, []);
  const withResolvedOrigins = (copy: ObservedStream): ObservedStream => {
    if (!isKnown(copy.config)) return copy;
    const resolveOrigin = (origin: StreamOrigin): StreamOrigin => {
      if (!origin.external) return origin;
      const identity = finder.follow(accountIdentity(copy.account, domain), origin.external, origin.name);
      if (!identity) return origin;
      const location = splitIdentity(identity);
      return location.domain === domain ? { ...origin, account: location.account } : origin;
    };
    const { mirror, sources } = copy.config;
    return {
      ...copy,
      config: { ...copy.config, mirror: mirror && resolveOrigin(mirror), sources: sources.map(resolveOrigin) },
    };
  };
  return accounts.map((account) => ({ ...account, streams: account.streams.map(withResolvedOrigins) }));
}
