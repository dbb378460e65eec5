// Applies the counter rule to the states of a queue between a backup and a later look at it. Backups call this with
// their new record, and `undo` with the live stream.
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { plainState } from "../../source/stream-state.ts";
import type { ConsumerReading, CounterResult, QueueState } from "./counter-rule.ts";
import type { LossesInLog, Span } from "./losses-in-log.ts";
import { checkCounters, provesPurge, sessionMaxPayload, toQueueState } from "./queue-evidence.ts";

/** A state of the queue. Only one that is not stored has no entry. */
export interface Observation {
  readonly entry?: StreamEntry | undefined;
  readonly queue: QueueState;
  /** Its consumers were read when the stream had at least this sequence. */
  readonly consumersAfter?: number | undefined;
}

/** The step from a backup or a followed state to the next state. */
export interface QueueStep {
  readonly entry: StreamEntry;
  readonly result: CounterResult;
  /** The result proves a loss. */
  readonly isPurge: boolean;
  /** The time of the next state, if that is stored; RFC 3339. */
  readonly seenAt?: string | undefined;
  readonly before: QueueState;
  readonly after: QueueState;
}

export interface QueueSpan extends Pick<Span, "entry" | "record"> {
  /** The time of the last followed state that counts; RFC 3339. */
  readonly until: string;
  /** The states after the span, oldest first. */
  readonly following: readonly Observation[];
  /** Whether to read the log at any age. By default, that is done only if the whole span shows undelivered messages. */
  readonly readsLog?: boolean | undefined;
  /** Earlier states are left out, because a restore has rewritten the counters since. */
  readonly notBefore?: string | undefined;
  readonly expired?: QueueState["expired"];
}

export interface QueueSources {
  readonly repository: Repository;
  readonly session: Pick<Session, "api">;
  readonly log: LossesInLog;
}

/** The follower reads the consumers every few states, and later readings add little. */
const maxLaterReadings = 16;

/**
 * Checks each pair of consecutive states, so that a proof names the last state before the removal. Returns the steps
 * newest first, and `following` with the span's states in front. Throws what reading the repository throws.
 */
export async function checkQueueSpan(
  { repository, session, log }: QueueSources,
  span: QueueSpan,
): Promise<{ readonly steps: readonly QueueStep[]; readonly following: readonly Observation[] }> {
  const { entry, record, notBefore = "" } = span;
  const following = [...span.following];
  const check = async (from: StreamEntry, before: QueueState, next: Observation): Promise<QueueStep> => {
    const after = next.queue;
    const interval = { before, after, laterReadings: readingsAfter(following), maxPayload: sessionMaxPayload(session) };
    const result = await checkCounters(interval, () => new RepositorySource(repository, plainState(from)));
    return { entry: from, result, isPurge: provesPurge(result, before), seenAt: next.entry?.takenAt, before, after };
  };
  const first = {
    entry,
    queue: { ...toQueueState(record), expired: span.expired },
    consumersAfter: record.consumersAfter,
  };
  const whole = following[0] && (await check(entry, first.queue, following[0]));
  const isSuspect = whole?.result.kind === "undelivered";
  const followed = isSuspect || span.readsLog ? await log.queueStates(span, span.until) : [];
  if (followed.length === 0 && entry.takenAt >= notBefore)
    return { steps: whole ? [whole] : [], following: [first, ...following] };

  const steps: QueueStep[] = [];
  for (const observation of [first, ...followed].reverse()) {
    const [next] = following;
    if (observation.entry.takenAt < notBefore) continue;
    if (next) steps.push(await check(observation.entry, observation.queue, next));
    following.unshift(observation);
  }
  // The states of a queue with TTLs prove nothing, because only the backup's expired messages are known.
  const provesLess = isSuspect && span.expired && steps.every(({ result }) => result.kind !== "undelivered");
  return { steps: provesLess ? [whole] : steps, following };
}

/** Whether messages were removed that no worker can have finished, or that no consumer was there to take. Pure. */
export const showsRemoval = ({ result }: Pick<QueueStep, "result">): boolean =>
  result.kind === "undelivered" || (result.kind === "unproven" && result.reason === "no-consumers");

/** The next readings of the consumers from the first of `following` on, and the newest one. Pure. */
function readingsAfter(following: readonly Observation[]): readonly ConsumerReading[] {
  const lastSequence = following[0]?.queue.lastSequence ?? 0;
  const selected = [...following.slice(0, maxLaterReadings), ...following.slice(maxLaterReadings).slice(-1)];
  return selected.flatMap(({ queue: { consumers }, consumersAfter = 0 }, index) => {
    const isAfterMessages = consumersAfter > lastSequence;
    return index > 0 || isAfterMessages ? { consumers, isAfterMessages } : [];
  });
}
