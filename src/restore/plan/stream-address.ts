import type { StreamConfig } from "../../jetstream/api-types.ts";
import { shortCommaList } from "../../text/text.ts";

/** Where a stream lives. A part is null if it does not apply or is unknown. */
export interface StreamAddress {
  /** The site's name in the repository. */
  readonly site: string | null;
  /** The JetStream domain. */
  readonly domain: string | null;
  /** The account's public key in operator mode, otherwise its name. */
  readonly account: string | null;
  readonly stream: string;
  readonly cluster: string | null;
}

export interface Addresses {
  /** Where the stream is restored. */
  readonly target: StreamAddress;
  /** Where its backup was taken. Omitted if that is the target, or unknown. */
  readonly source?: StreamAddress | undefined;
}

export interface ResolvedTarget extends Addresses {
  /** The stream's home cluster, if the server must be told to use it: see {@link pinToHomeCluster}. */
  readonly pinnedCluster?: string | undefined;
  readonly warnings: readonly string[];
}

export const hasPlacement = ({ placement }: Pick<StreamConfig, "placement">): boolean =>
  Boolean(placement?.cluster || placement?.tags?.length);

/**
 * A supercluster creates a stream without a placement in the cluster of the client. So the request that creates the
 * stream names its home cluster. The next update removes that placement, which does not move the stream. Returns `config`
 * itself if no pin is needed. Pure.
 */
export function pinToHomeCluster(config: StreamConfig, cluster: string | undefined): StreamConfig {
  return cluster === undefined || hasPlacement(config) ? config : { ...config, placement: { cluster } };
}

/** Adds the resolved addresses and their warnings to a plan. Pure. */
export function withAddresses<Plan extends { readonly warnings: readonly string[] }>(
  plan: Plan,
  resolved: ResolvedTarget | undefined,
): Plan & Partial<Addresses> {
  if (resolved === undefined) return plan;
  const { target, source, warnings } = resolved;
  return { ...plan, target, ...(source && { source }), warnings: [...plan.warnings, ...warnings] };
}

/** "site prod, account BANK, domain edge, cluster west". Pure. */
export function locationText({ site, account, domain, cluster }: StreamAddress): string {
  const parts = Object.entries({ site, account, domain, cluster }).filter(([, value]) => value !== null);
  return parts.map(([label, value]) => `${label} ${value}`).join(", ") || "the connected account";
}

/**
 * "Target: ..." lines, each after its "Source: ..." if that differs. Streams are named only if their locations differ, and
 * sites only if a restore goes from one to another. Pure.
 */
export function addressLines(
  streams: readonly { readonly [Key in keyof Addresses]?: Addresses[Key] | undefined }[],
): string[] {
  const groups = new Map<string, { readonly source: string; readonly target: string; readonly names: string[] }>();
  for (const addresses of streams) {
    if (addresses.target === undefined) continue;
    const crossesSites = addresses.source !== undefined && addresses.source.site !== addresses.target.site;
    const describe = (address: StreamAddress): string =>
      locationText(crossesSites ? address : { ...address, site: null });
    const target = describe(addresses.target);
    const source = addresses.source ? describe(addresses.source) : target;
    const group = groups.get(`${source}\n${target}`) ?? { source, target, names: [] };
    group.names.push(addresses.target.stream);
    groups.set(`${source}\n${target}`, group);
  }
  return [...groups.values()].flatMap(({ source, target, names }) => [
    ...(source === target ? [] : [`Source: ${source}`]),
    `Target: ${target}${groups.size > 1 ? ` (${shortCommaList(names)})` : ""}`,
  ]);
}

/** Finds the lines of {@link addressLines} among others. Pure. */
export const isAddressLine = (line: string): boolean => line.startsWith("Source: ") || line.startsWith("Target: ");
