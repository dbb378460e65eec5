import { bucketKind, objectDescription } from "../../archive/read/bucket-content.ts";
import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import { isKeyMarker } from "../../formats/header-block.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { grown } from "../../formats/subjects/columns.ts";
import { SubjectTable } from "../../formats/subjects/subject-table.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import { lastStoredBy } from "../../jetstream/capture/last-stored-by.ts";
import { readOutlines } from "../../jetstream/capture/read-outlines.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { streamWithDeleted } from "../../jetstream/stream-with-deleted.ts";
import type { BackupDescription, BackupSource } from "../../source/backup-source.ts";
import { firstFrom } from "../../source/merge/history.ts";
import { inParallel } from "../../system/in-parallel.ts";

/** What a stream holds that is to be replaced, in terms of sequences. */
export interface LiveContent {
  readonly sequences: SequenceRanges;
  /** Up to this sequence, it and the backup mean the same message by a sequence. */
  readonly sameThrough: number;
  /** Those of its messages that this backup or the stream's newest one has. */
  readonly backedUp: SequenceRanges;
  /** For a bucket: each key or object with the sequence of its current value. */
  readonly keys?: Iterable<readonly [name: string, sequence: number]> | undefined;
}

/** The sequences of a backup. Where it does not list them, the gaps count too: a live stream has those as well. */
export const sequencesOf = ({ live, facts }: Pick<BackupDescription, "live" | "facts">): SequenceRanges =>
  live ?? SequenceRanges.from(facts.messages > 0 ? [[facts.firstSequence, facts.lastSequence]] : []);

/** Compares a live stream with its backups, and reads few messages of those. Throws what the API and the source throw. */
export async function liveContent(
  api: JetStreamApi,
  info: StreamInfo,
  { source, backup }: { readonly source: BackupSource; readonly backup: BackupDescription },
  signal?: AbortSignal,
): Promise<LiveContent> {
  if (info.state.messages === 0)
    return { sequences: new SequenceRanges(), sameThrough: 0, backedUp: new SequenceRanges() };
  const { sequences, keys } = await listStream(api, info, signal);
  const both = sequences.intersection(sequencesOf(backup)).upTo(await lastInCommon(api, info, backup.facts));
  const sameThrough = await lastConfirmed(api, info, { source, backup }, both);
  let backedUp = sequencesOf(backup).upTo(sameThrough);
  const newest = sequences.difference(backedUp).count > 0 ? await source.newest?.(signal) : undefined;
  if (newest) backedUp = backedUp.union(sequencesOf(newest).upTo(await lastInCommon(api, info, newest.facts)));
  return { sequences, sameThrough, backedUp, keys };
}

/**
 * A stream that was created again, or restored to an earlier state, uses sequences of the backup for other messages.
 * These are younger than all of the backup. Creation times cannot tell: a restore in a cluster changes them.
 */
async function lastInCommon(api: JetStreamApi, info: StreamInfo, facts: ArchiveFacts): Promise<number> {
  const { state } = info;
  const begins = Date.parse(facts.firstTime ?? "");
  const ends = Date.parse(facts.lastTime ?? "");
  const isOlder = state.first_seq >= facts.firstSequence && Date.parse(state.first_ts) < begins;
  return facts.messages === 0 || isOlder ? 0 : await lastStoredBy(api, info, ends, facts.lastSequence);
}

/**
 * The last of some sequences under which the stream and the backup have the same message. After a failover both sides
 * have messages of their own, and those of the old side are older than the backup's last one.
 */
async function lastConfirmed(
  api: JetStreamApi,
  info: StreamInfo,
  { source, backup }: { readonly source: BackupSource; readonly backup: BackupDescription },
  both: SequenceRanges,
): Promise<number> {
  const isSame = async (seq: number): Promise<boolean> => {
    const live = await findMessage(api, info, { seq });
    // A message that has left meanwhile shows no difference.
    if (!live || (seq === backup.facts.lastSequence && live.timeMs === Date.parse(backup.facts.lastTime ?? "")))
      return true;
    const stored = await firstFrom({ source, sequences: both }, seq);
    return stored?.sequence !== seq || Number(stored.time / 1_000_000n) === live.timeMs;
  };
  if (both.count === 0 || (await isSame(both.last))) return both.last;
  let confirmed = 0;
  for (let low = both.first, high = both.last - 1; low <= high;) {
    const middle = Math.floor((low + high) / 2);
    const { first: sequence } = both.above(middle - 1);
    if (sequence <= high && (await isSame(sequence))) [confirmed, low] = [sequence, sequence + 1];
    else high = middle - 1;
  }
  return confirmed;
}

async function listStream(
  api: JetStreamApi,
  info: StreamInfo,
  signal: AbortSignal | undefined,
): Promise<Pick<LiveContent, "sequences" | "keys">> {
  const { first_seq: from, last_seq: through, messages } = info.state;
  const kind = bucketKind(info.config);
  const all = SequenceRanges.from([[from, through]]);
  if (!kind) {
    if (messages === all.count) return { sequences: all };
    const deleted = (await streamWithDeleted(api, info))?.state.deleted as readonly number[] | undefined;
    if (deleted) return { sequences: all.difference(SequenceRanges.from(deleted.map((one) => [one, one]))) };
  }
  const sequences = new SequenceRanges();
  const subjects = new SubjectTable();
  // By subject. 0: its last message marks a deletion.
  let values = new Float64Array(256);
  await readOutlines(api, info, { from, through, signal }, ({ sequence, subject, fields }) => {
    sequences.append(sequence);
    if (!kind) return;
    const number = subjects.number(subject, 0, subject.length);
    if (number === values.length) values = grown(values, new Float64Array(2 * number));
    values[number] = isKeyMarker(fields) ? 0 : sequence;
  });
  if (!kind) return { sequences };
  const keys = {
    *[Symbol.iterator](): Generator<readonly [string, number]> {
      for (const [number, sequence] of values.entries()) {
        const [, key] = (sequence > 0 && keyPatterns[kind].exec(subjects.text(number))) || [];
        if (key !== undefined) yield [key, sequence];
      }
    },
  };
  return { sequences, keys: kind === "objects" ? await objectsOf(api, info, keys) : keys };
}

const keyPatterns = { "key-value": /^\$KV\.[^.]+\.(.+)$/s, objects: /^\$O\.[^.]+\.M\.(.+)$/s } as const;

/** Only the description of an object says whether it is deleted. */
async function objectsOf(
  api: JetStreamApi,
  info: StreamInfo,
  descriptions: Iterable<readonly [string, number]>,
): Promise<Map<string, number>> {
  const objects = new Map<string, number>();
  await inParallel([...descriptions], 16, async ([key, seq]) => {
    const payload = (await findMessage(api, info, { seq }))?.payload;
    if (!(payload && objectDescription({ payload })?.deleted))
      objects.set(Buffer.from(key, "base64url").toString(), seq);
  });
  return objects;
}
