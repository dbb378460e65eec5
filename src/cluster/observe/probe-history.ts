import { type ClusterState, clusterStateOf, type Probe } from "../state/cluster-state.ts";
import { defaultGapMs } from "./observe-cluster.ts";

/** The latest probes. It keeps as many as a later cluster state may still need as its earlier probe. */
export class ProbeHistory {
  #probes: readonly Probe[] = [];

  get first(): Probe | undefined {
    return this.#probes[0];
  }

  get last(): Probe | undefined {
    return this.#probes.at(-1);
  }

  add(probe: Probe): void {
    // Keep the newest probe that is at least `defaultGapMs` older than this one, and all probes after it.
    const old = this.#probes.findLastIndex(
      ({ takenAt }) => Date.parse(takenAt) <= Date.parse(probe.takenAt) - defaultGapMs,
    );
    this.#probes = [...this.#probes.slice(Math.max(0, old)), probe];
  }

  /** Puts a probe together with the latest one that is at least `gapMs` older. */
  clusterState(later: Probe, gapMs = defaultGapMs): ClusterState {
    const at = Date.parse(later.takenAt);
    const earlier = this.#probes.findLast(({ takenAt }) => Date.parse(takenAt) <= at - gapMs) ?? null;
    return clusterStateOf(later, earlier);
  }

  /** Forgets all probes, so that no later cluster state uses them. */
  clear(): void {
    this.#probes = [];
  }
}
