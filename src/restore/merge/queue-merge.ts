import type { ConsumerCounters, QueueState } from "../../backup/loss/counter-rule.ts";
import {
  checkCounters,
  liveQueueState,
  provesPurge,
  sessionMaxPayload,
  toQueueState,
} from "../../backup/loss/queue-evidence.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { Session } from "../../jetstream/session.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { type History, openHistory } from "../../source/merge/history.ts";
import { findMerge, type Merge } from "../../source/merge/merge-histories.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import type { UnfinishedMerge } from "../journal/swap-journal.ts";
import { reportedConsumers } from "../swap/leader-info.ts";
import type { LiveHistory } from "./live-history.ts";

/**
 * Leaves out a queue's last backup if it follows the loss. The live queue continues that backup, so what it lacks of
 * it may be finished. Throws what the sources throw.
 */
export async function withoutBackupAfterLoss(
  backups: readonly BackupSource[],
  live: LiveHistory | undefined,
  unfinished: UnfinishedMerge | undefined,
  signal: AbortSignal | undefined,
): Promise<readonly BackupSource[]> {
  const last = backups.at(-1);
  const earlier = backups.slice(0, -1);
  const config = unfinished?.config ?? live?.info.config;
  if (earlier.length === 0 || !config || !removesAcknowledged(config)) return backups;
  if (!(last instanceof RepositorySource) || last.state.relation === "before" || last.state.next) return backups;
  if (unfinished?.saved.length) {
    // The saved queue has all unfinished jobs of a backup that the killed run has left out.
    const wasLeftOut = !unfinished.backups.some(({ location }) => location === last.location);
    return wasLeftOut && last.state.entry.takenAt < unfinished.since ? earlier : backups;
  }
  if (!live) return backups;
  const { alignment, returning } = await findMerge(await openHistory(last, signal), live, { signal });
  return alignment.relation === "continued" && returning.count > 0 ? earlier : backups;
}

/**
 * Whether a merge would give a queue jobs that its workers may have finished. `restoredAt`: the time of the queue's
 * last restore. Throws what the backup and the API throw.
 */
export async function mayRerunJobs(
  session: Session,
  { older, alignment, returning }: Merge,
  live: LiveHistory,
  { backup, restoredAt = "" }: { readonly backup: BackupSource | undefined; readonly restoredAt: string | undefined },
): Promise<boolean> {
  if (alignment.relation !== "continued" || !removesAcknowledged(live.info.config)) return false;
  if (returning.count === 0) return false;
  const state = backup instanceof RepositorySource ? backup.state : undefined;
  const wasRenumbered = alignment.older.last + alignment.newer.last > 0;
  if (!backup || wasRenumbered || restoredAt > (state?.entry.takenAt ?? "")) return true;
  const before =
    backup instanceof RepositorySource
      ? toQueueState(await backup.repository.readRecord(backup.state.entry.record))
      : archivedQueueState(older, live);
  const interval = {
    before: { ...before, sequences: older.sequences, lastSequence: older.lastSequence },
    after: liveQueueState(live.info, live.sequences, live.reported),
    laterReadings: [{ consumers: await reportedConsumers(session, live.info), isAfterMessages: true }],
    maxPayload: sessionMaxPayload(session),
  };
  const result = await checkCounters(interval, () => older.source);
  // Without consumers there is nothing to count, so the operator's choice of a backup decides.
  const isChosenByOperator = !state || state.chosenAt !== undefined;
  if (result.kind === "unproven") return !(result.reason === "no-consumers" && isChosenByOperator);
  return !provesPurge(result, interval.before);
}

function archivedQueueState(
  { description, sequences, lastSequence, consumers }: History,
  live: LiveHistory,
): QueueState {
  const { config, facts } = description;
  const timeMs = Date.parse(facts.lastTime ?? "");
  const counters = consumers.map(({ name, config, state, created }): ConsumerCounters => {
    // Not every archive says when a consumer was created. One that is older than its last message must be the same.
    const liveCreated = live.reported.find((consumer) => consumer.name === name)?.created ?? "";
    const start = (config.deliver_policy ?? "all") === "all" ? 0 : lastSequence;
    const { consumer = 0, stream = start } = state?.delivered ?? {};
    return {
      name,
      config,
      created: Date.parse(liveCreated) <= timeMs ? liveCreated : (created ?? ""),
      delivered: { consumer_seq: consumer, stream_seq: stream },
      num_pending: sequences.above(stream).count,
    };
  });
  const oldestMs = Date.parse(facts.firstTime ?? "");
  const bytes = facts.bytes ?? Number.POSITIVE_INFINITY;
  return { config, sequences, lastSequence, bytes, oldestMs, timeMs, consumers: counters };
}
