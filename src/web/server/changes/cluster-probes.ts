import { observersOf } from "../../../cluster/apply/cluster-session.ts";
import { findLedgerPath } from "../../../cluster/ledger/find-ledger-path.ts";
import { readLedgerFile } from "../../../cluster/ledger/ledger-file.ts";
import { observeCluster } from "../../../cluster/observe/observe-cluster.ts";
import { clusterStateOf } from "../../../cluster/state/cluster-state.ts";
import { emptyLedger } from "../../../cluster/state/ledger.ts";
import type { Clock } from "../../../system/clock.ts";
import { findStatePath } from "../../../system/state-directory.ts";
import type { ClusterPicture, LiveClusterPicture } from "../api.ts";
import { standaloneDocument } from "../documents/cluster-document.ts";
import { clusterPicture } from "../documents/cluster-picture.ts";
import type { Servers } from "./servers.ts";
import { SharedCalls } from "./shared-calls.ts";

/** The minimum pause between two probes, however many people are watching. */
const pauseMs = 3_000;
/** A plan also depends on backups and on elapsed time, which a probe does not show. */
const replanMs = 60_000;

interface Probe {
  /** Rejected if the probe failed, so that failures are rate-limited too. */
  readonly picture: Promise<ClusterPicture>;
  /** By the monotonic clock. */
  readonly startedAt: number;
  readonly endedAt: number;
}

/** Probes the cluster on demand, once for all viewers. */
export class ClusterProbes {
  readonly #servers: Servers;
  readonly #clock: Clock;
  readonly #calls = new SharedCalls<Probe>();
  #last: Probe | undefined;
  #revision = { number: 0, health: "", at: Number.NEGATIVE_INFINITY };

  constructor(servers: Servers, clock: Clock) {
    this.#servers = servers;
    this.#clock = clock;
  }

  /** See `LiveClusterPicture.revision`. */
  get revision(): number {
    return this.#revision.number;
  }

  /** Throws what connecting throws. */
  async picture(signal: AbortSignal): Promise<LiveClusterPicture> {
    const last = this.#last;
    const isFresh = last && this.#clock.monotonic() - last.endedAt < pauseMs;
    const probe = isFresh ? last : await this.#calls.run("", signal, (shared) => this.#probe(shared));
    const picture = await probe.picture;
    return { ...picture, revision: this.revision, ageMs: Math.round(this.#clock.monotonic() - probe.startedAt) };
  }

  async #probe(signal: AbortSignal): Promise<Probe> {
    const startedAt = this.#clock.monotonic();
    const picture = this.#observe(signal);
    const observed = await picture.catch(() => undefined);
    const probe = { picture, startedAt, endedAt: this.#clock.monotonic() };
    if (signal.aborted) return probe;
    this.#last = probe;
    const rows = observed ? [...observed.servers, ...(observed.streams ?? [])] : [];
    const health = JSON.stringify(rows.map(({ name, state }) => `${name} ${state}`).sort());
    if (health !== this.#revision.health || startedAt - this.#revision.at >= replanMs)
      this.#revision = { number: this.revision + 1, health, at: startedAt };
    return probe;
  }

  async #observe(signal: AbortSignal): Promise<ClusterPicture> {
    await using session = await this.#servers.openCluster(signal);
    const server = (session.system ?? session.account?.connection)?.info;
    if (!server?.cluster) return { servers: server ? standaloneDocument(server).servers : [] };
    const probe = await observeCluster({ ...observersOf(session), signal });
    const ledger = findStatePath("clusters") ? await readLedgerFile(await findLedgerPath(server.cluster)) : undefined;
    return clusterPicture(clusterStateOf(probe, null), ledger ?? emptyLedger);
  }
}
