import { Flag } from "../../hints/flag.ts";
import { answerIn, gather, type SystemLink } from "../../jetstream/accounts/system-requests.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { countText, formatBytes, nameList } from "../../text/text.ts";
import type { Refusal } from "../plan/restore-plan.ts";
import type { DomainRoom } from "./site-plan.ts";

interface Space {
  readonly most: number;
  used: number;
  /** By `max_bytes`. */
  reserved: number;
}

/** A server with JetStream. */
export interface Host {
  readonly id: string;
  readonly name: string;
  readonly version: string;
  readonly cluster: string | null;
  readonly domain: string | null;
  readonly tags: readonly string[];
  /** No two replicas may share the tag that begins with this. */
  readonly uniqueTag: string | null;
  /** False for a server that has no meta group. It takes no replicas, and ignores placement. */
  readonly isClustered: boolean;
  readonly file: Space;
  readonly memory: Space;
}

interface Pong {
  readonly server: { id: string; name: string; ver: string; cluster?: string; domain?: string; tags?: string[] | null };
  readonly statsz?: {
    readonly jetstream?: {
      readonly config?: { readonly max_storage?: number; readonly max_memory?: number; readonly unique_tag?: string };
      readonly stats?: Readonly<Partial<Record<`${"" | "reserved_"}${"storage" | "memory"}`, number>>>;
      readonly meta?: object;
    };
  };
}

/** Asks the servers how much room they have. `servers`: how many the site has. Throws what `gather` throws. */
export async function readHosts(link: SystemLink, servers: number): Promise<Host[]> {
  const answers = await gather(link, "$SYS.REQ.SERVER.PING", ({ length }) => (length >= servers ? 0 : link.timeoutMs));
  return answers.map(answerIn<Pong>).flatMap(({ server, statsz }): Host | [] => {
    const { config, stats = {}, meta } = statsz?.jetstream ?? {};
    const space = (kind: "storage" | "memory"): Space => ({
      most: config?.[`max_${kind}`] ?? 0,
      used: stats[kind] ?? 0,
      reserved: stats[`reserved_${kind}`] ?? 0,
    });
    if (!config) return [];
    return {
      id: server.id,
      name: server.name,
      version: server.ver,
      tags: server.tags ?? [],
      cluster: server.cluster || null,
      domain: server.domain || null,
      uniqueTag: config.unique_tag || null,
      isClustered: Boolean(meta),
      file: space("storage"),
      memory: space("memory"),
    };
  });
}

/** What one stream needs. */
export interface Demand {
  readonly key: string;
  readonly config: StreamConfig;
  readonly bytes: number;
  /** It exists, so its `max_bytes` is reserved already. */
  readonly exists?: boolean | undefined;
  /** It gets only what the others leave. */
  readonly isLast?: boolean | undefined;
}

export interface PlannedRoom {
  readonly room: DomainRoom;
  /** Why a stream has no place, by its key. */
  readonly refusals: ReadonlyMap<string, Refusal>;
  /** What the fullest server can still reserve on disk afterwards. */
  readonly unreservedBytes: number;
}

/**
 * Places the streams of one domain on its servers, the largest first. The servers choose by themselves later, so this
 * shows only that there is a way. Pure.
 */
export function planCapacity(domain: string | null, given: readonly Host[], demands: readonly Demand[]): PlannedRoom {
  const hosts = structuredClone(given);
  const total = (kind: "file" | "memory"): DomainRoom["file"] => ({
    needed: demands.reduce((sum, one) => sum + (kindOf(one) === kind ? sizeOf(one) * replicasOf(one) : 0), 0),
    free: hosts.reduce((sum, host) => sum + freeIn(host[kind]), 0),
  });
  const room = { domain, servers: hosts.map(({ name }) => name).sort(), file: total("file"), memory: total("memory") };
  const refusals = new Map<string, Refusal>();
  for (const demand of demands.toSorted(
    (a, b) => Number(a.isLast ?? 0) - Number(b.isLast ?? 0) || sizeOf(b) - sizeOf(a),
  )) {
    const refusal = hosts.length === 0 ? noServer(domain) : place(demand, hosts);
    if (refusal) refusals.set(demand.key, refusal);
  }
  const withDisk = hosts.filter(({ file }) => file.most > 0);
  return { room, refusals, unreservedBytes: Math.min(...withDisk.map(({ file }) => file.most - file.reserved)) };
}

