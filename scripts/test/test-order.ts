import { readFileSync } from "node:fs";

/** Raft has real timers, so these files must get a core whenever they want one. */
export const startsCluster = (file: string): boolean =>
  /Cluster\.start\(|Recovery(Cluster|Scene)|TestSite|SiteStory|CopiedOrders|playRounds?\(/.test(
    readFileSync(file, "utf8"),
  );

/** The order in which test files start. Recoveries and stories take longest, so they come first. */
export function inStartOrder(files: readonly string[]): readonly string[] {
  const rankOf = (file: string): number => (file.includes("/apply/scenarios/") ? 0 : file.startsWith("test/") ? 1 : 2);
  return files.toSorted().sort((a, b) => rankOf(a) - rankOf(b));
}
