import { isWide, scenarioVersions } from "./cluster-harness/scenario-versions.ts";
import { isLong } from "./tested-versions.ts";

const named = process.env.RELIGHT_CLUSTER_VERSIONS?.split(",");

/**
 * The server versions for cluster tests. By default the last of the usual ones, because clusters take long. `npm run
 * test:long` uses all usual ones, `npm run test:cluster` every version with its own behaviour.
 */
export function clusterVersions(...usual: readonly string[]): readonly string[] {
  return named ?? scenarioVersions(["2.9", "2.10", "2.15"], isLong ? usual : usual.slice(-1));
}

/** Whether the wide tests run too. */
export const wideClusterTests = isWide || named !== undefined;
