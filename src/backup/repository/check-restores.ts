// Verifies recorded restores against the live stream before they may close a loss. The restore may have gone to other
// servers, or the restored messages may have been lost again.

import { ignoring } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { isOtherSite, siteOf } from "../../jetstream/site-of.ts";
import {
  inEffect,
  isMadeBy,
  onlyPublishes,
  type RestoredState,
  type RestoreRecord,
} from "../../repository/restores/restore-records.ts";
import { type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { type ExpectedStream, evaluateStream, expectEnds, type JudgedStream } from "../../source/evaluate-stream.ts";
import { timeText } from "../../text/text.ts";
import type { CurrentStream } from "../loss/stream-change.ts";
import { endingAt, readFromSequence } from "../reader/read-messages.ts";
import type { LastBackup } from "./check-backup.ts";
import { findLoss, type Loss } from "./find-loss.ts";
import type { StoreContext } from "./store-context.ts";

/** What the server says about the restores since a stream's last backup. */
export type CheckedRestores =
  /** There was none, or it went to other servers. */
  | { readonly kind: "none" }
  /** The stream is the one that `last` left. `all`: the restores that count, oldest first. */
  | { readonly kind: "confirmed"; readonly last: RestoreRecord; readonly all: readonly RestoreRecord[] }
  /** The restored messages are gone again. */
  | { readonly kind: "lost"; readonly loss: Loss };

export interface SeenAfterRestore extends CurrentStream {
  /** The server has confirmed the end of the last backup. */
  readonly isContinued: boolean;
}

type Context = Pick<StoreContext, "session" | "signal" | "expectPurges" | "now" | "restores">;

/** Compares a stream with what the last restore left. Throws what reading throws. */
export async function checkRestores(
  context: Context,
  backup: LastBackup,
  current: SeenAfterRestore,
): Promise<CheckedRestores> {
  const { restores, areOnThisSite } = selectRestores(context, backup, current);
  const lastRestore = restores.at(-1);
  if (lastRestore === undefined || isUntouchedBy(lastRestore, backup, current)) return { kind: "none" };

  if (await isResultOf(context, lastRestore, backup, current)) {
    const restoredRecord = estimateRestoredRecord(lastRestore.after, backup.record, current);
    if (!findLoss(restoredRecord, { ...current, expired: undefined }, context))
      return confirmRestores(restores, lastRestore);
  } else if (!undoesOpenLoss(restores, backup.entry)) {
    // The restore did not produce this stream. That matters only if the restore would otherwise close a loss.
    return { kind: "none" };
  }

  const hasRestoredMessagesHere = areOnThisSite && lastRestore.after.messages > 0;
  if (!hasRestoredMessagesHere) return { kind: "none" };
  const text = `the stream has lost messages since it was restored on ${timeText(lastRestore.at)}`;
  return { kind: "lost", loss: { code: "messages-lost", text } };
}

/** The restores since the last backup that may have gone to this stream, oldest first. */
function selectRestores(
  context: Context,
  { entry, record }: LastBackup,
  { info, isContinued }: SeenAfterRestore,
): { readonly restores: readonly RestoreRecord[]; readonly areOnThisSite: boolean } {
  const onAnySite = context.restores.since(entry);
  const onThisSite = onAnySite.filter(({ site }) => !isOtherSite(site, siteOf(context.session.api)));
  if (onThisSite.length > 0) return { restores: inEffect(onThisSite), areOnThisSite: true };
  // Servers can be renamed, so restores under another name count too, unless the stream was evidently not restored.
  const isUninterrupted = isContinued && wasPresent(entry) && info.created === record.created;
  return { restores: isUninterrupted ? [] : inEffect(onAnySite), areOnThisSite: false };
}

/** Whether the stream still has backed-up messages that the restore would have removed. */
function isUntouchedBy(restore: RestoreRecord, { record }: LastBackup, current: SeenAfterRestore): boolean {
  const lastSurvivingSequence = current.live.upTo(record.through).last;
  return current.isContinued && lastSurvivingSequence > restore.after.lastSequence;
}

/** Whether the restore produced the live stream, even if that has lost messages since. */
async function isResultOf(
  context: Context,
  restore: RestoreRecord,
  backup: LastBackup,
  current: CurrentStream,
): Promise<boolean> {
  const verdict = await evaluateStream(withMessageTimes(context, current), expectRestored(restore.after));
  // No restored message is left to compare, for example because all were acknowledged, so the creation time decides.
  if (verdict === "unproven") return isMadeBy(restore, current.info.created, backup.record.created);
  return verdict === "back";
}

function confirmRestores(restores: readonly RestoreRecord[], lastRestore: RestoreRecord): CheckedRestores {
  // The server has confirmed these restores, even those that were recorded as going to other servers.
  const all = restores.map((restore) => ({ ...restore, isElsewhere: false }));
  // A restore that has rewritten the stream explains more than a later one that has only published to it.
  const lastRewrite = all.findLast((restore) => !onlyPublishes(restore));
  return { kind: "confirmed", last: lastRewrite ?? lastRestore, all };
}

const undoesOpenLoss = (
  restores: readonly RestoreRecord[],
  { beforeLosses: openLossTimes = [] }: StreamEntry,
): boolean => restores.flatMap(({ undoes }) => undoes).some((time) => openLossTimes.includes(time));

function expectRestored(restored: RestoredState): ExpectedStream {
  const { lastSequence, firstSequence = 0, firstTime, lastTime, created } = restored;
  if (restored.messages === 0) return expectEnds({ lastSequence, isEmpty: true });
  return expectEnds({
    lastSequence,
    created: [created],
    first: { sequence: firstSequence, time: firstTime },
    last: { sequence: lastSequence, time: lastTime },
    storedBy: lastTime,
  });
}

/** Lets `evaluateStream` look up message times. It reads as a backup does, so it needs no further permission. */
function withMessageTimes({ session, signal }: Context, { info, live }: CurrentStream): JudgedStream {
  const { state } = info;
  const timeOf = async (sequence: number): Promise<number | undefined> => {
    if (sequence === state.first_seq) return Date.parse(state.first_ts);
    if (!live.has(sequence)) return undefined;
    if (sequence === state.last_seq) return Date.parse(state.last_ts);
    let timeMs: number | undefined;
    const messages = ({ rows, count }: EntryBatch): void => {
      if (count > 0 && rows.sequence[0] === sequence) timeMs = Number((rows.timestamp[0] as bigint) / 1_000_000n);
    };
    const sink = { messages, room: async () => {} };
    await readFromSequence(session, endingAt(info, sequence), sequence, { sink, signal }).catch(
      ignoring("SNAPSHOT_UNSUPPORTED"),
    );
    return timeMs;
  };
  return { info, timeOf };
}

/** A restore records only counters, so this assumes that the oldest messages are the ones that have gone since. */
function estimateRestoredSequences(
  { messages, firstSequence = 1, lastSequence }: RestoredState,
  liveSequences: SequenceRanges,
): SequenceRanges {
  const restoredSpan = SequenceRanges.from(messages > 0 ? [[firstSequence, lastSequence]] : []);
  const remaining = liveSequences.upTo(lastSequence);
  const gone = new SequenceRanges();
  for (const [gapFirst, gapLast] of restoredSpan.difference(remaining)) {
    const unaccountedCount = messages - remaining.count - gone.count;
    if (unaccountedCount <= 0) break;
    gone.appendRun(gapFirst, Math.min(gapLast, gapFirst + unaccountedCount - 1));
  }
  return remaining.union(gone);
}

/** Approximates a backup from right after the restore, so that the ordinary loss detection can compare with it. */
export function estimateRestoredRecord(
  restored: RestoredState,
  backupRecord: StreamRecord,
  { info, live }: CurrentStream,
): StreamRecord {
  const { messages, lastSequence: last, firstSequence: first = 1, firstTime = backupRecord.state.first_ts } = restored;
  const { bytes = backupRecord.state.bytes } = restored;
  const counts = { messages, bytes, first_seq: first, first_ts: firstTime, last_seq: last, last_ts: restored.lastTime };
  const { num_subjects: _subjects, ...state } = backupRecord.state;
  // Message sizes are unknown. Overestimating them lets `max_bytes` explain more, and raises no false alarm.
  const sizes = { messages, bytes, largest: (4 * bytes) / Math.max(1, messages) };
  const noLocation = { pack: "", offset: 0, length: 0, name: "" };
  return {
    ...backupRecord,
    config: info.config,
    live: estimateRestoredSequences(restored, live),
    through: last,
    exactThrough: undefined,
    state: { ...state, ...counts, ...(restored.subjects !== undefined && { num_subjects: restored.subjects }) },
    segments: messages > 0 ? [{ ...noLocation, ...sizes, first, last, firstTime: Date.parse(firstTime) / 1_000 }] : [],
  };
}
