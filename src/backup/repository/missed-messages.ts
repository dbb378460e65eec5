// Finds the backed-up messages that a limit has removed before a durable consumer received them. The counter rule
// supplies the proof: a consumer's position alone does not, because servers move it past removed messages.

import { isBucketName } from "../../archive/read/bucket-content.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { limitNames } from "../../jetstream/limit-of.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import { openRanges } from "../../repository/losses/expired-backlogs.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import { onlyPublishes, type RestoreRecord } from "../../repository/restores/restore-records.ts";
import { unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import type { MissedRange } from "../../repository/snapshots/missed-range.ts";
import { isLoss, type StreamEntry } from "../../repository/snapshots/snapshot.ts";
import {
  type StoredConsumer,
  type StreamRecord,
  withRemovedMessages,
} from "../../repository/snapshots/stream-record.ts";
import { oldest } from "../../source/apply-limits.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { plainState } from "../../source/stream-state.ts";
import { type ConsumerCounters, findUndelivered, readsEverything } from "../loss/counter-rule.ts";
import { evicted } from "../loss/evicted.ts";
import { isOfApplication } from "../loss/former-consumers.ts";
import { liveMatches, unlessCancelled } from "../loss/live-matches.ts";
import { readMatches, sessionMaxPayload, toQueueState } from "../loss/queue-evidence.ts";
import { changeOf, strictest } from "../loss/stream-change.ts";
import type { LastBackup } from "./check-backup.ts";
import type { NewBackup, Reading } from "./decide-backup.ts";
import { lastBackupOf, type StreamInspection, sameStreamBackup } from "./decide-reading.ts";
import { hasBackupWith } from "./remaining-backups.ts";
import type { StoreContext } from "./store-context.ts";

/** An abandoned consumer misses messages between any two backups, and every snapshot repeats its ranges. */
const maxRangesPerConsumer = 8;

export interface ChangedStream extends NewBackup {
  readonly reading: Reading;
  /** The last state that continuous backup has added to the previous backup. */
  readonly followed: StreamEntry | undefined;
}

/** The `missed` field of a stream's new entry. An unchanged stream has no `changed`. Throws the store's errors. */
export async function missedRanges(
  context: StoreContext,
  inspection: StreamInspection,
  changed?: ChangedStream,
): Promise<StreamEntry["missed"]> {
  const { lastEntry, restores, consumers } = inspection;
  if (!lastEntry || changed?.reading.history?.isExpectedDeletion) return undefined;
  const { stream } = lastEntry;
  if (isBucketName(stream) || isMqttStream(stream) || streamMatcher(context.expectPurges)(lastEntry)) return undefined;

  const hasOpenLoss = (changed?.entry ?? lastEntry).beforeLosses !== undefined;
  const wasRebuilt = restores.some((restore) => !onlyPublishes(restore) && restore.returned > 0);
  const isBack = (sequence: number): boolean => wasRebuilt && changed?.record.live.has(sequence) === true;
  // A new loss may have taken what was delivered since the last backup, and no backup has those copies.
  const hasNewLoss = changed?.reading.history?.notes.some(isLoss);
  const found = changed ? await findNewRanges(context, inspection, changed) : [];
  const confirmed: RestoreRecord[] = [];
  for (const restore of hasNewLoss ? [] : restores)
    if (changed && (await areCopiesAccountedFor(context, restore, changed, found))) confirmed.push(restore);
  const undelivered = openRanges(lastEntry, restores);
  const earlier = openRanges(lastEntry, confirmed)
    .map((range) => (undelivered.includes(range) ? range : { ...range, reopenedAt: context.started }))
    // The undo of an open loss can bring a missing consumer back.
    .filter(({ consumer }) => hasOpenLoss || consumers.some(({ name }) => name === consumer))
    .filter(({ first, last, account }) => account !== undefined || !(isBack(first) && isBack(last)));
  const ranges = await withoutForgotten(context, lastEntry, earlier);
  if (changed) for (const range of found) add(ranges, range, changed.record);
  return ranges.length > 0 ? ranges : undefined;
}

/** Whether each copy that a restore has appended for a consumer is in the stream, in a new range, or was received. */
async function areCopiesAccountedFor(
  context: StoreContext,
  { delivered, appended = [], returned }: RestoreRecord,
  { record, reading }: ChangedStream,
  found: readonly MissedRange[],
): Promise<boolean> {
  const copies = appended.reduce((all, { at }) => all.union(SequenceRanges.from(at)), new SequenceRanges());
  const removed = found
    .filter(({ consumer }) => consumer === delivered?.consumer)
    .reduce((rest, { first, last }) => rest.difference(SequenceRanges.from([[first, last]])), copies)
    .difference(record.live);
  if (!delivered || removed.count === 0) return true;

  const later = await context.session.api.consumers(record.stream).catch(unlessCancelled(context));
  const consumer = (later ?? record).consumers.find(({ name }) => name === delivered.consumer);
  if (!consumer || !delivered.from || positionOf(consumer) < removed.last) return false;
  // Servers move a position past removed messages, so every message that it has passed needs a delivery.
  const deliveries = consumer.delivered.consumer_seq - delivered.from.deliveries;
  if (deliveries >= positionOf(consumer) - delivered.from.position) return true;
  const state = toQueueState(record);
  if (readsEverything(consumer, { before: state, after: state })) return false;
  const passed = record.live.above(delivered.from.position).upTo(positionOf(consumer)).difference(copies);
  const others = await liveMatches(context, reading.stored.info, passed, consumer.config);
  return deliveries >= others.count + Math.max(1, returned - copies.above(positionOf(consumer)).count);
}

/** Drops the oldest ranges as long as retention has removed their backups. */
async function withoutForgotten(
  context: StoreContext,
  stream: StreamEntry,
  ranges: readonly MissedRange[],
): Promise<MissedRange[]> {
  for (const [index, range] of ranges.entries()) {
    const origin = { ...stream, account: range.account ?? stream.account };
    if (await hasBackupWith(context, origin, range)) return ranges.slice(index);
  }
  return [];
}

function add(ranges: MissedRange[], range: MissedRange, { before: pins }: StreamRecord): void {
  const own = ranges.filter(({ consumer, account }) => consumer === range.consumer && account === undefined);
  const newest = own[own.length - 1];
  const hasSameSequences =
    newest && newest.last < range.first && pins.every((pin) => pin.isContinued || pin.takenAt < newest.backupAt);
  if (!hasSameSequences || own.length < maxRangesPerConsumer) return void ranges.push(range);
  ranges.splice(ranges.indexOf(newest), 1);
  ranges.push({ ...newest, ...range, first: newest.first, count: newest.count + range.count });
}

async function findNewRanges(
  context: StoreContext,
  inspection: StreamInspection,
  { record, reading, followed }: ChangedStream,
): Promise<readonly MissedRange[]> {
  const { restores } = inspection;
  const last = sameStreamBackup(lastBackupOf(inspection), reading.checked);
  // A loss has its own alarm, and a rebuilt stream has new counters. Only those of a plain restore are known.
  const hasLoss = reading.purges?.loss !== undefined || reading.history?.notes.some(isLoss);
  if (!last || hasLoss) return [];
  const creation = restores[0] && isPlainRestoreOf(last, restores[0]) ? restores[0] : undefined;
  if (!restores.every((restore) => restore === creation || onlyPublishes(restore))) return [];
  const { info } = reading.stored;
  const own = changeOf(last.record, { ...record, info });
  const limits = limitNames.filter((name) => Number.isFinite(strictest(own, name)));
  const moved = restores.flatMap(({ movedConsumers = [] }) => movedConsumers);
  const durables = last.record.consumers
    .filter((one) => isOfApplication(one) && !moved.includes(one.name))
    .map((consumer) => (creation ? asRestored(consumer, creation, record) : consumer));
  if (limits.length === 0 || durables.length === 0) return [];

  const { entry, record: known } = own.unseen > 0 ? await withFollowedMessages(context, last, followed) : last;
  const change = changeOf(known, { ...record, info });
  const byLimits = limits.includes("max_msgs_per_subject")
    ? change.gone
    : oldest(change.gone, evicted(change, context));
  const suspects = durables.filter(({ delivered }) => delivered.stream_seq < byLimits.last);
  if (suspects.length === 0) return [];

  // A backup reads consumers before messages. Only a later reading shows what a consumer has still not reached.
  const later = await context.session.api.consumers(record.stream).catch(unlessCancelled(context));
  const interval = {
    before: toQueueState(last.record),
    after: toQueueState(record),
    laterReadings: later ? [{ consumers: later.consumers, isAfterMessages: true }] : [],
    maxPayload: sessionMaxPayload(context.session),
  };
  const isFollowed = entry !== last.entry;
  // `num_pending` is no proof. It only saves reading the backups for a filtered consumer that has no backlog.
  const filtered = suspects.filter((one) => !readsEverything(one, interval) && (isFollowed || one.num_pending > 0));
  const backup = new RepositorySource(context.repository, { ...plainState(entry), withRemoved: true });
  const matches =
    filtered.length > 0 && context.repository.readsMessages
      ? await readMatches(backup, byLimits.above(Math.min(...filtered.map(positionOf))), filtered).catch(
          unlessCancelled(context),
        )
      : undefined;

  const ranges: MissedRange[] = [];
  for (const consumer of suspects) {
    const isFiltered = !readsEverything(consumer, interval);
    const removed = (isFiltered ? matches?.get(consumer.name) : byLimits)?.above(positionOf(consumer));
    const now = record.consumers.find(({ name }) => name === consumer.name);
    if (!now || !removed?.count) continue;
    // The present messages that the consumer has passed account for its deliveries.
    const passed = record.live.above(positionOf(consumer)).upTo(positionOf(now));
    const deliveries = now.delivered.consumer_seq - consumer.delivered.consumer_seq;
    const isWorthReading = deliveries > 0 && deliveries < removed.count + passed.count;
    let received = isFiltered ? new SequenceRanges() : passed;
    if (isFiltered && isWorthReading) received = await liveMatches(context, info, passed, consumer.config);
    const { count = 0, among = removed } = findUndelivered(consumer, removed.union(received), interval) ?? {};
    const times = { backupAt: last.entry.takenAt, seenAt: context.started };
    if (count > 0)
      ranges.push({ consumer: consumer.name, count, first: among.first, last: among.last, limits, ...times });
  }
  return ranges;
}

const isPlainRestoreOf = ({ record }: LastBackup, { action, backups, isElsewhere }: RestoreRecord): boolean =>
  action === "create" && !isElsewhere && backups.some((takenAt) => takenAt >= record.takenAt);

/**
 * A backed-up consumer, with the counters that a plain restore gave it.
 *
 * The delivery count may be too low, which only weakens the proof of missed messages. A consumer that was recreated
 * after the restore is returned unchanged, so that its old creation time excludes it from that proof.
 */
function asRestored(consumer: StoredConsumer, restore: RestoreRecord, now: StreamRecord): StoredConsumer {
  const created = now.consumers.find(({ name }) => name === consumer.name)?.created;
  if (created === undefined || Date.parse(created) > Date.parse(restore.at)) return consumer;
  const { delivered, ack_floor, num_ack_pending } = consumer;
  // Servers before 2.15 recreate the consumers of a memory stream.
  const restoredCount =
    now.config.storage === "memory" ? 0 : (num_ack_pending > 0 ? ack_floor : delivered).consumer_seq;
  return { ...consumer, created, delivered: { ...delivered, consumer_seq: restoredCount } };
}

const positionOf = ({ delivered }: ConsumerCounters): number => delivered.stream_seq;

/** The last backup, plus all messages that continuous backup has stored since. */
async function withFollowedMessages(
  { repository }: StoreContext,
  last: LastBackup,
  entry: StreamEntry | undefined,
): Promise<LastBackup> {
  const record = entry && (await repository.readRecord(entry.record).catch(unlessUnreadable));
  if (!entry || !record) return last;
  const state = { ...record.state, first_ts: last.record.state.first_ts };
  return { entry, record: { ...withRemovedMessages(record, last.record), state, config: last.record.config } };
}
