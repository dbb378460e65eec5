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
  /** What came back is gone again. */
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
  const since = context.restores.since(entry);
  const here = since.filter(({ site }) => !isOtherSite(site, siteOf(context.session.api)));
  // Servers may have got other names. But a stream that just goes on was not restored.
  const goesOn = isContinued && entry.vanishedAt === null && info.created === record.created;
  const restores = inEffect(here.length > 0 || goesOn ? here : since);
  const last = restores.at(-1);
  if (last === undefined) return { kind: "none" };
  const undone = new Set(restores.flatMap(({ undoes }) => undoes));
  const isAhead = isContinued && live.upTo(record.through).last > last.after.lastSequence;
  const verdict = isAhead ? "other" : await evaluateStream(asSeen(context, current), expectRestored(last.after));
  // All that came back may be overwritten or acknowledged by now.
  const isSame = verdict === "back" || (verdict === "unproven" && isMadeBy(last, info.created, record.created));
  if (isSame && !findLoss(asRecord(last.after, record, current), current, context)) {
    // Publishing explains nothing that another restore does not.
    const all = restores.map((one) => ({ ...one, isElsewhere: false }));
    return { kind: "confirmed", last: all.findLast((one) => !onlyPublishes(one)) ?? last, all };
  }
  if (here.length === 0 || isAhead || last.after.messages === 0) return { kind: "none" };
  if (!isSame && !endsLoss(undone, entry)) return { kind: "none" };
  const text = `the stream has lost messages since it was restored on ${timeText(last.at)}`;
  return { kind: "lost", loss: { code: "messages-lost", text } };
}

const endsLoss = (undone: ReadonlySet<string>, { beforeLosses = [] }: StreamEntry): boolean =>
  beforeLosses.some((time) => undone.has(time));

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

/** Reads as a backup does, so it needs no further permission. The state has the times of both ends. */
function asSeen({ session, signal }: Context, { info, live }: CurrentStream): JudgedStream {
  const { state } = info;
  const timeOf = async (sequence: number): Promise<number | undefined> => {
    if (sequence === state.first_seq) return Date.parse(state.first_ts);
    if (!live.has(sequence)) return undefined;
    if (sequence === state.last_seq) return Date.parse(state.last_ts);
    let found: number | undefined;
    const messages = ({ rows, count }: EntryBatch): void => {
      if (count > 0 && rows.sequence[0] === sequence) found = Number((rows.timestamp[0] as bigint) / 1_000_000n);
    };
    const sink = { messages, room: async () => {} };
    await readFromSequence(session, endingAt(info, sequence), sequence, { sink, signal }).catch(
      ignoring("SNAPSHOT_UNSUPPORTED"),
    );
    return found;
  };
  return { info, timeOf };
}

/** No backup has seen the restored stream. This stands in for one, and takes the messages that are gone for the oldest. */
function asRecord(after: RestoredState, known: StreamRecord, { info, live }: CurrentStream): StreamRecord {
  const { messages, lastSequence: last, firstSequence: first = 1, firstTime = known.state.first_ts } = after;
  const { bytes = known.state.bytes } = after;
  const left = live.upTo(last);
  const gone = new SequenceRanges();
  for (const [from, to] of SequenceRanges.from(messages > 0 ? [[first, last]] : []).difference(left)) {
    const wanted = messages - left.count - gone.count;
    if (wanted <= 0) break;
    gone.appendRun(from, Math.min(to, from + wanted - 1));
  }
  const counts = { messages, bytes, first_seq: first, first_ts: firstTime, last_seq: last, last_ts: after.lastTime };
  const { num_subjects: _subjects, ...state } = known.state;
  // Single sizes are not known. Erring upwards lets `max_bytes` explain more, and raises no false alarm.
  const sizes = { messages, bytes, largest: (4 * bytes) / Math.max(1, messages) };
  const nowhere = { pack: "", offset: 0, length: 0, name: "" };
  return {
    ...known,
    config: info.config,
    live: left.union(gone),
    through: last,
    exactThrough: undefined,
    state: { ...state, ...counts, ...(after.subjects !== undefined && { num_subjects: after.subjects }) },
    segments: messages > 0 ? [{ ...nowhere, ...sizes, first, last, firstTime: Date.parse(firstTime) / 1_000 }] : [],
  };
}
