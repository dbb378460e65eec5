import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { observeCluster } from "../observe/observe-cluster.ts";
import { defaultGapMs } from "../observe/read-cluster-state.ts";
import { SampleTrail } from "../observe/sample-trail.ts";
import type { ClusterState, Sample } from "../state/cluster-state.ts";

/**
 * The gap between two samples after a change that the meta leader committed, in ms. The usual gap is 12 s, because a
 * leader that was cut off claims to lead for longer than a leader takes to miss a follower. A leader that has just
 * committed a change was not cut off: a quorum answered it. Requests in flight settle within this shorter gap.
 */
export const committedGapMs = 2_000;

export interface ClusterObserverOptions {
  readonly account: JetStreamApi | undefined;
  /** Further accounts. */
  readonly others?: readonly JetStreamApi[] | undefined;
  /** Undefined: only the account's own streams are visible. */
  readonly system: NatsConnection | undefined;
  readonly earlier: Sample | undefined;
  readonly signal: AbortSignal | undefined;
  readonly onWait: (ms: number) => void;
}

/** Takes the samples of a recovery, one after the other. A cluster state consists of the newest sample and an older one. */
export class ClusterObserver {
  readonly #options: ClusterObserverOptions;
  readonly #trail = new SampleTrail();
  /** The sample that is being taken, and the one that starts after it. */
  #running: Promise<Sample> | undefined;
  #next: Promise<Sample> | undefined;

  constructor(options: ClusterObserverOptions) {
    this.#options = options;
    if (options.earlier) this.#trail.add(options.earlier);
  }

  /** The newest sample. Undefined if there is none yet. */
  get last(): Sample | undefined {
    return this.#trail.last;
  }

  /**
   * Takes a sample. Callers that ask while one is being taken all get the next one. Throws CANCELLED, or the signal's
   * reason.
   */
  look(): Promise<Sample> {
    if (this.#running === undefined) return this.#begin();
    const begin = (): Promise<Sample> => {
      this.#next = undefined;
      return this.#begin();
    };
    this.#next ??= this.#running.then(begin, begin);
    return this.#next;
  }

  #begin(): Promise<Sample> {
    const running = this.#once().finally(() => {
      if (this.#running === running) this.#running = undefined;
    });
    this.#running = running;
    return running;
  }

  async #once(): Promise<Sample> {
    const { account, others, system, signal } = this.#options;
    const earlier = this.last;
    const sample = await observeCluster({ account, others, system, earlier, brief: earlier !== undefined, signal });
    this.#trail.add(sample);
    return sample;
  }

  /**
   * A new sample together with one that is at least `gapMs` old. Waits if there is none yet. The older sample is as
   * recent as the gap allows, because older ones may show a state that was changed on purpose.
   */
  async clusterState(gapMs = defaultGapMs): Promise<ClusterState> {
    const first = this.#trail.first ?? (await this.look());
    const wait = Date.parse(first.takenAt) + gapMs - Date.now();
    if (wait > 0) {
      this.#options.onWait(wait);
      await sleep(wait, undefined, { signal: this.#options.signal });
    }
    return this.#trail.clusterState(await this.look(), gapMs);
  }
}
