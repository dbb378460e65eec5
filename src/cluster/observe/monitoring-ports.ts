import type { NatsConnection } from "@nats-io/nats-core";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import { askServer } from "./ask-servers.ts";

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
  const asked = servers.map(async ({ name, id }): Promise<readonly MonitoringPort[]> => {
    const varz = isKnown(id) ? await askServer<VarzAnswer>(system, id, "VARZ", { body: {}, timeoutMs }) : id;
    if (!isKnown(varz)) return [];
    const { http_host: host = "", http_port: http = 0, https_port: https = 0 } = varz;
    return [http, https].filter((port) => port > 0).map((port) => ({ server: name, host: host || "0.0.0.0", port }));
  });
  return (await Promise.all(asked)).flat();
}

export interface MonitoringPort {
  readonly server: string;
  /** The address that it listens on: "0.0.0.0" means all addresses. */
  readonly host: string;
  readonly port: number;
}
