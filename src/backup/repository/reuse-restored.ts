// A restore rebuilds a stream from messages that the repository has already. The backup after it therefore refers to the
// stored segments. It reads from the server only the marks that confirm them, and the messages that they lack.

import { ignoring } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isCopy } from "../../jetstream/copies/is-copy.ts";
import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import { type PiecePlace, pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import { onlyPublishes } from "../../repository/restores/restore-records.ts";
import { isArchived } from "../../repository/runs/usable-packs.ts";
import { unlessOutOfReach } from "../../repository/snapshots/latest-entries.ts";
import type { Compared, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import {
  isOtherBranch,
  packsToPin,
  type Segment,
  type StreamRecord,
} from "../../repository/snapshots/stream-record.ts";
import { listedState, type SeenStream } from "../reader/live-messages.ts";
import { endingAt, readFromSequence } from "../reader/read-messages.ts";
import type { CheckedBackup, LastBackup } from "./check-backup.ts";
import { ContinuityCheck, compareEnd } from "./continue-stream.ts";
import { lackingIn } from "./disagreement.ts";
import type { StoreContext } from "./store-context.ts";

/** What the backup of a rebuilt stream can take from the repository. */
export interface Reusable {
  /** Segments that are not stored again if the server delivers the same messages. */
  readonly segments: readonly Segment[];
  /** The verdict on the last backup. Undefined if that takes a full comparison with the server. */
  readonly checked?: CheckedBackup | undefined;
  /** The stream's first messages, which need not be read. The backup continues this record instead of the last one. */
  readonly base?: { readonly record: StreamRecord; readonly compared: Compared } | undefined;
}

/** A backup whose marked message at `anchor` is unchanged on the server. */
export interface ConfirmedBackup {
  readonly record: StreamRecord;
  readonly anchor: number;
}

/** An undo restores the backups before the latest losses, and each costs a read of its record. */
const maxPins = 4;

/** Undefined unless a restore has rebuilt the stream since its last backup. Throws what reading throws. */
export async function findReusable(
  context: StoreContext,
  last: LastBackup,
  observed: SeenStream,
): Promise<Reusable | undefined> {
  if (context.restores.since(last.entry).every(onlyPublishes)) return undefined;
  const sources = context.restoredFrom?.get(last.entry.stream);
  const restored = await readUsable(context, sources ?? []);
  const pins = last.record.before.slice(0, maxPins).map((pin) => ({ ...last.entry, ...pin }));
  const pinned = restored.length > 0 ? [] : await readUsable(context, pins);
  const segments = [...restored, ...pinned].flatMap(({ record }) => record.segments);

  // A merge can change the earlier messages of a mirror or sourcing stream, so its last one vouches for nothing.
  const isTrusted = sources !== undefined && !isCopy(observed.info.config) && !context.isSuspect(last.entry);
  const current = isTrusted ? await listedState(context.session, observed, context.now) : undefined;
  if (!current) return { segments };
  const { info, live } = current;

  const isLast = ({ entry }: LastBackup): boolean =>
    pieceLocationKey(entry.record) === pieceLocationKey(last.entry.record);
  const backups = [...restored.filter((backup) => !isLast(backup) && !context.isSuspect(backup.entry)), last];
  const confirmed: (LastBackup & ConfirmedBackup)[] = [];
  for (const backup of backups) {
    const anchor = await findAnchor(context, backup.record, { info, live });
    if (anchor > 0) confirmed.push({ ...backup, anchor });
  }
  if (mayConflict(confirmed, live)) return { segments };

  const isLastConfirmed = confirmed.some(isLast);
  const checked = await checkLastBackup(context, last, { info, live, isLastConfirmed });
  const record = joinConfirmed(confirmed, live);
  // Nothing is compared in full here, so a new round of the rolling comparison begins.
  const compared = { at: confirmed[0]?.entry.compared?.at ?? null, since: context.started, next: 0 };
  return { segments, checked, base: record && { record, compared } };
}

/** Reads the backups that a new record may refer to. A followed state counts as its base, because the log expires. */
async function readUsable(context: StoreContext, entries: readonly StreamEntry[]): Promise<LastBackup[]> {
  const backups = new Map<string, LastBackup>();
  for (const listed of entries) {
    const { followed: _followed, ...place } = listed.record;
    if (backups.has(pieceLocationKey(place))) continue;
    const record = await context.repository.readRecord(place).catch(unlessOutOfReach);
    if (record && (await arePacksUsable(context, place, record)))
      backups.set(pieceLocationKey(place), { entry: { ...listed, record: place }, record });
  }
  return [...backups.values()].sort((a, b) => a.record.takenAt.localeCompare(b.record.takenAt));
}

async function arePacksUsable(
  { run, damaged }: StoreContext,
  place: PiecePlace,
  record: StreamRecord,
): Promise<boolean> {
  const packs = packsToPin(record);
  if (packs.some((pack) => damaged.has(pack))) return false;
  // The run has checked only the packs of the last backups, and a prune may have trimmed even those.
  if (packs.every(run.isUsable) && !run.hasPerStreamRetention) return true;
  const usable = await run.findUsable(new Set(packs));
  if (packs.some((pack) => isArchived(usable.get(pack)))) return false;
  return await run.canPin({ account: record.account, stream: record.stream, record: place, packs });
}

interface LiveStream {
  readonly info: StreamInfo;
  readonly live: SequenceRanges;
}

/** The last marked sequence that the stream has, if it holds the same message. Otherwise 0. */
async function findAnchor(
  { session, repository, signal }: StoreContext,
  record: StreamRecord,
  { info, live }: LiveStream,
): Promise<number> {
  const anchor = record.marks.findLast(({ sequence }) => live.has(sequence) && record.live.has(sequence))?.sequence;
  if (anchor === undefined) return 0;
  const check = new ContinuityCheck(record, info, repository.hash);
  const sink = { messages: (batch: EntryBatch) => check.messages(batch), room: async () => {} };
  await unlessTooLarge(readFromSequence(session, endingAt(info, anchor), anchor, { sink, signal })).catch(
    ignoring("HISTORY_DIVERGED"),
  );
  return check.confirmedSequence === anchor ? anchor : 0;
}

async function checkLastBackup(
  context: StoreContext,
  { entry, record }: LastBackup,
  { info, live, isLastConfirmed }: LiveStream & { readonly isLastConfirmed: boolean },
): Promise<CheckedBackup | undefined> {
  if (!isLastConfirmed && record.live.intersection(live).count > 0) return undefined;
  const end = await unlessTooLarge(compareEnd(context, record, info));
  if (end === undefined) return undefined;
  if (end.other !== undefined) return { kind: "diverged", reason: end.other };
  if (lackingIn(record, live).count > 0) return { kind: "unconfirmed" };
  return { kind: "unread", compared: entry.compared ?? { at: null, since: context.started, next: 0 } };
}

/** Whether two backups can have different messages under a sequence of the stream. A mark cannot decide that. Pure. */
export function mayConflict(confirmed: readonly ConfirmedBackup[], live: SequenceRanges): boolean {
  const claimed = ({ record, anchor }: ConfirmedBackup): SequenceRanges => record.live.upTo(anchor).intersection(live);
  return confirmed.some((first, index) =>
    confirmed
      .slice(index + 1)
      .some(
        (second) =>
          isOtherBranch(first.record, second.record) && claimed(first).intersection(claimed(second)).count > 0,
      ),
  );
}

/**
 * Joins backups into one record of the stream's first messages. A restore keeps the order of a backup's messages, so an
 * anchor vouches for those before it. That holds only if the backup accounts for every message of the stream since the
 * previous anchor: a message from elsewhere may have displaced its neighbours. Pure.
 */
export function joinConfirmed(confirmed: readonly ConfirmedBackup[], live: SequenceRanges): StreamRecord | undefined {
  let joined: StreamRecord | undefined;
  for (const { record, anchor } of confirmed.toSorted((a, b) => a.anchor - b.anchor)) {
    const earlierSegments = joined?.segments ?? [];
    // A backup that covers everything so far replaces it. Otherwise it must begin after the last segment.
    const replacesEarlier = live.upTo(anchor).difference(record.live).count === 0;
    const keptSegments = replacesEarlier ? [] : earlierSegments;
    const keptThrough = replacesEarlier ? 0 : (joined?.through ?? 0);
    const added = record.segments.filter(({ first }) => first > (keptSegments.at(-1)?.last ?? 0) && first <= anchor);
    const stored = SequenceRanges.from(added.map(({ first, last }) => [first, last] as const)).intersection(
      record.live,
    );
    if (live.upTo(anchor).above(keptThrough).difference(stored).count > 0) continue;
    joined = {
      ...record,
      segments: [...keptSegments, ...added],
      live: live.upTo(anchor),
      through: anchor,
      exactThrough: undefined,
      state: { ...record.state, last_seq: anchor },
      marks: record.marks.filter(({ sequence }) => sequence <= anchor),
    };
  }
  return joined;
}
