import type { StreamHealth } from "../diagnose/stream-health.ts";
import { candidates, clusterOf } from "../plan/candidates.ts";
import { coverageOfLoss, placedStream } from "../plan/coverage.ts";
import { findLostStreams } from "../plan/find-lost-streams.ts";
import type { OperatorWords } from "../plan/plan-request.ts";
import { serversOfKind, type View } from "../plan/view.ts";

type Relocation = Pick<OperatorWords, "cluster" | "dropPlacement">;

/**
 * The flags that restore the streams of a lost region, which is a cluster without a running server, in a surviving one.
 * They are only suggested: no plan leaves a cluster unless the operator passes them. Empty if no region is lost. Pure.
 */
export function suggestRelocation(view: View): Relocation {
  const survivors = runningClusters(view);
  const { stranded = [], others = [] } = Object.groupBy(streamsToRestore(view), (stream) => {
    const home = homeCluster(view, stream);
    return home !== null && !survivors.includes(home) ? "stranded" : "others";
  });
  if (stranded.length === 0) return {};
  // The flag applies to every restored stream, and must not move one whose own cluster is running.
  const targets = survivors.filter((cluster) =>
    others.every((stream) => (homeCluster(view, stream) ?? cluster) === cluster),
  );
  const fitting = targets.find((cluster) => stranded.every((stream) => matchesTags(view, stream, cluster)));
  if (fitting !== undefined) return { cluster: fitting };
  const [largest] = targets;
  return largest === undefined ? {} : { cluster: largest, dropPlacement: true };
}

/** The clusters of these servers that have no running server left, while another cluster has. Pure. */
export function lostRegions(view: View, servers: readonly string[]): readonly string[] {
  const survivors = runningClusters(view);
  if (survivors.length === 0) return [];
  const clusters = new Set(servers.flatMap((server) => clusterOf(view, [server]) ?? []));
  return [...clusters].filter((cluster) => !survivors.includes(cluster));
}

/** The cluster with the most running servers comes first. */
function runningClusters(view: View): readonly string[] {
  const running = serversOfKind(view, "alive", "starting");
  const byCluster = Map.groupBy(
    running.flatMap(({ name }) => clusterOf(view, [name]) ?? []),
    (cluster) => cluster,
  );
  return [...byCluster].sort(([, a], [, b]) => b.length - a.length).map(([cluster]) => cluster);
}

function streamsToRestore(view: View): readonly StreamHealth[] {
  return findLostStreams(view).flatMap((loss) => {
    const coverage = coverageOfLoss(view, loss);
    return coverage.backup === null ? [] : (placedStream(view, loss, coverage) ?? []);
  });
}

function homeCluster(view: View, { settings, group, remembered }: StreamHealth): string | null {
  return settings?.placement?.cluster || clusterOf(view, remembered?.servers ?? []) || clusterOf(view, group ?? []);
}

/** Whether the stream's tags leave enough servers of the cluster for its replicas. */
function matchesTags(view: View, stream: StreamHealth, cluster: string): boolean {
  const { settings } = stream;
  if (!settings?.placement?.tags?.length) return true;
  const relocated = { ...stream, settings: { ...settings, placement: { ...settings.placement, cluster } } };
  return candidates(view, relocated, []).names.length >= settings.replicas;
}
