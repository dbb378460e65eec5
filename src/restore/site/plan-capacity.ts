import type { Host } from "../../jetstream/accounts/read-hosts.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { formatBytes } from "../../text/text.ts";
import { findPlacement } from "../plan/find-placement.ts";
import type { Refusal } from "../plan/restore-plan.ts";
import type { DomainRoom } from "./site-plan.ts";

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
const freeIn = ({ most, used, reserved }: Host["file"]): number => Math.max(0, most - Math.max(used, reserved));

const noServer = (domain: string | null): Refusal => ({
  code: "site-domain",
  text: `no server has JetStream ${domain === null ? "enabled without a domain" : `enabled in domain ${domain}`}`,
  hint: "Start the servers with their original JetStream domain. Leaf nodes also require a system account connection.",
});

function place(demand: Demand, hosts: readonly Host[]): Refusal | undefined {
  const kind = kindOf(demand);
  const { refusal, eligible, choose } = findPlacement(demand.config, hosts);
  if (refusal) return refusal;
  const holds = ({ [kind]: { most, used, reserved } }: Host): boolean =>
    used + demand.bytes <= most && reserved + reserveOf(demand) <= most;
  const chosen = choose(eligible.filter(holds).sort((a, b) => freeIn(b[kind]) - freeIn(a[kind])));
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
