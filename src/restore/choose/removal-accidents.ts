import { isBucketName } from "../../archive/read/bucket-content.ts";
import { addRemoval } from "../../backup/loss/add-removal.ts";
import { limitsLowered, limitsToSetBack } from "../../backup/loss/limits-lowered.ts";
import { type LaterStream, lossBetween } from "../../backup/loss/loss-between.ts";
import type { Span } from "../../backup/loss/losses-in-log.ts";
import { readRemovals, removedSequences } from "../../backup/loss/read-removals.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { Flag } from "../../hints/flag.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { limitNames } from "../../jetstream/limit-of.ts";
import { isNeeded, openFindings } from "../../repository/losses/open-findings.ts";
import { pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import { onlyPublishes } from "../../repository/restores/restore-records.ts";
import type { Removal } from "../../repository/snapshots/finding.ts";
import { backupsUpTo, snapshotsWithStream } from "../../repository/snapshots/kept-backups.ts";
import { keyOf, readableSnapshots, unlessOutOfReach } from "../../repository/snapshots/latest-entries.ts";
import { hasSameSequences } from "../../repository/snapshots/same-sequences.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { plainState, type StreamState } from "../../source/stream-state.ts";
import { countText, timeText } from "../../text/text.ts";
import { reportedConsumers } from "../swap/leader-info.ts";
import { accident, type FoundAccident, inTimeOrder } from "./accident.ts";
import { lookAtLive, readLiveExpired } from "./accident-since-backup.ts";
import { backupsBetween } from "./deleted-keys.ts";
import { entryAt, type Search, snapshotOf } from "./search.ts";

export interface RemovalAccidents {
  /** All removals that no limit explains. */
  readonly unexplained?: FoundAccident | undefined;
  readonly lowered?: FoundAccident | undefined;
  /** Whether the lowered limit is a warning, and not only a note. */
  readonly isLoweredNeeded?: boolean;
}

/**
 * The removals that backups have recorded, and those that the next backup would. `losses`: the stream's open ones.
 * `isListed`: nobody needs the states.
 *
 * An older backup that cannot be read stays among the states. Only the undo that needs it then fails, and not that of
 * another loss.
 */
export async function removalAccidents(
  search: Search,
  last: StreamEntry,
  info: StreamInfo | undefined,
  { losses, isListed = false }: { readonly losses: readonly FoundAccident[]; readonly isListed?: boolean },
): Promise<RemovalAccidents> {
  if (!info) return {};
  const base = await snapshotOf(search, last);
  const { record } = base;
  let looking: Promise<LaterStream> | undefined;
  const look = () => (looking ??= lookAtLive(search, last, record, info));
  const recorded = search.statusOf(last).findings.filter((finding) => finding.kind === "removal");
  const hasShrunk = info.state.messages < record.live.count + info.state.last_seq - record.through;
  let found = hasShrunk ? await findSince(search, base, last, await look()) : [];
  // The undo of a loss since that backup restores those messages too.
  if (losses.some(({ backup }) => backup >= base.entry.takenAt)) found = found.filter(({ lowered }) => lowered);
  if (record.lowered && !isListed && ![...recorded, ...found].some(({ lowered }) => lowered))
    found = [...found, ...(await findUnrecordedLowering(search, last, record.lowered.backup, await look()))];
  const all = openFindings({ ...last, findings: found.reduce(addRemoval, recorded) }, search.since(last)) as Removal[];
  const isExpected = all.length > 0 && (await search.expectsPurges(last));
  const unexplained = await describeUnexplained(search, last, isExpected ? [] : all.filter(({ lowered }) => !lowered));

  // An undo raises the limits in the reverse order of their lowering.
  const removal = all.findLast(({ lowered }) => lowered);
  const start = removal && (await entryBefore(search, last, removal));
  if (!removal?.lowered || !start) return { unexplained };
  const before = isListed ? undefined : await search.repository.readRecord(start.record).catch(unlessOutOfReach);
  const states = before && (await statesSince(search, { entry: start, record: before, later: await look() }, last));
  const [first = plainState(start), ...later] = states ?? [];
  const expiry = start.takenAt < removal.recordAt ? [expiryWarning(removal.count)] : [];
  const lowered = {
    ...accident("messages-lost", start, [{ ...first, warnings: [...(first.warnings ?? []), ...expiry] }, ...later]),
    removed: removal.count,
    lowered: limitNames.filter((name) => name in (removal.lowered?.to ?? {})),
    limits: limitsToSetBack(removal.lowered, info.config),
    removals: [removal.backupAt],
  };
  return { unexplained, lowered, isLoweredNeeded: isNeeded(removal) && !isExpected };
}

/** Earlier releases recorded only that a limit was lowered, and not what it has removed. */
async function findUnrecordedLowering(search: Search, stream: StreamEntry, backupAt: string, later: LaterStream) {
  const entry = await entryAt(search, stream, backupAt);
  const record = entry && (await search.repository.readRecord(entry.record).catch(unlessOutOfReach));
  if (!entry || !record) return [];
  const removals = await findSince(search, { entry, record }, entry, later);
  return removals.filter(({ lowered }) => lowered);
}

/** Compares the live stream with `base`, as a backup would. `last`: `base`, or a followed state that builds on it. */
async function findSince(
  search: Search,
  base: Pick<Span, "entry" | "record">,
  last: StreamEntry,
  later: LaterStream,
): Promise<readonly Removal[]> {
  const { info, live, at } = later;
  const restores = search.since(last);
  if (!live || !restores.every(onlyPublishes)) return [];
  const expired = await readLiveExpired(search, base.record, later);
  const loss = lossBetween(base.record, { ...later, expired });
  if (loss && loss !== "messages-lost") return [];
  const { removals, purges } = await readRemovals(
    { ...search, now: () => at },
    {
      ...base,
      followed: last.record.followed && last,
      stream: { info, live, expired },
      consumers: await reportedConsumers(search.session, info),
      consumersAfter: Number.POSITIVE_INFINITY,
      lowered: limitsLowered(base, info.config, at, restores),
    },
  );
  return removals.filter(({ lowered }) => lowered || (!loss && purges.length === 0));
}

const expiryWarning = (count: number): string =>
  `up to ${countText(count, "removed message")} will not be restored, because retention has deleted their backups or they belong to earlier small removals. To restore a specific backup, add ${Flag.at} to the undo command`;

/** One accident that restores only these messages, and none that the application has deleted since. */
async function describeUnexplained(search: Search, last: StreamEntry, removals: readonly Removal[]) {
  const wanted = removals.map(removedSequences).reduce((all, each) => all.union(each), new SequenceRanges());
  const others = SequenceRanges.from([[1, Number.MAX_SAFE_INTEGER]]).difference(wanted);
  // A bucket's undo compares whole keys.
  const onlyPurged = isBucketName(last.stream) ? undefined : { survivors: others.toBytes().toBase64() };
  const states: StreamState[] = [];
  let leftOut = removals.reduce((sum, { omitted = 0 }) => sum + omitted, 0);
  for (const removal of removals) {
    const { entry, lacking } = await findBackupWith(search, last, removal);
    if (entry) states.push({ ...plainState(entry), onlyPurged, ...(removal.followedAt && { withRemoved: true }) });
    leftOut += lacking;
  }
  const [first, ...later] = inTimeOrder(states);
  if (!first) return undefined;
  return {
    ...accident("messages-lost", first.entry, [
      { ...first, ...(leftOut > 0 && { warnings: [expiryWarning(leftOut)] }) },
      ...later,
    ]),
    removed: removals.reduce((sum, { count, omitted = 0 }) => sum + count + omitted, 0),
    removals: removals.map(({ backupAt }) => backupAt),
    ...(removals.every(({ isUnclear }) => isUnclear) && { isUnclear: true as const }),
  };
}

/** A time does not select a backup that is older than an expired one. That backup still keeps the warning open. */
async function entryBefore(search: Search, last: StreamEntry, removal: Removal): Promise<StreamEntry | undefined> {
  const exact = await entryAt(search, last, removal.followedAt ?? removal.backupAt);
  const entry = exact ?? (await backupsUpTo(search.repository, last, removal).next()).value;
  return entry && (await hasSameSequences(search.repository, entry, { ...removal, last })) ? entry : undefined;
}

/** The state before a removal, or an older one that retention has kept. `lacking`: at most so many are not in it. */
async function findBackupWith(search: Search, last: StreamEntry, removal: Removal) {
  const { backupAt, followedAt = backupAt, count } = removal;
  const entry = await entryBefore(search, last, removal);
  if (removal.isUnsaved) return { entry, lacking: 0 };
  if (!entry || entry.takenAt === followedAt) return { entry, lacking: entry ? 0 : count };
  const older = await search.repository.readRecord(entry.record).catch(unlessOutOfReach);
  if (!older) return { entry, lacking: 0 };
  return { entry, lacking: Math.min(count, removedSequences(removal).difference(older.live).count) };
}

/** The backup before the change, and all later backups and followed states that have other messages. Oldest first. */
async function statesSince(
  { repository, log }: Search,
  span: Span,
  last: StreamEntry,
): Promise<readonly StreamState[]> {
  const { entries, isCut } = await log.statesWithRemoved(span);
  const warning = `the continuous backup contains more messages that the limit removed after ${timeText(entries.at(-1)?.takenAt ?? "")}. To restore the messages from a specific point in time, add ${Flag.at} to the undo command`;
  return inTimeOrder([
    { ...plainState(span.entry), ...(isCut && { warnings: [warning] }) },
    ...entries.map(plainState),
    ...(await backupsAfter(repository, span.entry, last)),
    plainState(last),
  ]);
}

/** The backups between two others that alone have some messages, oldest first. Under a low limit that may be each. */
async function backupsAfter(repository: Repository, start: StreamEntry, last: StreamEntry): Promise<StreamState[]> {
  // Each backup of a bucket is read whole.
  if (isBucketName(start.stream)) return await backupsBetween(repository, start, last.takenAt);
  const names = (await snapshotsWithStream(repository, start)).filter(({ time }) => time.toISOString() > start.takenAt);
  const entries = new Map<string, StreamEntry>();
  for await (const { streams } of readableSnapshots(repository, names)) {
    const entry = streams.find((one) => keyOf(one) === keyOf(start) && one.takenAt > start.takenAt);
    if (entry && entry.takenAt < last.takenAt) entries.set(pieceLocationKey(entry.record), entry);
  }
  const sequencesOf = async ({ record }: StreamEntry) =>
    (await repository.readRecord(record).catch(unlessOutOfReach))?.live;
  const between = [...entries.values()];
  const needed: StreamState[] = [];
  let covered = (await sequencesOf(start)) ?? new SequenceRanges();
  for (const [at, entry] of between.entries()) {
    const own = await sequencesOf(entry);
    const next = (await sequencesOf(between[at + 1] ?? last)) ?? new SequenceRanges();
    if (own?.difference(covered).difference(next).count === 0) continue;
    if (own) covered = covered.union(own);
    needed.push(plainState(entry));
  }
  return needed;
}
