import type { NatsConnection } from "@nats-io/nats-core";
import { clockOf } from "../../system/context.ts";
import { pause } from "../../system/until.ts";
import { readLedgerFile } from "../ledger/ledger-file.ts";
import { defaultGapMs, type ObserveOptions, observeCluster } from "../observe/observe-cluster.ts";
import { ProbeHistory } from "../observe/probe-history.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import type { ClusterState, Probe } from "../state/cluster-state.ts";
import type { RecoveryOptions, RecoveryRequest } from "./recovery-request.ts";

/**
 * The gap between two probes after a change that the meta leader committed, in ms.
 *
 * The default gap of 12 s exposes a partitioned leader that still claims to lead. A commit proves that the leader has a
 * quorum, so this gap only has to let requests in flight settle.
 */
export const committedGapMs = 2_000;

/**
 * Steps that the meta leader does not commit: after them, the next plan needs two probes with the full gap between
 * them.
 */
const uncommittedKinds: ReadonlySet<PlanStep["kind"]> = new Set([
  "back-up-first",
  "salvage",
  "step-down",
  "meta-rescue",
]);

/** The gap that the two probes of the next plan need after this step. */
export const gapAfter = ({ kind }: PlanStep): number => (uncommittedKinds.has(kind) ? defaultGapMs : committedGapMs);

export interface Observers extends Pick<RecoveryRequest, "account" | "others" | "unopened" | "jwts" | "earlier"> {
  /** Undefined: only the account's own streams are visible. */
  readonly system: NatsConnection | undefined;
  /** The file of the ledger that the probes are merged into. */
  readonly ledger?: string | undefined;
}

/**
 * Takes the probes of a recovery, one after the other. A cluster state consists of the newest probe and an older one.
 */
export class ClusterObserver {
  readonly #connections: Pick<ObserveOptions, "account" | "others" | "unopened" | "jwts" | "system">;
  readonly #options: RecoveryOptions;
  readonly #ledgerPath: string | undefined;
  readonly #history = new ProbeHistory();
  /** The probe that is being taken, and the one that starts after it. */
  #running: Promise<Probe> | undefined;
  #queued: Promise<Probe> | undefined;

  constructor({ account, others, unopened, jwts, system, earlier, ledger }: Observers, options: RecoveryOptions) {
    this.#connections = { account: account?.api, others: others?.map(({ api }) => api), unopened, jwts, system };
    this.#options = options;
    this.#ledgerPath = ledger;
    if (earlier) this.#history.add(earlier);
  }

  /** The newest probe. Undefined if there is none yet. */
  get last(): Probe | undefined {
    return this.#history.last;
  }

  /**
   * Takes a probe. Callers that ask while one is being taken all get the next one. Throws CANCELLED, or the signal's
   * reason.
   */
  probe(): Promise<Probe> {
    if (this.#running === undefined) return this.#startProbe();
    const startQueued = (): Promise<Probe> => {
      this.#queued = undefined;
      return this.#startProbe();
    };
    this.#queued ??= this.#running.then(startQueued, startQueued);
    return this.#queued;
  }

  #startProbe(): Promise<Probe> {
    const running = this.#probeAndRecord().finally(() => {
      if (this.#running === running) this.#running = undefined;
    });
    this.#running = running;
    return running;
  }

  async #probeAndRecord(): Promise<Probe> {
    const probe = await this.queryServers();
    this.#history.add(probe);
    return probe;
  }

  /** The network part of {@link probe}. Tests replace it to script a cluster. */
  async queryServers(): Promise<Probe> {
    const { signal, clock } = this.#options;
    const earlier = this.last;
    const ledger = this.#ledgerPath === undefined ? undefined : await readLedgerFile(this.#ledgerPath);
    return await observeCluster({ ...this.#connections, ledger, earlier, brief: earlier !== undefined, signal, clock });
  }

  /**
   * A new probe together with one that is at least `gapMs` old. Waits if there is none yet. The older probe is as
   * recent as the gap allows, because older ones may show a state that was changed on purpose.
   */
  async clusterState(gapMs = defaultGapMs): Promise<ClusterState> {
    const first = this.#history.first ?? (await this.probe());
    const remainingMs = (): number => Date.parse(first.takenAt) + gapMs - clockOf(this.#options).now();
    if (remainingMs() > 0) this.#options.onEvent?.({ kind: "looking", waitMs: remainingMs() });
    // A timer can end 1 ms early. The first probe would then be too young to count.
    while (remainingMs() > 0) await pause(this.#options, remainingMs());
    return this.#history.clusterState(await this.probe(), gapMs);
  }
}
