import { type Claims, claimsOf } from "../../jetstream/accounts/account-jwt.ts";
import type { Host } from "../../jetstream/accounts/read-hosts.ts";
import type { AccountInfo, AccountLimits } from "../../jetstream/api-types.ts";
import { combineVersions } from "../../jetstream/host-versions.ts";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import { timeText } from "../../text/text.ts";
import { unlimitedAccount } from "../plan/account-limits.ts";
import type { Refusal, RestoreTarget } from "../plan/restore-plan.ts";

/** Source: github.com/nats-io/jwt `account_claims.go`. A field that is left out is 0. */
interface JwtLimits {
  readonly conn?: number;
  readonly mem_storage?: number;
  readonly disk_storage?: number;
  readonly streams?: number;
  readonly consumer?: number;
  readonly mem_max_stream_bytes?: number;
  readonly disk_max_stream_bytes?: number;
  readonly max_bytes_required?: boolean;
  readonly tiered_limits?: Readonly<Record<string, JwtLimits>> | null;
}

/**
 * An account as it will be with this JWT. `live`: what it uses now. Undefined if the JWT gives it no JetStream. Pure.
 */
export function accountWith(jwt: string, live: AccountInfo = unlimitedAccount): AccountInfo | undefined {
  const given = (claimsOf(jwt).nats?.limits ?? {}) as JwtLimits;
  const isEnabled = (one: JwtLimits): boolean => Boolean(one.mem_storage || one.disk_storage);
  const tiers = Object.entries(given.tiered_limits ?? {}).filter(([, tier]) => isEnabled(tier));
  if (tiers.length === 0) return isEnabled(given) ? { ...live, tiers: {}, limits: limitsOf(given) } : undefined;
  const used = (name: string): object => live.tiers?.[name] ?? unlimitedAccount;
  return {
    ...live,
    tiers: Object.fromEntries(tiers.map(([name, tier]) => [name, { ...used(name), limits: limitsOf(tier) }])),
  };
}

/** Why no stream can be restored into an account with this JWT. `now`: ms since 1970. Pure. */
export function whyClosed(jwt: string, now: number): Refusal | undefined {
  const { nbf = 0, nats }: Claims & { readonly nbf?: number } = claimsOf(jwt);
  const refuse = (code: string, text: string, change: string): Refusal => ({
    code,
    text: `the account's JWT ${text}`,
    hint: `Reissue the account JWT ${change}, and push it.`,
  });
  if (!accountWith(jwt)) return refuse("account-jetstream", "does not enable JetStream", "with JetStream limits");
  if (!(nats?.limits as JwtLimits | undefined)?.conn)
    return refuse("account-connections", "does not allow any connections", "with a connection limit of at least 2");
  if (nbf * 1_000 <= now) return undefined;
  return refuse(
    "account-start",
    `is not valid until ${timeText(new Date(nbf * 1_000).toISOString())}`,
    "without a start time",
  );
}

const limitsOf = (given: JwtLimits): AccountLimits => ({
  max_memory: given.mem_storage ?? 0,
  max_storage: given.disk_storage ?? 0,
  max_streams: given.streams ?? 0,
  max_consumers: given.consumer ?? 0,
  memory_max_stream_bytes: given.mem_max_stream_bytes,
  storage_max_stream_bytes: given.disk_max_stream_bytes,
  max_bytes_required: given.max_bytes_required ?? false,
});

/**
 * Describes the servers of a domain. A connection tells only of the server that it is made to, which may be the hub of
 * a leaf domain. Of several versions the oldest counts. Pure.
 */
export function withHosts(target: RestoreTarget, hosts: readonly Host[]): RestoreTarget {
  if (hosts.length === 0) return target;
  const version = combineVersions(hosts.flatMap((host) => parseServerVersion(host.version) ?? [])) ?? target.version;
  const clustered = hosts.filter(({ isClustered }) => isClustered);
  const clusters = new Set(clustered.flatMap(({ cluster }) => cluster ?? []));
  return { ...target, version, clustered: clustered.length > 0, clusters };
}
