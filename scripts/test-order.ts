import { readFileSync } from "node:fs";
import { basename } from "node:path";

/** These take longest, in this order. */
const longFiles = `cluster-apply install killed-recovery first-meeting verify-cluster page merge-streams from-2-15
  extracted-streams send-backup crashed-repositories trials lost-meta killed-replacements agent-takeover first-sentence
  streamed-restores restored-queues failed-restores damaged-archives unruly-s3 wrong-clocks render-schemas
  plan-property`.split(/\s+/);

/**
 * `npm test` has no time for these. They test a demo or the tools of other tests, or widen what a quicker file tests.
 * `npm run test:all` and `npm run test:long` run them.
 */
const longOnly = `demo-agent first-sentence histories stream-kinds trials cluster-harness test-runner install
  extracted-streams extracted-index from-2-10 encrypted cluster-verify first-meeting no-action drill-cluster
  killed-replacements killed-backups interrupted-snapshots cut-message-restores moving-streams busy-interest-streams
  offline-streams salvaged-backups many-small-streams slow-links large-archives odd-names library-examples completion
  edit-archive archive-damage unattended-property killed-recovery wrong-clocks damaged-archives unruly-s3 failed-restores
  capture-archive publish-restore-cluster read-list busy-buckets subject-counts few-of-each
  two-lost-nodes`.split(/\s+/);

export const isLongOnly = (file: string): boolean => longOnly.includes(basename(file, ".test.ts"));

/** The part of a run in which the other files with clusters start. They take up to a minute. */
const clustersWithin = 0.7;

const startsCluster = (file: string): boolean => /Cluster\.start\(|RecoveryScene/.test(readFileSync(file, "utf8"));

/**
 * The order in which test files start, so that no core is idle. The longest come first. Files with clusters mostly
 * wait, so they are spread among the others, which compute.
 */
export function inStartOrder(files: readonly string[]): readonly string[] {
  const rankOf = (file: string): number => longFiles.indexOf(basename(file, ".test.ts"));
  const long = files.filter((file) => rankOf(file) >= 0).sort((a, b) => rankOf(a) - rankOf(b));
  const rest = files.filter((file) => rankOf(file) < 0).sort();
  const spread = [...Map.groupBy(rest, startsCluster)].flatMap(([clusters, group]) =>
    group.map((file, index) => ({ file, at: (index / group.length) * (clusters ? clustersWithin : 1) })),
  );
  return [...long, ...spread.sort((a, b) => a.at - b.at).map(({ file }) => file)];
}
