import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { countText } from "../../text/text.ts";
import type { OperationDetails } from "../history/history-record.ts";
import type { SnapshotName } from "../snapshots/catalogue.ts";
import { positionsWhere, type RetentionPlan } from "./plan-retention.ts";
import { type ForgetPolicy, isPerStream } from "./policy.ts";

/** The snapshots that the plan deletes, or removes a backup from. Pure. */
export function affectedSnapshots(
  { snapshots, streams }: RetentionPlan,
  policy: ForgetPolicy,
): readonly SnapshotName[] {
  const thinned = (isPerStream(policy) ? streams : []).reduce(
    (positions, { removed }) => positions.union(removed),
    new SequenceRanges(),
  );
  return snapshots.flatMap(({ snapshot, reasons }, index) =>
    reasons.length === 0 || thinned.has(index + 1) ? snapshot : [],
  );
}

/** The entry of a `forget` in the audit log. Pure. */
export function describeForget({ snapshots, streams }: RetentionPlan, policy: ForgetPolicy): OperationDetails {
  const deleted = snapshots.filter(({ reasons }) => reasons.length === 0).map(({ snapshot }) => snapshot.id);
  // A snapshot that the store has kept still has its backups, unless they expire one by one.
  const gone = positionsWhere(snapshots, ({ reasons }) => isPerStream(policy) || reasons.length === 0);
  const thinned = streams
    .map((decision) => ({ ...decision, removed: decision.removed.intersection(gone) }))
    .filter(({ removed }) => removed.count > 0);
  const backups = thinned.reduce((sum, { removed }) => sum + removed.count, 0);
  const ofStreams = `${countText(backups, "backup")} of ${countText(thinned.length, "stream")}`;
  return {
    summary: `Deleted ${isPerStream(policy) ? `${ofStreams}, and ` : ""}${countText(deleted.length, "snapshot")}`,
    snapshots: deleted,
    streams: thinned.map(({ account, stream, removed }) => ({
      account,
      stream,
      text: `${countText(removed.count, "backup")} deleted`,
    })),
  };
}
