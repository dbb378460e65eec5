import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { applyPlacement } from "../plan/apply-placement.ts";
import type { Choices } from "../plan/choices.ts";
import { hasPlacement, type ResolvedTarget, type StreamAddress } from "../plan/stream-address.ts";

/** An account in one domain of one site. */
export interface AccountLocation {
  readonly site: string | undefined;
  /** See `accountIdentity`. The account is empty if the server does not report it. */
  readonly identity: string;
}

/** The servers that a restore writes to. */
export interface Destination extends AccountLocation {
  /** The cluster in which the server creates a stream without a placement. Undefined: a single server, or unknown. */
  readonly defaultCluster: string | undefined;
  /** The clusters that are known to be available. */
  readonly clusters: ReadonlySet<string>;
}

export interface StreamToResolve {
  /** The name that the restored stream gets. */
  readonly name: string;
  /** The stream that has this name now. */
  readonly live: StreamInfo | undefined;
  /** The backup's configuration. It matters only in a cluster. */
  readonly config: StreamConfig | undefined;
  /** The cluster that had the stream when it was backed up. */
  readonly backupCluster: string | undefined;
  /** Undefined for a backup that does not record its account. */
  readonly origin: (AccountLocation & { readonly stream: string }) | undefined;
}

/** A live stream stays where it is. A missing one returns to the cluster of its backup. Pure. */
export const homeClusterOf = ({ live, backupCluster }: StreamToResolve): string | undefined =>
  live?.cluster?.name || backupCluster;

/** Decides where one stream is restored. Every restore gets its address here. Pure. */
export function resolveTarget(stream: StreamToResolve, destination: Destination, choices: Choices): ResolvedTarget {
  const { defaultCluster, clusters } = destination;
  const home = homeClusterOf(stream);
  const isHomeAvailable = home !== undefined && clusters.has(home);
  const config = placedConfig(stream, choices);
  const unplacedCluster = isHomeAvailable ? home : defaultCluster;
  // With tags alone, the server chooses among all clusters that have them.
  const cluster = hasPlacement(config) ? config.placement?.cluster || undefined : unplacedCluster;
  const isClustered = clusters.size > 0;
  const target = addressOf(destination, stream.name, isClustered ? cluster : undefined);
  const source = stream.origin && addressOf(stream.origin, stream.origin.stream, stream.backupCluster);
  const isSameSite = source === undefined || source.site === target.site;
  const mayLeaveHome = isSameSite && defaultCluster !== undefined && home !== undefined && home !== defaultCluster;
  return {
    target,
    source: source && differs(source, target) ? source : undefined,
    // With several clusters, the connection that sends the backup may lead to any of them.
    pinnedCluster: isHomeAvailable && clusters.size > 1 ? home : undefined,
    warnings: mayLeaveHome ? clusterWarnings(config, { home, defaultCluster, isHomeAvailable }) : [],
  };
}

function placedConfig({ live, config }: StreamToResolve, choices: Choices): Pick<StreamConfig, "placement"> {
  const keptConfig = choices.ifExists === "merge" || choices.ifExists === "skip" ? live?.config : undefined;
  const placed: Record<string, unknown> = { placement: (choices.config ?? keptConfig ?? config)?.placement };
  applyPlacement(placed, choices, []);
  return placed;
}

function clusterWarnings(
  config: Pick<StreamConfig, "placement">,
  { home, defaultCluster, isHomeAvailable }: { home: string; defaultCluster: string; isHomeAvailable: boolean },
): string[] {
  if (config.placement?.cluster) return [];
  if (!hasPlacement(config))
    return isHomeAvailable ? [] : [`cluster ${home} did not respond, so the stream is restored in ${defaultCluster}`];
  const keep = shellCommand`${Flag.cluster} ${home}`;
  return isHomeAvailable
    ? [`placement tags may move the stream out of cluster ${home}. To prevent this, pass ${keep}`]
    : [];
}

function addressOf({ site, identity }: AccountLocation, stream: string, cluster: string | undefined): StreamAddress {
  const { account, domain } = splitIdentity(identity);
  return { site: site ?? null, domain, account: account || null, stream, cluster: cluster ?? null };
}

/** An unknown account or cluster is not a difference. */
function differs(source: StreamAddress, target: StreamAddress): boolean {
  const differsIfKnown = (key: "account" | "cluster"): boolean =>
    source[key] !== null && target[key] !== null && source[key] !== target[key];
  const hasOtherName =
    source.site !== target.site || source.domain !== target.domain || source.stream !== target.stream;
  return hasOtherName || differsIfKnown("account") || differsIfKnown("cluster");
}
