// Reads the evidence that the rules of `detect-removals.ts` and `queue-steps.ts` need, and returns their findings.
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import type { Session } from "../../jetstream/session.ts";
import type { LoweredLimits, Removal } from "../../repository/snapshots/finding.ts";
import { unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { withRemovedMessages } from "../../repository/snapshots/stream-record.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { plainState } from "../../source/stream-state.ts";
import type { Context } from "../../system/context.ts";
import { countKeys } from "./count-keys.ts";
import { type QueueInterval, readsEverything } from "./counter-rule.ts";
import { countUnsaved, detectRemovals, findNeeds, findUnseen, type RemovedMessages } from "./detect-removals.ts";
import type { RunClock } from "./evicted.ts";
import { isOfApplication } from "./former-consumers.ts";
import { liveMatches, unlessCancelled } from "./live-matches.ts";
import type { Span } from "./losses-in-log.ts";
import { liveQueueState, readMatches, sessionMaxPayload, toQueueState } from "./queue-evidence.ts";
import { checkQueueSpan, type QueueSources, type QueueStep, showsRemoval } from "./queue-steps.ts";
import { type CurrentStream, changeOf, strictest } from "./stream-change.ts";

export type RemovalSources = Context & QueueSources & RunClock & { readonly session: Session };

/** A backup, and its stream later on. No restore has rebuilt the stream in between. */
export interface RemovalSpan extends Pick<Span, "entry" | "record"> {
  /** The last state that continuous backup has added to the backup. */
  readonly followed: StreamEntry | undefined;
  readonly stream: CurrentStream;
  /** They were read before the stream's messages, when it had at least the sequence `consumersAfter`. */
  readonly consumers: readonly ConsumerInfo[];
  readonly consumersAfter?: number | undefined;
  readonly lowered: LoweredLimits | undefined;
}

export interface FoundRemovals {
  /** Oldest first. */
  readonly removals: readonly Removal[];
  /** The purges of a queue that are large enough for a loss, oldest first. */
  readonly purges: readonly QueueStep[];
}

/** Throws what the repository throws, unless it is damage. */
export async function readRemovals(sources: RemovalSources, span: RemovalSpan): Promise<FoundRemovals> {
  const { config } = span.stream.info;
  const none = { removals: [], purges: [] };
  if (isMqttStream(config.name)) return none;
  const read = removesAcknowledged(config) ? readQueueRemovals : readStreamRemovals;
  return (await read(sources, span).catch(unlessUnreadable)) ?? none;
}

async function readQueueRemovals(sources: RemovalSources, span: RemovalSpan): Promise<FoundRemovals> {
  const { entry, record, stream, consumers, consumersAfter } = span;
  const isIntact = record.live.difference(stream.live).count === 0;
  if (isIntact && (!span.followed || changeOf(record, stream).unseen === 0))
    return { removals: await readUnsaved(sources, span, record.live), purges: [] };
  const queue = liveQueueState(stream.info, stream.live, consumers);
  const later = await readConsumersAgain(sources, span);
  const rereading = later && { queue: { ...queue, consumers: later }, consumersAfter: Number.POSITIVE_INFINITY };
  const { steps } = await checkQueueSpan(sources, {
    entry,
    record,
    until: span.followed?.takenAt ?? entry.takenAt,
    following: [{ queue, consumersAfter }, ...(rereading ? [rereading] : [])],
    expired: stream.expired,
    // The backup alone proves nothing about jobs that came later.
    readsLog: isIntact,
  });
  const { purges = [], small = [] } = Object.groupBy(steps.filter(showsRemoval).reverse(), ({ isPurge }) =>
    isPurge ? "purges" : "small",
  );
  const removals = small.map(({ entry: { takenAt }, result, before, after }): Removal => {
    const among = before.sequences.difference(after.sequences);
    const times = { backupAt: takenAt, recordAt: takenAt === entry.takenAt ? record.takenAt : takenAt };
    const found = { kind: "removal", sequences: encodeSequences(among), ...times, seenAt: seenAt(sources) } as const;
    if (result.kind === "undelivered") return { ...found, count: result.count, unreceivedBy: result.consumers };
    return { ...found, count: among.count, isUnread: true, isUnclear: true };
  });
  // The counter rule skips a step that has kept all its jobs, although a job may have come and gone within it.
  const mayLackUnsaved = span.followed && purges.length === 0 && (isIntact || removals.length === 0);
  if (!mayLackUnsaved) return { removals, purges };
  const { known } = await withFollowedMessages(sources, span);
  return { removals: [...removals, ...(await readUnsaved(sources, span, known.live))], purges };
}

async function readStreamRemovals(sources: RemovalSources, span: RemovalSpan): Promise<FoundRemovals> {
  const { entry, record, lowered } = span;
  const { followed, known } = await withFollowedMessages(sources, span);
  const states = { known, clock: sources, lowered: lowered && { ...lowered, isNew: lowered.backup === entry.takenAt } };
  let found = detectRemovals({ ...states, stream: span.stream });
  if (record.stream.startsWith("KV_") && found.some((removed) => !removed.lowered)) {
    // Only an exact count of the delete markers shows what `nats kv compact` has removed.
    const count = await countKeys(sources, sources.session, record, { ...span.stream, isExact: true }).catch(
      unlessCancelled(sources),
    );
    const counted = detectRemovals({ ...states, stream: { ...span.stream, markers: count?.markers } });
    found = counted.filter((removed) => count || removed.lowered);
  }
  const removals = await Array.fromAsync(found, async (removed): Promise<Removal> => {
    const needs = findNeeds(removed, record.consumers, await readInterval(sources, span, removed, followed ?? entry));
    const times = { backupAt: entry.takenAt, recordAt: record.takenAt, followedAt: followed?.takenAt };
    const { count, among } = removed;
    const what = { count, sequences: encodeSequences(among), lowered: removed.lowered };
    return { kind: "removal", ...what, ...times, seenAt: seenAt(sources), ...needs };
  });
  return { removals: [...removals, ...(await readUnsaved(sources, span, known.live))], purges: [] };
}

/** Finds removed messages that are not `stored` in the last backup or the log. */
async function readUnsaved(sources: RemovalSources, span: RemovalSpan, stored: SequenceRanges): Promise<Removal[]> {
  const { entry, record, stream, consumers } = span;
  // A continuous backup misses the messages that leave before its next read, so the search starts at the last backup.
  const unseen = findUnseen({ known: record, stream }).difference(stored);
  if (unseen.count === 0) return [];
  const isAnyWaiting = consumers.some(({ delivered }) => delivered.stream_seq < unseen.last);
  const interval = await readCounters(sources, span, isAnyWaiting);
  const found = countUnsaved(unseen, record.consumers, interval);
  const times = { backupAt: entry.takenAt, recordAt: record.takenAt, seenAt: seenAt(sources) };
  return found.count > 0 ? [{ kind: "removal", ...found, sequences: [], isUnsaved: true, ...times }] : [];
}

/** `readsAgain`: a consumer may not have reached the removed messages. */
async function readCounters(sources: RemovalSources, span: RemovalSpan, readsAgain: boolean): Promise<QueueInterval> {
  const { record, stream, consumers } = span;
  const later = readsAgain ? await readConsumersAgain(sources, span) : undefined;
  return {
    before: toQueueState(record),
    after: liveQueueState(stream.info, stream.live, consumers),
    laterReadings: later ? [{ consumers: later, isAfterMessages: true }] : [],
    maxPayload: sessionMaxPayload(sources.session),
  };
}

/**
 * The backup, plus the messages that continuous backup has stored since. They are left out where a new message can
 * replace an old one, because the rules count the successors from the end of the first state.
 */
async function withFollowedMessages({ repository }: RemovalSources, { record, stream, followed }: RemovalSpan) {
  const change = changeOf(record, stream);
  const { config } = stream.info;
  const mayReplace = Number.isFinite(strictest(change, "max_msgs_per_subject")) || config.allow_rollup_hdrs;
  if (!followed || change.unseen === 0 || mayReplace || config.allow_msg_ttl) return { known: record };
  const state = await repository.readRecord(followed.record);
  const known = { ...withRemovedMessages(state, record), config: record.config };
  return { followed, known: { ...known, state: { ...state.state, first_ts: record.state.first_ts } } };
}

/** The consumers' counters, and the subjects of the messages that decide about filtered ones. */
async function readInterval(
  sources: RemovalSources,
  span: RemovalSpan,
  { among }: RemovedMessages,
  source: StreamEntry,
): Promise<QueueInterval> {
  const { repository } = sources;
  const { record, stream, consumers } = span;
  const durables = record.consumers.filter(isOfApplication);
  const isAnyWaiting = durables.some(({ delivered }) => delivered.stream_seq < among.last);
  const interval = await readCounters(sources, span, isAnyWaiting);
  const filtered = durables.filter((consumer) => !readsEverything(consumer, interval));
  if (filtered.length === 0 || !repository.readsMessages) return interval;

  const backup = new RepositorySource(repository, { ...plainState(source), withRemoved: true });
  const matches = new Map(await readMatches(backup, among, filtered).catch(unlessUnreadable));
  for (const { name, config, delivered } of filtered) {
    const removed = matches.get(name);
    const now = consumers.find((consumer) => consumer.name === name)?.delivered;
    if (!removed || !now || removed.last <= delivered.stream_seq) continue;
    // The present messages that the consumer has passed account for its deliveries.
    const passed = stream.live.above(delivered.stream_seq).upTo(now.stream_seq);
    const deliveries = now.consumer_seq - delivered.consumer_seq;
    if (deliveries > 0 && deliveries < removed.count + passed.count)
      matches.set(name, removed.union(await liveMatches(sources, stream.info, passed, config)));
  }
  return { ...interval, matches };
}

/** Only a reading after the messages shows what a consumer has still not reached. */
async function readConsumersAgain(sources: RemovalSources, span: RemovalSpan) {
  const { record, consumers, consumersAfter } = span;
  if (consumersAfter === Number.POSITIVE_INFINITY) return consumers;
  return (await sources.session.api.consumers(record.stream).catch(unlessCancelled(sources)))?.consumers;
}

const seenAt = ({ now, started = now() }: RunClock): string => started;

/** Every snapshot repeats a finding. Beyond this many ranges, an undo restores all that the backup has between the ends. */
const maxRanges = 32;

function encodeSequences(sequences: SequenceRanges): Removal["sequences"] {
  return sequences.runs > maxRanges ? [[sequences.first, sequences.last]] : [...sequences];
}

/** Pure. */
export const removedSequences = ({ sequences }: Removal): SequenceRanges => SequenceRanges.from(sequences);
