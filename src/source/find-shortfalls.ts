// A point in time is read from the backups on both sides of it. If those were taken one after the other, they lack only
// messages that were never backed up, which is a documented limit. Once retention has removed a backup between them, or
// if no backup is old enough, the remaining ones must prove that they have every message of that time.
//
// The proof uses sequences: each one that was assigned by then must be in a backup. For example, a queue has backups of
// the jobs 1 to 5 and 21 to 25. Any of 6 to 20 may have been waiting in between, so that time has a "shortfall".
// See "Points in time" in docs/design/retention.md.
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import { limitOf } from "../jetstream/limit-of.ts";
import type { Repository } from "../repository/repository.ts";
import { type StreamEntry, wasMissing } from "../repository/snapshots/snapshot.ts";
import { isOtherBranch, type StreamRecord } from "../repository/snapshots/stream-record.ts";
import { inParallel } from "../system/in-parallel.ts";
import { timeText } from "../text/text.ts";
import { BackupGaps } from "./backup-gaps.ts";
import { aheadMsOf, ignoreUnreadableBase } from "./bases-at.ts";
import { describeSequences } from "./moment-warnings.ts";
import { StreamReader } from "./stream-reader.ts";
import { plainState, type StreamState } from "./stream-state.ts";

/** Why the remaining backups of a stream cannot stand for a point in time. */
export interface Shortfall {
  /** What is missing, as a clause. */
  readonly text: string;
  /** The time precedes the stream's oldest backup, so it is unknown whether a backup of that time ever existed. */
  readonly isBeforeOldest?: true | undefined;
}

interface Search {
  readonly repository: Repository;
  readonly at: Date;
  readonly gaps: BackupGaps;
}

const concurrency = 16;

/**
 * Finds the states that may lack messages which the stream had at the time, by "ACCOUNT/STREAM". `withExpiredNeighbor`:
 * the streams of which a snapshot says that a closer backup has expired. Throws the repository's read errors.
 */
export async function findShortfalls(
  repository: Repository,
  at: Date,
  states: ReadonlyMap<string, StreamState>,
  withExpiredNeighbor: ReadonlySet<string>,
): Promise<ReadonlyMap<string, Shortfall>> {
  const search = { repository, at, gaps: await BackupGaps.open(repository, withExpiredNeighbor) };
  const shortfalls = new Map<string, Shortfall>();
  await inParallel([...states], concurrency, async ([key, state]) => {
    const shortfall = await findShortfall(search, state).catch(ignoreUnreadableBase);
    if (shortfall) shortfalls.set(key, shortfall);
  });
  return shortfalls;
}

async function findShortfall(search: Search, state: StreamState): Promise<Shortfall | undefined> {
  const { entry, next, until, seenUntil } = state;
  const isExactOrInLog = until === undefined || next?.record.followed !== undefined;
  if (isExactOrInLog || wasMissing(entry)) return undefined;
  let shortfall: Shortfall | undefined;
  if (seenUntil !== undefined) shortfall = await checkLaterBackup(search, entry);
  else if (next === undefined) shortfall = await checkLastBackup(search, entry);
  else shortfall = await checkBothBackups(search, entry, next);
  // Listings show the time of a snapshot, which is a little after its backups. That time means those backups.
  return shortfall && !(await search.gaps.isDuringRunOf(entry, search.at)) ? shortfall : undefined;
}

async function checkLastBackup({ gaps }: Search, last: StreamEntry): Promise<Shortfall | undefined> {
  // The log has seen how the stream ended.
  if (last.record.followed) return undefined;
  return (await gaps.hasGapAfter(last)) ? missingAfter(last) : undefined;
}

async function checkLaterBackup(search: Search, next: StreamEntry): Promise<Shortfall | undefined> {
  const { repository, at, gaps } = search;
  const later = await repository.readRecord(next.record);
  if (await gaps.isFirstOfNewStream({ entry: next, record: later }, at)) return undefined;
  const missing = await findUnstored(search, next, later, Math.max(0, (later.config.first_seq ?? 1) - 1));
  return missing && { ...missing, isBeforeOldest: true };
}

async function checkBothBackups(search: Search, base: StreamEntry, next: StreamEntry): Promise<Shortfall | undefined> {
  const { repository, at, gaps } = search;
  if (next.takenAt <= base.takenAt) return undefined;
  const earlier = await repository.readRecord(base.record);
  const later = await repository.readRecord(next.record);
  const isContinued = continues(earlier, later);
  if (isContinued && unstoredAbove(earlier.through, later).count === 0) return undefined;
  if (!(await gaps.hasGapBetween({ entry: base, record: earlier }, { entry: next, record: later }))) return undefined;
  if (isContinued) return await findUnstored(search, next, later, earlier.through);

  // The gap does not matter if the base was the last backup before the stream was replaced, and that came later.
  const pin = later.before.findLast(({ takenAt }) => takenAt >= (earlier.followed?.since ?? earlier.takenAt));
  const isLastOfBranch = pin !== undefined && pin === later.before[0] && pin.takenAt <= base.takenAt;
  const replacedMs = pin?.restoredAt ? Date.parse(pin.restoredAt) - aheadMsOf(later) : Date.parse(later.created);
  return isLastOfBranch && replacedMs > at.getTime() ? undefined : missingAfter(base);
}

/**
 * Whether a sequence means the same message in both records. Without a pin, a new creation time may be a recreation or
 * just the restart of an older server, and only a message from before the earlier backup rules out the first. Pure.
 */
function continues(earlier: StreamRecord, later: StreamRecord): boolean {
  if (isOtherBranch(earlier, later) || later.through < earlier.through) return false;
  const { messages, first_seq, first_ts } = later.state;
  const hasOldSequence = messages > 0 && first_seq <= earlier.state.last_seq;
  const hasOldMessage = hasOldSequence && Date.parse(first_ts) <= Date.parse(earlier.state.last_ts);
  return hasOldMessage || earlier.created === later.created;
}

const unstoredAbove = (sequence: number, { through, live }: StreamRecord): SequenceRanges =>
  SequenceRanges.from(through > sequence ? [[sequence + 1, through]] : []).difference(live);

/** The messages after sequence `covered` that the stream may have had at the time, and that the later backup lacks. */
async function findUnstored(
  { repository, at }: Search,
  next: StreamEntry,
  later: StreamRecord,
  covered: number,
): Promise<Shortfall | undefined> {
  let missing = unstoredAbove(covered, later);
  // Runs reuse the record of an unchanged stream, so it may show the very state of that time.
  const isUnchangedSince = Date.parse(later.serverTime ?? later.takenAt) <= at.getTime();
  if (missing.count === 0 || isUnchangedSince) return undefined;
  if (repository.readsMessages) {
    const storedByThen = await (await StreamReader.open(repository, { ...plainState(next), until: at })).sequences();
    const wasFull = storedByThen.count >= limitOf(later.config.max_msgs);
    if (wasFull) return undefined;
    // Times ascend, so whatever follows a message that is too new is too new as well.
    const tooNew = later.live.above(storedByThen.last);
    if (tooNew.count > 0) missing = missing.upTo(tooNew.first);
  }
  return missing.count > 0 ? { text: `up to ${describeSequences(missing, "would be missing")}` } : undefined;
}

const missingAfter = ({ takenAt }: StreamEntry): Shortfall => ({
  text: `the messages published after ${timeText(takenAt)} would be missing`,
});
