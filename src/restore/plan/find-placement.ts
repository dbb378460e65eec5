import { Flag } from "../../hints/flag.ts";
import type { Host } from "../../jetstream/accounts/read-hosts.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { countText, nameList } from "../../text/text.ts";
import type { Findings } from "./plan-checks.ts";
import type { Refusal, RestoreTarget } from "./restore-plan.ts";
import { hasPlacement } from "./stream-address.ts";

interface Placement {
  /** Set if the servers cannot host the stream, however much space they have. */
  readonly refusal: Refusal | undefined;
  /** The servers that have the stream's cluster and tags. */
  readonly eligible: readonly Host[];
  /** Picks a server for each replica, if there are enough. */
  readonly choose: (among: readonly Host[]) => readonly Host[] | undefined;
}

/** Source: nats-server server/jetstream_cluster.go (`selectPeerGroup`). Pure. */
export function findPlacement(config: StreamConfig, hosts: readonly Host[]): Placement {
  const replicas = Math.max(1, config.num_replicas ?? 1);
  const { cluster, tags = [] } = (hosts.some(({ isClustered }) => isClustered) && config.placement) || {};
  const choose: Placement["choose"] = (among) =>
    [...Map.groupBy(among, (host) => (host.isClustered ? host.cluster : host.id)).values()]
      .map((group) => apart(group, tags).slice(0, replicas))
      .find(({ length }) => length === replicas);
  const inCluster = hosts.filter((host) => !cluster || host.cluster === cluster);
  const eligible = inCluster.filter((host) => tags.every((tag) => hasTag(host, tag)));
  const refuse = (code: string, text: string, hint: string): Placement => ({
    refusal: { code, text, hint },
    eligible,
    choose,
  });
  const requires = `the stream requires ${countText(replicas, "server")}`;
  if (inCluster.length === 0) {
    const hint = `Rename the cluster to ${cluster}, or pass ${Flag.cluster} or ${Flag.dropPlacement}.`;
    return refuse("site-cluster", `no servers found in cluster ${cluster}`, hint);
  }
  if (!choose(inCluster)) {
    const text = `${requires} in one cluster${hosts[0]?.uniqueTag ? ", each with a different unique_tag value" : ""}`;
    return refuse("site-servers", text, `Start more servers, or pass ${Flag.replicas} with a smaller number.`);
  }
  if (!choose(eligible)) {
    const text = `${requires} with ${nameList(tags.map((tag) => `the tag ${tag}`))}, but the site has ${eligible.length}`;
    const hint = `Pass ${Flag.dropPlacement} to restore without the tags, or ${Flag.tag} to replace them. Or add the tags to server_tags.`;
    return refuse("site-tags", text, hint);
  }
  return { refusal: undefined, eligible, choose };
}

/** A server that did not respond may have the cluster or the tags, so only a complete list causes a refusal. Pure. */
export function checkPlacement(config: StreamConfig, { hosts = [] }: Pick<RestoreTarget, "hosts">): Findings {
  const refusal = hosts.length > 0 && hasPlacement(config) ? findPlacement(config, hosts).refusal : undefined;
  if (refusal === undefined) return { refusals: [], warnings: [] };
  if (hosts.every(({ metaSize = 0 }) => metaSize > 0 && metaSize <= hosts.length))
    return { refusals: [refusal], warnings: [] };
  const warning = `cannot verify the stream's placement, because some servers did not respond and the others do not satisfy it. If the restore fails, pass ${Flag.dropPlacement}`;
  return { refusals: [], warnings: [warning] };
}

function hasTag({ tags }: Host, wanted: string): boolean {
  const has = (tag: string): boolean => tags.some((own) => own.toLowerCase() === tag.toLowerCase());
  return wanted.startsWith("!") ? !has(wanted.slice(1)) : has(wanted);
}

/** The first server for each value of the unique tag. A placement that names such a tag lifts the rule. */
function apart(hosts: readonly Host[], placed: readonly string[]): readonly Host[] {
  const prefix = hosts[0]?.isClustered ? hosts[0].uniqueTag?.toLowerCase() : undefined;
  if (!prefix || placed.some((tag) => tag.toLowerCase().startsWith(prefix))) return hosts;
  const byValue = Map.groupBy(hosts, ({ tags }) => tags.find((tag) => tag.toLowerCase().startsWith(prefix)));
  return [...byValue].flatMap(([value, [first]]) => (value === undefined || !first ? [] : [first]));
}
