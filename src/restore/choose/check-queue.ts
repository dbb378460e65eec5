import type { StreamInfo } from "../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { changesSequences, type FoundAccident } from "./accident.ts";
import { findQueuePurges, type QueueFindings, type QueueSearch } from "./queue-purges.ts";
import { baseTimeOf, type Search } from "./search.ts";

/** The search depth for unreported losses: deep for a stream that the operator has named, shallow in a listing. */
export const deepSearch: QueueSearch = { maxSnapshots: 300, isNamed: true };
export const shallowSearch: QueueSearch = { maxSnapshots: 50, isNamed: false };

/** Whether the live stream continues its last backup, so that their counters can be compared. */
const continuesBackup = (lastBackup: StreamEntry, losses: readonly FoundAccident[]): boolean =>
  !losses.some(
    (loss) => loss.kind === "unfinished" || (changesSequences(loss) && loss.backup >= baseTimeOf(lastBackup)),
  );

export const sinceBackup = (lastBackup: StreamEntry, accidents: readonly FoundAccident[]): readonly FoundAccident[] =>
  accidents.filter(({ backup }) => backup >= baseTimeOf(lastBackup));

export interface QueueCheck extends QueueSearch {
  /** The stream's open losses. */
  readonly losses?: readonly FoundAccident[] | undefined;
}

/**
 * Finds the purges of a work queue or an interest stream that no backup has recorded, and that only its counters show.
 * Counters cannot be compared across a loss that has reset the sequences, so it finds only later purges.
 */
export async function checkQueue(
  search: Search,
  lastBackup: StreamEntry,
  info: StreamInfo | undefined,
  { losses = [], ...depth }: QueueCheck,
): Promise<QueueFindings> {
  if (!continuesBackup(lastBackup, losses)) return { purges: [] };
  const { config } = info ?? (await search.repository.readRecord(lastBackup.record));
  if (!removesAcknowledged(config)) return { purges: [] };
  const findings = await findQueuePurges(search, lastBackup, info, depth);
  return losses.some(changesSequences) ? { purges: sinceBackup(lastBackup, findings.purges) } : findings;
}