const kindOf = ({ config }: Demand): "file" | "memory" => (config.storage === "memory" ? "memory" : "file");
const replicasOf = ({ config }: Demand): number => Math.max(1, config.num_replicas ?? 1);
const reserveOf = ({ config, exists }: Demand): number => (exists ? 0 : Math.max(0, config.max_bytes ?? 0));
const sizeOf = (demand: Demand): number => Math.max(demand.bytes, reserveOf(demand));
const freeIn = ({ most, used, reserved }: Space): number => Math.max(0, most - Math.max(used, reserved));

const noServer = (domain: string | null): Refusal => ({
  code: "site-domain",
  text: `no server has JetStream ${domain === null ? "enabled without a domain" : `enabled in domain ${domain}`}`,
  hint: "Start the servers with their original JetStream domain. Leaf nodes also require a system account connection.",
});

/** Source: nats-server server/jetstream_cluster.go (`selectPeerGroup`). */
function place(demand: Demand, hosts: readonly Host[]): Refusal | undefined {
  const kind = kindOf(demand);
  const replicas = replicasOf(demand);
  const { cluster, tags = [] } = (hosts.some(({ isClustered }) => isClustered) && demand.config.placement) || {};
  const choose = (among: readonly Host[]): readonly Host[] | undefined =>
    [...Map.groupBy(among, (host) => (host.isClustered ? host.cluster : host.id)).values()]
      .map((group) => apart(group, tags).slice(0, replicas))
      .find(({ length }) => length === replicas);
  const inCluster = hosts.filter((host) => !cluster || host.cluster === cluster);
  if (inCluster.length === 0) {
    return {
      code: "site-cluster",
      text: `no servers found in cluster ${cluster}`,
      hint: `Rename the cluster to ${cluster}, or pass ${Flag.cluster} or ${Flag.dropPlacement}.`,
    };
  }
  if (!choose(inCluster)) {
    const text = `the stream requires ${countText(replicas, "server")} in one cluster${hosts[0]?.uniqueTag ? ", each with a different unique_tag value" : ""}`;
    return { code: "site-servers", text, hint: `Start more servers, or pass ${Flag.replicas} with a smaller number.` };
  }
  const tagged = inCluster.filter((host) => tags.every((tag) => hasTag(host, tag)));
  if (!choose(tagged)) {
    const text = `the stream requires ${countText(replicas, "server")} with ${nameList(tags.map((tag) => `the tag ${tag}`))}, but the site has ${tagged.length}`;
    return {
      code: "site-tags",
      text,
      hint: `Pass ${Flag.dropPlacement} to restore without the tags, or ${Flag.tag} to replace them. Or add the tags to server_tags.`,
    };
  }
  const holds = ({ [kind]: { most, used, reserved } }: Host): boolean =>
    used + demand.bytes <= most && reserved + reserveOf(demand) <= most;
  const chosen = choose(tagged.filter(holds).sort((a, b) => freeIn(b[kind]) - freeIn(a[kind])));
  if (!chosen) {
    const [where, setting] =
      kind === "file" ? ["file storage", "max_file_store"] : ["memory storage", "max_memory_store"];
    const text = `not enough ${where} on the servers (${formatBytes(sizeOf(demand))} required)`;
    return { code: "site-space", text, hint: `Raise ${setting}, or start more servers.` };
  }
  for (const { [kind]: space } of chosen) {
    space.used += demand.bytes;
    space.reserved += reserveOf(demand);
  }
  return undefined;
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
