import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { jsonIn } from "../formats/json/server-json.ts";
import { Lease } from "../repository/leases/lease.ts";
import { shardLeaseStore } from "../repository/leases/shard-lease.ts";
import { type Shard, shardText } from "../repository/snapshots/shard.ts";
import type { Store } from "../repository/store/store.ts";
import type { Report } from "./job-context.ts";
import { type AgentLease, optionalLease } from "./optional-lease.ts";

export interface AgentLeases {
  /** For the work on streams. Without shards, it is the repository's lease. */
  readonly own: AgentLease;
  /** The repository's lease, which one of the shards holds beside its own. Undefined without shards. */
  readonly whole: AgentLease | undefined;
}

/** `store` must not wait for a lease before it writes. */
export function agentLeases(store: Store, shard: Shard | undefined, report: Report): AgentLeases {
  const self = { host: hostname(), process: process.pid, id: randomBytes(8).toString("hex") };
  const holder = Buffer.from(JSON.stringify({ ...self, shard: shard && shardText(shard) }));
  const leaseIn = (place: Store): AgentLease =>
    optionalLease(new Lease(place, holder), store, ({ message, hint }) =>
      report(
        "warning",
        `failed to acquire or renew the leader lease; continuing without it, so two agents may be active at once: ${message}`,
        hint,
      ),
    );
  return shard
    ? { own: leaseIn(shardLeaseStore(store, shard)), whole: leaseIn(store) }
    : { own: leaseIn(store), whole: undefined };
}

/** Who holds a lease, for people. */
export function holderText(holder: Uint8Array | undefined): string {
  const other = jsonIn<{ host: string; process: number; shard?: string }>(Buffer.from(holder ?? []).toString());
  if (!other) return "still starting";
  return `PID ${other.process} on ${other.host}${other.shard ? `, shard ${other.shard}` : ""}`;
}
