import type { NatsConnection } from "@nats-io/nats-core";
import { aheadMs } from "../../jetstream/server-times.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown, isUnknown, type Known, type Unknown } from "../state/known.ts";
import type { ObservedHealthz, ObservedJetStream, ObservedServer } from "../state/observed-server.ts";
import { peerIdOf } from "../state/peer-id.ts";
import { askServer } from "./ask-servers.ts";
import type { HealthzAnswer, JszAnswer, StatszAnswer } from "./server-answers.ts";
import type { ServerView, SystemView } from "./system-view.ts";

/** The servers that answered. */
export function describeServers({ servers, askedAt, answeredAt }: SystemView): readonly ObservedServer[] {
  return servers.map((view) => describeServer(view, askedAt, answeredAt));
}

function describeServer({ ping, jsz, health }: ServerView, askedAt: number, answeredAt: number): ObservedServer {
  const { name, id, ver, cluster, domain, tags, time } = ping.server;
  return {
    name,
    peer: peerIdOf(name),
    answers: true,
    lastSeen: new Date(answeredAt).toISOString(),
    id,
    ...(ping.statsz?.start && { startedAt: ping.statsz.start }),
    version: ver,
    cluster: cluster ?? "",
    domain: domain || null,
    tags: tags ?? [],
    clockSkewMs: aheadMs(Date.parse(time), askedAt, answeredAt),
    jetstream: describeJetStream(ping, jsz),
    health: isUnknown(health) ? health : describeHealthz(health),
  };
}

function describeJetStream({ server, statsz }: StatszAnswer, jsz: Known<JszAnswer>): ObservedJetStream {
  const varz = statsz?.jetstream;
  const config = varz?.config;
  const stats = varz?.stats;
  const enabled = server.jetstream !== false && Boolean(config) && !(isKnown(jsz) && jsz.disabled === true);
  const maxStorage = config?.max_storage ?? 0;
  const usedStorage = amount(stats?.storage);
  const reservedStorage = amount(stats?.reserved_storage);
  const interval = config?.sync_always ? 0 : config?.sync_interval;
  return {
    enabled,
    maxStorage,
    maxMemory: config?.max_memory ?? 0,
    usedStorage,
    reservedStorage,
    freeStorage: Math.max(0, maxStorage - Math.max(usedStorage, reservedStorage)),
    haAssets: stats?.ha_assets ?? 0,
    streams: isKnown(jsz) ? (jsz.streams ?? 0) : jsz,
    consumers: isKnown(jsz) ? (jsz.consumers ?? 0) : 0,
    syncIntervalMs: interval === undefined ? { unseen: "not-told" } : interval / 1e6,
    uniqueTag: config?.unique_tag || null,
    pendingApi: varz?.meta?.pending ?? { unseen: "not-told" },
  };
}

/** Some versions report a negative amount as a huge unsigned number. */
function amount(value = 0): number {
  return value > 2 ** 62 ? 0 : value;
}

function describeHealthz({ status, error, errors }: HealthzAnswer): ObservedHealthz {
  // Sorted, because servers report them in any order, and a watch would take that for a change.
  const messages = errors?.map((failure) => failure.error).sort() ?? (error ? [error] : []);
  return { ok: status === "ok", errors: messages.length === 0 && status !== "ok" ? [status] : messages };
}

/**
 * A server that is known only from its peers or an earlier probe. `answers` is false if it did not respond, and unknown
 * if servers could not be queried. `why` fills every field that only the server itself could report.
 */
export function describeSilentServer(
  name: string,
  answers: Known<boolean>,
  why: Unknown,
  earlier: ObservedServer | undefined,
): ObservedServer {
  // What it reported before it fell silent is still the best that is known.
  const { version = why, cluster = why, domain = why, tags = why } = earlier ?? {};
  return {
    name,
    peer: peerIdOf(name),
    answers,
    lastSeen: earlier?.lastSeen ?? null,
    id: why,
    version,
    cluster,
    domain,
    tags,
    clockSkewMs: why,
    jetstream: why,
    health: why,
  };
}

interface VarzAnswer {
  readonly http_host?: string;
  readonly http_port?: number;
  readonly https_port?: number;
}

/** Where the servers listen for monitoring. Servers that do not answer are left out; their errors are never thrown. */
export async function monitoringPorts(
  system: NatsConnection,
  { servers }: Probe,
  timeoutMs = 2_000,
): Promise<readonly MonitoringPort[]> {
  const requests = servers.map(async ({ name, id }): Promise<readonly MonitoringPort[]> => {
    const varz = isKnown(id) ? await askServer<VarzAnswer>(system, id, "VARZ", { body: {}, timeoutMs }) : id;
    if (!isKnown(varz)) return [];
    const { http_host: host = "", http_port: http = 0, https_port: https = 0 } = varz;
    return [http, https].filter((port) => port > 0).map((port) => ({ server: name, host: host || "0.0.0.0", port }));
  });
  return (await Promise.all(requests)).flat();
}

export interface MonitoringPort {
  readonly server: string;
  /** The address that it listens on: "0.0.0.0" means all addresses. */
  readonly host: string;
  readonly port: number;
}
