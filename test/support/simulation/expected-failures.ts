import type { Violation } from "./history.ts";

/** A known bug. A history continues after it, and the summary counts it. Remove the entry with the bug. */
export interface ExpectedFailure {
  readonly cause: string;
  readonly codes: readonly string[];
  /** All of these must have happened before. */
  readonly after: readonly string[];
}

export const expectedFailures: readonly ExpectedFailure[] = [
  {
    cause: "before 2.14, a queue that turns over across two restarts looks like a recreated one",
    codes: ["false-queue-recreation"],
    after: [],
  },
  {
    cause:
      "the server can restore the position of a consumer only with another configuration, which the result reports",
    codes: ["changed-consumer"],
    after: ["recovery"],
  },
  {
    cause: "a backup or merge of a large queue behind a leaf link is refused, and needs a direct connection",
    codes: ["not-restored", "alarm-stays", "backup-failed"],
    after: ["too-large-for-link"],
  },
  {
    cause: "a queue's rollback leaves no evidence once workers have finished the jobs that reused its sequences",
    codes: ["missing-silently"],
    after: ["finished-after-rollback"],
  },
  {
    cause: "before 2.12.9, the server empties a mirror whose origin was recreated",
    codes: ["mirror-reset"],
    after: [],
  },
  {
    cause: "before 2.12.9, a lost mirror cannot be restored if its origin was replaced with an earlier backup",
    codes: ["alarm-stays"],
    after: ["mirror-of-reverted-origin"],
  },
  {
    cause: "before 2.12.9, the server corrupts a mirror whose origin was reset, and the operator must delete it first",
    codes: ["alarm-stays"],
    after: ["corrupt-mirror"],
  },
  {
    cause: "in a cluster with 2.15 and a server before 2.14, the restore of a replicated mirror is refused",
    codes: ["not-restored", "alarm-stays"],
    after: ["mirror-in-mixed-cluster"],
  },
  {
    cause: "on 2.10, a server fails its health check after the restore of a replicated stream",
    codes: ["cannot-continue"],
    after: ["stopped-monitor"],
  },
  {
    cause: "after a restart, 2.10 may not answer an in-memory last_per_subject consumer, even without Relight",
    codes: ["cannot-continue"],
    after: ["unanswered-ack"],
  },
  {
    cause: "a merge refuses a mirror whose origin was recreated or rolled back twice",
    codes: ["alarm-stays"],
    after: ["mirror-of-twice-reset-origin"],
  },
  {
    cause:
      "a merge refuses a mirror if limits or a purge have removed all of its origin's messages from around a rollback",
    codes: ["alarm-stays"],
    after: ["mirror-of-turned-over-origin"],
  },
  {
    cause: "before 2.15, a merge refuses a memory stream that has some of the backup's messages with new times",
    codes: ["not-restored", "alarm-stays"],
    after: ["republished-out-of-order"],
  },
  {
    cause: "after several losses, a merge refuses to renumber the middle of a stream that has a mirror or source",
    codes: ["not-restored", "alarm-stays"],
    after: ["renumbers-the-middle"],
  },
  {
    cause: "a merge refuses a loss after the merge of an older one, or of a renamed account",
    codes: ["not-restored", "alarm-stays"],
    after: ["older-loss-undone-first"],
  },
  {
    cause: "a server that was reverted to a backup from before its lost disk, and restarts, looks like the old server",
    codes: ["false-claim"],
    after: ["lose-disk", "revert"],
  },
  {
    cause: "a swap lost plain publishes, and its result listed the period as unrecoverable",
    codes: ["admitted-lost-publish"],
    after: [],
  },
];

export const findExpectedFailure = ({ code, circumstances }: Violation): ExpectedFailure | undefined =>
  expectedFailures.find(
    ({ codes, after }) => codes.includes(code) && after.every((event) => circumstances.includes(event)),
  );
