import { readFileSync } from "node:fs";

/** Raft has real timers, so these files must get a core whenever they want one. */
export const startsCluster = (file: string): boolean =>
  /Cluster\.start\(|Recovery(Cluster|Scene)|TestSite|SiteStory|CopiedOrders|playRounds?\(/.test(
    readFileSync(file, "utf8"),
  );

/** These wait for minutes, as for a cluster to call a server offline. Begun last, each would hold up the whole run. */
const longest =
  /\/(?:watched-nodes|guide|controllers|cluster-verify|cluster-apply|follow|restore-shards|amazon-buckets|(?:saved|planned)-histories)\.test/;

/** The order in which test files start. Recoveries and stories take long, so they come before the others. */
export function inStartOrder(files: readonly string[]): readonly string[] {
  const rankOf = (file: string): number => {
    if (longest.test(file)) return 0;
    if (file.includes("/apply/scenarios/")) return 1;
    return file.startsWith("test/") ? 2 : 3;
  };
  return files.toSorted().sort((a, b) => rankOf(a) - rankOf(b));
}
