import { readFileSync } from "node:fs";

/** `npm test` leaves out the files with this ending. `npm run test:full` runs them too. */
export const isFullOnly = (file: string): boolean => file.endsWith(".full.test.ts");

/** The part of a run in which the files with clusters start. They take up to six minutes. */
const clustersWithin = 0.6;

const startsCluster = (file: string): boolean =>
  /Cluster\.start\(|Recovery(Cluster|Scene)|TestSite|SiteStory|CopiedOrders|playRounds?\(/.test(
    readFileSync(file, "utf8"),
  );

/**
 * The order in which test files start, so that no core is idle. Files with clusters mostly wait, so they are spread
 * among the others, which compute, and none of them starts near the end.
 * Recoveries and stories take longest, so they come first.
 */
export function inStartOrder(files: readonly string[]): readonly string[] {
  const rankOf = (file: string): number => (file.includes("/apply/scenarios/") ? 0 : file.startsWith("test/") ? 1 : 2);
  const sorted = files.toSorted().sort((a, b) => rankOf(a) - rankOf(b));
  return [...Map.groupBy(sorted, startsCluster)]
    .flatMap(([clusters, group]) =>
      group.map((file, index) => ({ file, at: (index / group.length) * (clusters ? clustersWithin : 1) })),
    )
    .sort((a, b) => a.at - b.at)
    .map(({ file }) => file);
}
