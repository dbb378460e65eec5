import type { Msg } from "@nats-io/nats-core";
import { answerIn, gather, type SystemLink } from "./system-requests.ts";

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
  /** The size of its meta group, which includes servers that are down. */
  readonly metaSize?: number | undefined;
  readonly file: Space;
  readonly memory: Space;
}

interface Pong {
  readonly server: { id: string; name: string; ver: string; cluster?: string; domain?: string; tags?: string[] | null };
  readonly statsz?: {
    readonly jetstream?: {
      readonly config?: { readonly max_storage?: number; readonly max_memory?: number; readonly unique_tag?: string };
      readonly stats?: Readonly<Partial<Record<`${"" | "reserved_"}${"storage" | "memory"}`, number>>>;
      readonly meta?: { readonly cluster_size?: number };
    };
  };
}

/** Asks the servers how much room they have. `servers`: how many the site has. Throws what `gather` throws. */
export async function readHosts(link: SystemLink, servers: number): Promise<Host[]> {
  const answers = await gather(link, "$SYS.REQ.SERVER.PING", ({ length }) => (length >= servers ? 0 : link.timeoutMs));
  return hostsIn(answers);
}

/** The servers with JetStream among the answers to a PING. Pure. */
export function hostsIn(answers: readonly Msg[]): Host[] {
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
      metaSize: meta?.cluster_size,
      file: space("storage"),
      memory: space("memory"),
    };
  });
}
