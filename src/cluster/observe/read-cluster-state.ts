import { setTimeout as sleep } from "node:timers/promises";
import { RelightError } from "../../errors.ts";
import type { ClusterState, Probe } from "../state/cluster-state.ts";
import { type ObserveOptions, observeCluster } from "./observe-cluster.ts";

export interface ReadClusterStateOptions extends Omit<ObserveOptions, "earlier"> {
  /**
   * Time between the two probes, in ms; 0: only one probe. Default 12000: a leader notices a missing follower after 10
   * s, so that both probes cannot show the same outdated state.
   */
  readonly gapMs?: number | undefined;
  /** Whether the first probe is enough. The cluster state then has only one, and must not be acted on. */
  readonly enough?: ((first: Probe) => boolean) | undefined;
  /** Called when the first probe is done and the wait begins. */
  readonly onWait?: ((ms: number) => void) | undefined;
}

export const defaultGapMs = 12_000;

/** Probes a cluster twice. Throws only CANCELLED. */
export async function readClusterState({
  gapMs = defaultGapMs,
  enough,
  onWait,
  ...options
}: ReadClusterStateOptions): Promise<ClusterState> {
  const start = Date.now();
  const first = await observeCluster(options);
  const format = { format: "relight-cluster-picture", formatVersion: 1 } as const;
  if (gapMs === 0 || enough?.(first)) return { ...format, earlier: null, later: first };
  const wait = Math.max(0, gapMs - (Date.now() - start));
  onWait?.(wait);
  try {
    await sleep(wait, undefined, { signal: options.signal });
  } catch (error) {
    throw new RelightError("CANCELLED", "looking at the cluster was cancelled", { cause: error });
  }
  return { ...format, earlier: first, later: await observeCluster({ ...options, earlier: first }) };
}
