import { type ConsumerFacts, consumerFacts } from "../../formats/directory/archive-facts.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { Session } from "../../jetstream/session.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { openHistory } from "../../source/merge/history.ts";
import { findMerge, type Merge } from "../../source/merge/merge-histories.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import type { UnfinishedMerge } from "../journal/swap-journal.ts";
import { reportedConsumers } from "../swap/find-led.ts";
import type { LiveHistory } from "./live-history.ts";
import { owedByFilter } from "./owed-by-filter.ts";
import { unseenAfter, wereConsumed } from "./were-consumed.ts";

/**
 * The backups of a queue without the last one, if that is from after the loss and has only jobs that the queue still has
 * or has finished since. Throws what the sources and the API throw.
 */
export async function withoutFinishedJobs(
  session: Session,
  given: readonly BackupSource[],
  {
    live,
    unfinished,
    signal,
  }: {
    readonly live: LiveHistory | undefined;
    readonly unfinished: UnfinishedMerge | undefined;
    readonly signal: AbortSignal | undefined;
  },
): Promise<readonly BackupSource[]> {
  const [last, earlier] = [given.at(-1), given.slice(0, -1)];
  const config = unfinished?.config ?? live?.info.config;
  if (earlier.length === 0 || !config || !removesAcknowledged(config)) return given;
  if (!(last instanceof RepositorySource) || last.state.isBeforeLoss || last.state.next) return given;
  if (unfinished?.saved.length) {
    // The saved queue has all unfinished jobs of a backup that the killed run has left out.
    const wasLeftOut = !unfinished.backups.some(({ location }) => location === last.location);
    return wasLeftOut && last.state.entry.takenAt < unfinished.since ? earlier : given;
  }
  if (!live) return given;
  const history = await openHistory(last, signal);
  const merge = await findMerge(history, live, { signal });
  const since = { before: history.consumers.map(consumerFacts), restoredUpTo: 0 };
  return merge.returning.count > 0 && (await onlyConsumed(session, merge, live, since)) ? earlier : given;
}

/** Whether the deliveries of a live queue explain all that a merge would bring back. Throws what the API throws. */
export async function onlyConsumed(
  session: Session,
  { older, alignment, returning }: Merge,
  live: LiveHistory,
  { before, restoredUpTo }: { readonly before: readonly ConsumerFacts[]; readonly restoredUpTo: number },
): Promise<boolean> {
  if (alignment.relation !== "continued" || !removesAcknowledged(live.info.config)) return false;
  // Again, after the messages: each that was gone by then has been delivered by now.
  const after = await reportedConsumers(session, live.info);
  return wereConsumed({
    config: live.info.config,
    gone: returning,
    before,
    after,
    owed: await owedByFilter(
      older,
      alignment.older.placedIn(returning, older.sequences),
      live.info.config,
      before,
      after,
    ),
    spansMerge: restoredUpTo >= older.lastSequence,
    unseen: unseenAfter(
      // A merge can skip sequences, which no message had.
      Math.max(alignment.older.place(older.lastSequence) - alignment.newer.last, restoredUpTo),
      live.sequences,
      live.lastSequence,
    ),
  });
}
