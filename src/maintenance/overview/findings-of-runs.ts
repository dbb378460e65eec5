import { type PiecePlace, pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import type { Snapshot, StreamEntry, Unexpected } from "../../repository/snapshots/snapshot.ts";

/** `at`: when its run finished. */
export type RunFinding = Unexpected & { readonly at: string };

/**
 * What the runs found, without the skipping consumers that have been released. A release rewrites the stream's record
 * without a new backup, so only that record shows it. `isSkipping` is asked only about rewritten records.
 */
export async function findingsOfRuns(
  snapshots: readonly Snapshot[],
  latest: readonly StreamEntry[],
  isSkipping: (record: PiecePlace) => Promise<boolean>,
): Promise<readonly RunFinding[]> {
  const findings: RunFinding[] = [];
  for (const { finished, unexpected, streams } of snapshots)
    for (const finding of unexpected) {
      const rewritten = finding.code === "consumer-ahead" && findRewrittenRecord(keyOf(finding), streams, latest);
      if (!rewritten || (await isSkipping(rewritten))) findings.push({ ...finding, at: finished });
    }
  return findings;
}

function findRewrittenRecord(
  key: string,
  ofRun: readonly StreamEntry[],
  latest: readonly StreamEntry[],
): PiecePlace | undefined {
  const [then, now] = [ofRun, latest].map((entries) => entries.find((entry) => keyOf(entry) === key));
  if (!then || now?.takenAt !== then.takenAt) return undefined;
  return pieceLocationKey(now.record) === pieceLocationKey(then.record) ? undefined : now.record;
}

/** An unreadable record is no evidence of a release. */
export async function hasSkippingConsumers(repository: Repository, place: PiecePlace): Promise<boolean> {
  const record = await repository.readRecord(place).catch(unlessUnreadable);
  return !record || (record.former ?? []).some(({ cause }) => cause === "ahead");
}
