import { InterruptibleFilter } from "../../archive/read/interruptible-filter.ts";
import { type ArchivedMessage, archivedMessages } from "../../archive/read/message-source.ts";
import { isRelightError, RelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { MessageSelection } from "../../formats/edit/message-filter.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { Change } from "../../repository/log/change.ts";
import { type LogName, listLog } from "../../repository/log/log-names.ts";
import { readLog } from "../../repository/log/log-object.ts";
import type { Repository } from "../../repository/repository.ts";
import { withAccountKeys } from "../../repository/sites/site-records.ts";
import { ByStream } from "../../repository/snapshots/by-stream.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { isDamage, keyOf, readableSnapshots } from "../../repository/snapshots/latest-entries.ts";
import { ObjectSubjects } from "../../repository/snapshots/object-outline.ts";
import { RecordUses } from "../../repository/snapshots/record-uses.ts";
import { SegmentReader } from "../../repository/snapshots/segment-reader.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { noBackupLeftHint } from "../../source/expired-streams.ts";
import { damagedSegment } from "../../source/parts-reader.ts";
import { readSegments, type SegmentEntries } from "../../source/read-segments.ts";
import { matchesStreamName } from "../../source/select-streams.ts";
import type { Context } from "../../system/context.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { sum } from "../../system/sum.ts";
import { streamMeant } from "../../text/bucket-names.ts";
import { didYouMean } from "../../text/nearest-name.ts";
import { joinSpans, SegmentOwners, type SnapshotSpan } from "./segment-owners.ts";

export interface FoundMessage {
  /** "APP/ORDERS". */
  readonly stream: string;
  readonly message: ArchivedMessage;
  /** The snapshots that have it. None, with empty ids, if only a follower has stored it. */
  readonly snapshots: { readonly count: number; readonly first: string; readonly last: string };
}

export interface FindOptions extends Context {
  /** Names such as "ORDERS" or "APP/ORDERS". Empty: all streams. */
  readonly streams: readonly string[];
  readonly select?: MessageSelection | undefined;
  /** Called with the id of each damaged snapshot, or the name of an object of the log, which is then skipped. Without it, the search throws. */
  readonly onDamaged?: ((id: string) => void) | undefined;
  /** Stored bytes of a stream that were read. */
  readonly onRead?: (stream: string, done: number, total: number) => void;
}

/**
 * Finds messages in all snapshots and the log, in ascending order within each stream. Each segment is read only once. A batch
 * is never empty, and belongs to one stream. Throws STREAM_NOT_FOUND, BACKUP_EXPIRED and the repository's read errors.
 */
export async function* findEverywhere(
  repository: Repository,
  options: FindOptions,
): AsyncGenerator<readonly FoundMessage[]> {
  const { ids, streams } = await readRecordUses(repository, options);
  const reader = new SegmentReader();
  const followed = await followedSegments(repository, new Set(streams.keys()), options);
  for (const [stream, records] of streams) {
    const segments = await SegmentOwners.read(repository, records.all, options.signal);
    segments.addFollowed(followed.get(stream) ?? []);
    yield* findInStream(repository, reader, { stream, ids, segments }, options);
  }
}

/** The segments of these streams that are stored in the log. */
async function followedSegments(
  repository: Repository,
  streams: ReadonlySet<string>,
  { signal, onDamaged }: FindOptions,
): Promise<ReadonlyMap<string, readonly Segment[]>> {
  const found = new Map([...streams].map((stream): [string, Segment[]] => [stream, []]));
  const read = (object: LogName): Promise<readonly Change[]> =>
    readLog(repository, object).catch((error: unknown) => {
      // One that is missing has expired since the listing.
      if (isRelightError(error, "OBJECT_MISSING")) return [];
      if (!onDamaged || !isDamage(error)) throw error;
      onDamaged(object.name);
      return [];
    });
  for await (const changes of readAhead((await listLog(repository.store)).objects, 8, read)) {
    signal?.throwIfAborted();
    for (const change of changes) found.get(keyOf(change))?.push(...change.segments);
  }
  return found;
}

/** The records of the selected streams. Their positions are indexes of `ids`, the snapshots. */
async function readRecordUses(
  repository: Repository,
  { streams: typed, onDamaged, signal }: Pick<FindOptions, "streams" | "onDamaged" | "signal">,
): Promise<{ readonly ids: readonly string[]; readonly streams: ReadonlyMap<string, RecordUses> }> {
  const names = await withAccountKeys(repository, typed);
  const missing = new Set(names);
  const streams = new ByStream((stream) => {
    const matching = names.filter((name) => matchesStreamName(stream, name));
    for (const name of matching) missing.delete(name);
    return names.length === 0 || matching.length > 0 ? new RecordUses() : undefined;
  });
  const ids: string[] = [];
  const expired = new Set<string>();
  let newest: readonly StreamEntry[] = [];
  const skip = ({ id }: SnapshotName, error: RelightError): void => {
    if (!onDamaged) throw error;
    onDamaged(id);
  };
  for await (const snapshot of readableSnapshots(repository, await repository.snapshots(), skip)) {
    signal?.throwIfAborted();
    newest = snapshot.streams;
    for (const name of missing)
      if (snapshot.expired?.some((stream) => matchesStreamName(stream, name))) expired.add(name);
    for (const entry of snapshot.streams) streams.get(entry)?.add(entry, ids.length);
    ids.push(snapshot.id);
  }
  const withoutBackups = [...missing].find((name) => expired.has(name));
  if (withoutBackups !== undefined) {
    throw new RelightError("BACKUP_EXPIRED", `all backups of ${withoutBackups} have expired`, {
      hint: noBackupLeftHint,
    });
  }
  const meant = names.map((name) => (missing.has(name) ? streamMeant(name, newest) : name));
  if (meant.some((name, at) => name !== names[at]))
    return await readRecordUses(repository, { streams: meant, onDamaged, signal });
  const [first] = missing;
  if (first !== undefined)
    throw new RelightError("STREAM_NOT_FOUND", `stream ${first} not found in any snapshot${didYouMean(first, newest)}`);
  return { ids, streams: new Map([...streams.all].flatMap(([key, records]) => (records ? [[key, records]] : []))) };
}

interface SearchedStream {
  readonly stream: string;
  readonly ids: readonly string[];
  readonly segments: SegmentOwners;
}

async function* findInStream(
  repository: Repository,
  reader: SegmentReader,
  { stream, ids, segments }: SearchedStream,
  { select = {}, signal, onRead }: FindOptions,
): AsyncGenerator<readonly FoundMessage[]> {
  const objects = ObjectSubjects.of(select.subjects);
  const isSelected = (segment: Segment): boolean => {
    const { first, last } = segment;
    const isInRange = last >= (select.firstSequence ?? 0) && first <= (select.lastSequence ?? Number.POSITIVE_INFINITY);
    return isInRange && (objects?.mayBeIn(segment, SequenceRanges.from([[first, last]])) ?? true);
  };
  const inOrder = segments.all.filter(isSelected).sort((a, b) => a.first - b.first);
  const total = sum(inOrder.map(({ length }) => length));
  const filter = new InterruptibleFilter(select, signal);
  // Several segments can hold the same message, so it is buffered until the last of them is read.
  const waiting = new Map<string, { readonly message: ArchivedMessage; readonly having: SnapshotSpan }>();
  let done = 0;
  const pieces: AsyncIterable<SegmentEntries> = objects?.isMetadataOnly
    ? readSegments(repository, inOrder, { objects })
    : repository.readPieces(inOrder);
  for await (const [segment, entries, isMetadataPiece] of pieces) {
    signal?.throwIfAborted();
    yield* ready(segment.first);
    let snapshotsWith: ((sequence: number) => SnapshotSpan | undefined) | undefined;
    const take = (batch: EntryBatch): void => {
      for (const message of archivedMessages(batch)) {
        snapshotsWith ??= segments.snapshotsWith(segment);
        const having = snapshotsWith(message.sequence);
        if (having === undefined) continue;
        const key = `${message.sequence} ${message.time} ${message.subject}`;
        waiting.set(key, { message, having: joinSpans(having, waiting.get(key)?.having) });
      }
    };
    const found = reader.read(entries, (batch) => filter.add(batch, take));
    if (found !== segment.messages && !isMetadataPiece) throw damagedSegment(stream, segment);
    await filter.flush(take);
    done += segment.length;
    onRead?.(stream, done, total);
  }
  yield* ready(Number.POSITIVE_INFINITY);

  function* ready(before: number): Generator<readonly FoundMessage[]> {
    const ended = [...waiting].filter(([, { message }]) => message.sequence < before);
    if (ended.length === 0) return;
    ended.sort(([, a], [, b]) => order(a.message, b.message));
    yield ended.map(([key, { message, having }]) => {
      waiting.delete(key);
      const [first = "", last = ""] = [ids[having.first], ids[having.last]];
      return { stream, message, snapshots: { count: having.snapshots, first, last } };
    });
  }
}

const order = (a: ArchivedMessage, b: ArchivedMessage): number => a.sequence - b.sequence || (a.time < b.time ? -1 : 1);
