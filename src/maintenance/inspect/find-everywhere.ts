import { InterruptibleFilter } from "../../archive/read/interruptible-filter.ts";
import { type ArchivedMessage, archivedMessages } from "../../archive/read/message-source.ts";
import { isRelightError, RelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { MessageSelection } from "../../formats/edit/message-filter.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { Change } from "../../repository/log/change.ts";
import { type LogName, listLog } from "../../repository/log/log-names.ts";
import { readLog } from "../../repository/log/log-object.ts";
import { type PiecePlace, pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import { withAccountKeys } from "../../repository/sites/site-records.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { isDamage, keyOf, readableSnapshots } from "../../repository/snapshots/latest-entries.ts";
import { readWithoutChunks, type SegmentEntries } from "../../repository/snapshots/metadata-piece.ts";
import { ObjectSubjects } from "../../repository/snapshots/object-outline.ts";
import { SegmentReader } from "../../repository/snapshots/segment-reader.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { noBackupLeftHint } from "../../source/expired-streams.ts";
import { matchesStreamName } from "../../source/select-streams.ts";
import { damagedSegment } from "../../source/stream-reader.ts";
import type { Context } from "../../system/context.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { streamMeant } from "../../text/bucket-names.ts";
import { didYouMean } from "../../text/nearest-name.ts";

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

/** A record, and the snapshots that name it, oldest first. */
interface Version {
  readonly place: PiecePlace;
  readonly snapshots: string[];
}

/**
 * Finds messages in all snapshots and the log, in ascending order within each stream. Each segment is read only once. Throws
 * STREAM_NOT_FOUND, BACKUP_EXPIRED and the repository's read errors.
 */
export async function* findEverywhere(repository: Repository, options: FindOptions): AsyncGenerator<FoundMessage> {
  const streams = await versionsOf(repository, options);
  const reader = new SegmentReader();
  const followed = await followedSegments(repository, new Set(streams.keys()), options);
  for (const [stream, versions] of streams)
    yield* findInStream(repository, reader, { stream, versions, followed: followed.get(stream) ?? [] }, options);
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

async function versionsOf(
  repository: Repository,
  { streams: typed, onDamaged }: Pick<FindOptions, "streams" | "onDamaged">,
): Promise<ReadonlyMap<string, readonly Version[]>> {
  const names = await withAccountKeys(repository, typed);
  const streams = new Map<string, Map<string, Version>>();
  const missing = new Set(names);
  const expired = new Set<string>();
  let newest: readonly StreamEntry[] = [];
  const skip = ({ id }: SnapshotName, error: RelightError): void => {
    if (!onDamaged) throw error;
    onDamaged(id);
  };
  for await (const snapshot of readableSnapshots(repository, await repository.snapshots(), skip)) {
    newest = snapshot.streams;
    for (const name of missing)
      if (snapshot.expired?.some((stream) => matchesStreamName(stream, name))) expired.add(name);
    for (const entry of snapshot.streams) {
      const found = names.filter((one) => matchesStreamName(entry, one));
      if (names.length > 0 && found.length === 0) continue;
      for (const one of found) missing.delete(one);
      const versions = streams.get(keyOf(entry)) ?? new Map<string, Version>();
      streams.set(keyOf(entry), versions);
      const version = versions.get(pieceLocationKey(entry.record)) ?? { place: entry.record, snapshots: [] };
      versions.set(pieceLocationKey(entry.record), version);
      version.snapshots.push(snapshot.id);
    }
  }
  const withoutBackups = [...missing].find((name) => expired.has(name));
  if (withoutBackups !== undefined) {
    throw new RelightError("BACKUP_EXPIRED", `all backups of ${withoutBackups} have expired`, {
      hint: noBackupLeftHint,
    });
  }
  const meant = names.map((name) => (missing.has(name) ? streamMeant(name, newest) : name));
  if (meant.some((name, at) => name !== names[at])) return await versionsOf(repository, { streams: meant, onDamaged });
  const [first] = missing;
  if (first !== undefined)
    throw new RelightError("STREAM_NOT_FOUND", `stream ${first} not found in any snapshot${didYouMean(first, newest)}`);
  return new Map([...streams].map(([stream, versions]) => [stream, [...versions.values()]]));
}

async function* findInStream(
  repository: Repository,
  reader: SegmentReader,
  {
    stream,
    versions,
    followed,
  }: { readonly stream: string; readonly versions: readonly Version[]; readonly followed: readonly Segment[] },
  { select = {}, signal, onRead }: FindOptions,
): AsyncGenerator<FoundMessage> {
  const segments = new Map<string, { readonly segment: Segment; readonly owners: [StreamRecord, Version][] }>();
  const objects = ObjectSubjects.of(select.subjects);
  const isSelected = (segment: Segment): boolean => {
    const { first, last } = segment;
    const isInRange = last >= (select.firstSequence ?? 0) && first <= (select.lastSequence ?? Number.POSITIVE_INFINITY);
    return isInRange && (objects?.mayBeIn(segment, SequenceRanges.from([[first, last]])) ?? true);
  };
  for (const segment of followed.filter(isSelected)) segments.set(pieceLocationKey(segment), { segment, owners: [] });
  for (const version of versions) {
    const record = await repository.readRecord(version.place);
    for (const segment of record.segments.filter(isSelected)) {
      const known = segments.get(pieceLocationKey(segment)) ?? { segment, owners: [] };
      segments.set(pieceLocationKey(segment), known);
      known.owners.push([record, version]);
    }
  }
  const total = [...segments.values()].reduce((sum, { segment }) => sum + segment.length, 0);
  const filter = new InterruptibleFilter(select, signal);
  // Several segments can hold the same message, so it is buffered until the last of them is read.
  const waiting = new Map<string, { readonly message: ArchivedMessage; readonly versions: Set<Version> }>();
  let done = 0;
  const inOrder = [...segments.values()].map(({ segment }) => segment).sort((a, b) => a.first - b.first);
  const pieces: AsyncIterable<SegmentEntries> = objects?.isMetadataOnly
    ? readWithoutChunks(repository, inOrder)
    : repository.readPieces(inOrder);
  for await (const [segment, entries, isMetadataPiece] of pieces) {
    const { owners = [] } = segments.get(pieceLocationKey(segment)) ?? {};
    signal?.throwIfAborted();
    yield* ready(segment.first);
    const take = (batch: EntryBatch): void => {
      for (const message of archivedMessages(batch)) {
        const having = owners.filter(([{ live }]) => live.has(message.sequence));
        // A segment of the log has no owner, and the stream once had each of its messages.
        if (having.length === 0 && owners.length > 0) continue;
        const key = `${message.sequence} ${message.time} ${message.subject}`;
        const known = waiting.get(key) ?? { message, versions: new Set() };
        waiting.set(key, known);
        for (const [, version] of having) known.versions.add(version);
      }
    };
    const found = reader.read(entries, (batch) => filter.add(batch, take));
    if (found !== segment.messages && !isMetadataPiece) throw damagedSegment(stream, segment);
    await filter.flush(take);
    done += segment.length;
    onRead?.(stream, done, total);
  }
  yield* ready(Number.POSITIVE_INFINITY);

  function* ready(before: number): Generator<FoundMessage> {
    const ended = [...waiting].filter(([, { message }]) => message.sequence < before);
    for (const [key, { message, versions: having }] of ended.sort(([, a], [, b]) => order(a.message, b.message))) {
      waiting.delete(key);
      const ids = [...having].flatMap(({ snapshots }) => snapshots).sort();
      yield { stream, message, snapshots: { count: ids.length, first: ids[0] ?? "", last: ids.at(-1) ?? "" } };
    }
  }
}

const order = (a: ArchivedMessage, b: ArchivedMessage): number => a.sequence - b.sequence || (a.time < b.time ? -1 : 1);
