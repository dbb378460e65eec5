import {
  formerConsumers,
  gapsUpTo,
  isConsumerRecreated,
  isOfApplication,
  sighting,
} from "../../backup/loss/former-consumers.ts";
import { readLostPositions } from "../../backup/loss/skipped-messages.ts";
import { findConsumersAhead } from "../../backup/repository/consumers-ahead.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { type ConsumerAccident, consumerAccidents } from "../../repository/losses/consumer-accident.ts";
import type { Repository } from "../../repository/repository.ts";
import {
  onlyPublishes,
  type RestoreRecord,
  readRestores,
  restoresSince,
} from "../../repository/restores/restore-records.ts";
import { keyOf, latestEntries, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import type { FormerConsumer } from "../../repository/snapshots/stream-record.ts";
import { statesAt } from "../../source/choose-state.ts";
import { currentDate } from "../../system/context.ts";
import { type Search, snapshotOf } from "./search.ts";

/**
 * The positions that the consumers of a live stream have lost, oldest first: those that backups have found, and those
 * since the last one. `isContinued`: the stream has kept its sequences.
 */
export async function formerPositions(
  search: Search,
  last: StreamEntry,
  info: StreamInfo,
  isContinued: boolean,
): Promise<readonly FormerConsumer[]> {
  // A followed state has the successor already.
  const { record, entry } = await snapshotOf(search, last);
  if (info.state.consumer_count === 0 && record.consumers.length === 0 && !record.former) return [];
  const { consumers: answering, missing } = await search.session.api.consumers(last.stream);
  const consumers = [...answering, ...record.consumers.filter(({ name }) => missing.includes(name))];
  const ahead = await findConsumersAhead({}, search.session, info, answering);
  const before = { record, takenAt: entry.takenAt, restores: search.since(entry) };
  const now = {
    config: info.config,
    state: info.state,
    consumers,
    ahead,
    isContinued,
    at: currentDate().toISOString(),
  };
  return (await readLostPositions(search, info, before, now)).former ?? [];
}

/** The same from the repository alone: what the last backup or followed state shows. */
export async function formerPositionsInBackup(
  repository: Repository,
  last: StreamEntry,
  restores: readonly RestoreRecord[],
): Promise<readonly FormerConsumer[]> {
  const { record, entry } = await snapshotOf({ repository }, last);
  const { config, state, consumers } = await repository.readRecord(last.record);
  const before = { record, takenAt: entry.takenAt, restores: restoresSince(restores)(entry) };
  const now = { config, state, consumers, ahead: [], isContinued: true, at: last.takenAt };
  return wasPresent(last) ? formerConsumers(before, now) : [];
}

/**
 * The consumers that have skipped messages according to a stream's last backup. Only their own undo delivers those.
 * Throws the repository's read errors.
 */
export async function readSkippingConsumers(
  repository: Repository,
  stream: Pick<StreamEntry, "account" | "stream">,
): Promise<readonly ConsumerAccident[]> {
  const last = (await latestEntries(repository)).get(keyOf(stream));
  if (!last?.findings) return [];
  const former = await formerPositionsInBackup(repository, last, await readRestores(repository, { after: [last] }));
  return consumerAccidents(last, former).filter(({ skipped }) => skipped);
}

/** A consumer in the last backup or followed state before a time. Undefined if that has none of this name. */
export async function consumerAt(
  repository: Repository,
  stream: Pick<StreamEntry, "account" | "stream">,
  name: string,
  at: Date,
): Promise<{ readonly consumer: ConsumerInfo; readonly seen: ReturnType<typeof sighting> } | undefined> {
  const { entry, seenUntil } = (await statesAt(repository, at, { withSafety: true })).get(keyOf(stream)) ?? {};
  if (!entry || seenUntil !== undefined || entry.takenAt > at.toISOString()) return undefined;
  const record = await repository.readRecord(entry.record);
  const consumer = record.consumers.find((one) => one.name === name && isOfApplication(one));
  return consumer && { consumer, seen: sighting(consumer, { record, takenAt: entry.takenAt }) };
}

/**
 * Completes the messages that a position's backup lacks, which the consumer may have passed without a delivery. A record
 * lists only a few ranges, and those of release 1.4.0 list none. That matters once a restore has brought messages back. If
 * retention has removed the backup, any message may be among them.
 */
export async function withAllGaps(
  repository: Repository,
  stream: Pick<StreamEntry, "account" | "stream">,
  former: FormerConsumer,
): Promise<FormerConsumer> {
  const { backup, position } = former;
  if (backup === undefined || former.gaps !== undefined || position === 0) return former;
  const hasRestoredMessages = (await readRestores(repository)).some(
    (restore) =>
      keyOf(restore) === keyOf(stream) && restore.at > backup && restore.returned > 0 && !onlyPublishes(restore),
  );
  if (!hasRestoredMessages) return former;
  const { entry } = (await statesAt(repository, new Date(backup), { withSafety: true })).get(keyOf(stream)) ?? {};
  const record = entry?.takenAt === backup && (await repository.readRecord(entry.record).catch(unlessUnreadable));
  if (!record) return { ...former, gaps: [[1, position]] };
  return { ...former, firstSequence: record.state.first_seq, gaps: [...gapsUpTo(record.live, position)] };
}

/** A follower asks for positions about once a second. */
const closeEnoughMs = 250;

/** The same position from the last followed state that has it, if a follower has seen the consumer after its backup. */
export async function withFollowedPosition(
  repository: Repository,
  stream: Pick<StreamEntry, "account" | "stream">,
  former: FormerConsumer,
): Promise<FormerConsumer> {
  if (former.backup === undefined || former.cause === "ahead" || former.cause === "skipped") return former;
  let low = Date.parse(former.backup);
  let high = Date.parse(former.foundAt) - 1;
  const lastState = (await statesAt(repository, new Date(high), { withSafety: true })).get(keyOf(stream));
  let best = lastState?.entry.record.followed && (await consumerAt(repository, stream, former.name, new Date(low)));
  if (!best) return former;
  while (high - low > closeEnoughMs) {
    const middle = Math.round((low + high) / 2);
    const found = await consumerAt(repository, stream, former.name, new Date(middle));
    const isSame: boolean =
      found !== undefined &&
      Date.parse(found.consumer.created) < Date.parse(former.next?.created ?? former.foundAt) &&
      !isConsumerRecreated(best.consumer, found.consumer) &&
      found.consumer.delivered.stream_seq >= best.consumer.delivered.stream_seq;
    if (found && isSame) [best, low] = [found, middle];
    else high = middle;
  }
  return { ...former, ...best.seen, aboveFloor: best.seen.aboveFloor, gaps: best.seen.gaps };
}
