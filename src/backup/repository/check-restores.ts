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
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { type ExpectedStream, evaluateStream, expectEnds, type JudgedStream } from "../../source/evaluate-stream.ts";
import { timeText } from "../../text/text.ts";
import type { CurrentStream } from "../loss/stream-change.ts";
import type { LastBackup } from "./check-backup.ts";
import { findLoss, type Loss } from "./find-loss.ts";
import { endingAt, readFromSequence } from "./read-messages.ts";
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

/** Compares a stream with what the last restore left. A record alone proves nothing. Throws what reading throws. */
export async function checkRestores(
  context: Context,
  { entry, record }: LastBackup,
  current: SeenAfterRestore,
): Promise<CheckedRestores> {
  const { info, live, isContinued } = current;
  const recorded = context.restores.since(entry);
  const onThisSite = recorded.filter(({ site }) => !isOtherSite(site, siteOf(context.session.api)));
  // Servers can be renamed, so restores under another name count too, unless the stream was evidently not restored.
  const isUninterrupted = isContinued && entry.vanishedAt === null && info.created === record.created;
  const mayBeRenamed = onThisSite.length === 0 && !isUninterrupted;
  const restores = inEffect(mayBeRenamed ? recorded : onThisSite);
  const lastRestore = restores.at(-1);
  if (lastRestore === undefined) return { kind: "none" };

  // If the restore had gone to this stream, it would have removed these messages.
  const hasOldMessagesBeyondRestore = isContinued && live.upTo(record.through).last > lastRestore.after.lastSequence;
  if (hasOldMessagesBeyondRestore) return { kind: "none" };

  const verdict = await evaluateStream(withMessageTimes(context, current), expectRestored(lastRestore.after));
  // "back": the stream matches the restore. "unproven": no restored message is left to compare, for example because all
  // were acknowledged, so the creation time decides.
  const isRestoredStream =
    verdict === "back" || (verdict === "unproven" && isMadeBy(lastRestore, info.created, record.created));
  const isIntact =
    isRestoredStream && !findLoss(estimateRestoredRecord(lastRestore.after, record, current), current, context);
  if (isIntact) {
    // The server has confirmed these restores, even those that were recorded as going to other servers.
    const all = restores.map((restore) => ({ ...restore, isElsewhere: false }));
    // A restore that has rewritten the stream explains more than a later one that has only published to it.
    return { kind: "confirmed", last: all.findLast((restore) => !onlyPublishes(restore)) ?? lastRestore, all };
  }

  // The stream is not as the restore left it. That is a loss only if the restore put messages on this site, and either
  // this is the restored stream or the restore would otherwise close an open loss.
  if (onThisSite.length === 0 || lastRestore.after.messages === 0) return { kind: "none" };
  if (!isRestoredStream && !undoesOpenLoss(restores, entry)) return { kind: "none" };
  const text = `the stream has lost messages since it was restored on ${timeText(lastRestore.at)}`;
  return { kind: "lost", loss: { code: "messages-lost", text } };
}

const undoesOpenLoss = (restores: readonly RestoreRecord[], { beforeLosses = [] }: StreamEntry): boolean =>
  restores.flatMap(({ undoes }) => undoes).some((time) => beforeLosses.includes(time));

function expectRestored(after: RestoredState): ExpectedStream {
  const { lastSequence, firstSequence = 0, firstTime, lastTime, created } = after;
  if (after.messages === 0) return expectEnds({ lastSequence, isEmpty: true });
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

/**
 * Builds an approximate record of the stream right after the restore, for the ordinary loss detection. A restore
 * records only counters, so this assumes that the oldest messages are the ones that have gone since.
 */
function estimateRestoredRecord(
  after: RestoredState,
  lastRecord: StreamRecord,
  { info, live }: CurrentStream,
): StreamRecord {
  const { messages, lastSequence: last, firstSequence: first = 1, firstTime = lastRecord.state.first_ts } = after;
  const { bytes = lastRecord.state.bytes } = after;
  const remaining = live.upTo(last);
  const gone = new SequenceRanges();
  for (const [from, to] of SequenceRanges.from(messages > 0 ? [[first, last]] : []).difference(remaining)) {
    const stillMissing = messages - remaining.count - gone.count;
    if (stillMissing <= 0) break;
    gone.appendRun(from, Math.min(to, from + stillMissing - 1));
  }
  const counts = { messages, bytes, first_seq: first, first_ts: firstTime, last_seq: last, last_ts: after.lastTime };
  const { num_subjects: _subjects, ...state } = lastRecord.state;
  // Message sizes are unknown. Overestimating them lets `max_bytes` explain more, and raises no false alarm.
  const sizes = { messages, bytes, largest: (4 * bytes) / Math.max(1, messages) };
  const noLocation = { pack: "", offset: 0, length: 0, name: "" };
  return {
    ...lastRecord,
    config: info.config,
    live: remaining.union(gone),
    through: last,
    exactThrough: undefined,
    state: { ...state, ...counts, ...(after.subjects !== undefined && { num_subjects: after.subjects }) },
    segments: messages > 0 ? [{ ...noLocation, ...sizes, first, last, firstTime: Date.parse(firstTime) / 1_000 }] : [],
  };
}
