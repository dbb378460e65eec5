import { isLong } from "./tested-versions.ts";

const named = process.env.RELIGHT_CLUSTER_VERSIONS?.split(",");

/** The server versions for cluster tests. `npm test` takes only the last one, because clusters take long. */
export function clusterVersions(...all: readonly string[]): readonly string[] {
  return named ?? (isLong ? all : all.slice(-1));
}

/** Whether the slow tests of a cluster run too. */
export const wideClusterTests = isLong || named !== undefined;
