import type { ClusterState, Sample } from "../state/cluster-state.ts";
import { defaultGapMs } from "./read-cluster-state.ts";

/** The latest looks. It keeps as many as a later cluster state may still need as its earlier look. */
export class SampleTrail {
  #samples: readonly Sample[] = [];

  get first(): Sample | undefined {
    return this.#samples[0];
  }

  get last(): Sample | undefined {
    return this.#samples.at(-1);
  }

  add(sample: Sample): void {
    // One look that is old enough for any cluster state is enough. Older ones are dropped.
    const old = this.#samples.findLastIndex(
      ({ takenAt }) => Date.parse(takenAt) <= Date.parse(sample.takenAt) - defaultGapMs,
    );
    this.#samples = [...this.#samples.slice(Math.max(0, old)), sample];
  }

  /** Puts a look together with the latest one that is at least `gapMs` older. */
  clusterState(later: Sample, gapMs = defaultGapMs): ClusterState {
    const at = Date.parse(later.takenAt);
    const earlier = this.#samples.findLast(({ takenAt }) => Date.parse(takenAt) <= at - gapMs) ?? null;
    return { format: "relight-cluster-picture", formatVersion: 1, earlier, later };
  }

  /** Forgets all looks, so that no later cluster state uses them. */
  clear(): void {
    this.#samples = [];
  }
}
