import { LeaseObjects } from "../../repository/leases/lease-objects.ts";
import { shardLeaseStore, shardWord } from "../../repository/leases/shard-lease.ts";
import type { Shard } from "../../repository/snapshots/shard.ts";
import type { Store } from "../../repository/store/store.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { newestTime } from "../../time/newest-time.ts";
import type { Failure } from "./alarm.ts";

/** What the agent of a shard tells the others. It writes a new report when something in it changes. */
export interface ShardReport extends Shard {
  readonly host: string;
  /** When this agent took the shard; RFC 3339. */
  readonly startedAt: string;
  /** Why its last backup or its last drill failed. */
  readonly failures: { readonly backup?: Failure | undefined; readonly drill?: Failure | undefined };
  /** The last request for a backup that it has carried out: when that was made, and what came of it. */
  readonly answered?: { readonly request: string; readonly at: string; readonly ok: boolean } | undefined;
}

export interface ShardState extends Shard {
  /** An agent had its lease when the repository was read. */
  readonly isRunning: boolean;
  /** When an agent last had its lease; RFC 3339; null: never. */
  readonly seenAt: string | null;
  /** Since when it is missed, if it does not run. That is never before the last start of another shard. */
  readonly missedSince: string;
  /** Undefined: it has never run. */
  readonly report: ShardReport | undefined;
}

export const shardKind = (shard: Shard): `shard-${string}` => `shard-${shardWord(shard)}`;

export const isShardKind = (kind: string): kind is `shard-${string}` => /^shard-\d+-of-\d+$/.test(kind);

interface NewestReports {
  readonly targets?: { readonly at: string; readonly content: { readonly shards?: number | undefined } };
  readonly [shard: `shard-${string}`]: { readonly content: ShardReport } | undefined;
}

/** Finds out which shards of agents run, from their leases. */
export class ShardReader {
  readonly #store: Store;
  /** They remember where the last listing ended. */
  readonly #leases = new Map<string, LeaseObjects>();

  constructor(store: Store) {
    this.#store = store;
  }

  /**
   * All shards of the number that counts; undefined if the agents have no shards. While the number is being changed,
   * shards of two numbers run. Then a complete set counts, or else the one that began last. Throws the store's errors.
   */
  async read(newest: NewestReports, now: Date): Promise<readonly ShardState[] | undefined> {
    const { at = "", content: { shards: promised } = {} } = newest.targets ?? {};
    if (promised === undefined) return undefined;
    const reports = Object.keys(newest).flatMap((kind) => (isShardKind(kind) && newest[kind]?.content) || []);
    const newestFirst = reports.toSorted((a, b) => (a.startedAt < b.startedAt ? 1 : -1));
    const recent = [...new Set(newestFirst.map(({ count }) => count))].slice(0, 2);
    let found: readonly ShardState[] | undefined;
    for (const count of new Set([...recent, promised])) {
      const own = reports.filter((one) => one.count === count);
      const states = await this.#states(count, own, own[0] ? "" : at, now);
      if (states.every(({ isRunning }) => isRunning)) return states;
      if (count === promised || states.some(({ isRunning }) => isRunning)) found ??= states;
    }
    return found;
  }

  async #states(count: number, reports: readonly ShardReport[], since: string, now: Date): Promise<ShardState[]> {
    const began = newestTime([since, ...reports.map(({ startedAt }) => startedAt)]);
    const states: ShardState[] = [];
    await inParallel([...Array(count).keys()], 8, async (index) => {
      const report = reports.find((one) => one.index === index);
      const last = await this.#leasesOf({ index, count }).lastHeld(now);
      const seenAt = last?.seenAt ?? report?.startedAt ?? null;
      // Without leases to look at, only late backups show that a shard has stopped.
      const isRunning = last?.isRunning ?? !!report;
      states[index] = { index, count, isRunning, seenAt, missedSince: newestTime([began, seenAt ?? ""]), report };
    });
    return states;
  }

  #leasesOf(shard: Shard): LeaseObjects {
    const leases = this.#leases.get(shardWord(shard)) ?? new LeaseObjects(shardLeaseStore(this.#store, shard));
    this.#leases.set(shardWord(shard), leases);
    return leases;
  }
}
