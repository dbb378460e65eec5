import type { BucketKind } from "../../archive/read/bucket-content.ts";
import { type PassingMessage, takeRows } from "../../formats/message-batches.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { Session } from "../../jetstream/session.ts";
import { marginMs } from "../../repository/log/change.ts";
import { continuationsOf } from "../../repository/log/latest-followed.ts";
import { followedEntry } from "../../repository/log/log-reader.ts";
import { isInSpans } from "../../repository/log/log-spans.ts";
import type { Repository } from "../../repository/repository.ts";
import { snapshotsWithStream } from "../../repository/snapshots/kept-backups.ts";
import { isUnreadable, keyOf, readUndamaged } from "../../repository/snapshots/latest-entries.ts";
import { metadataPieceOf } from "../../repository/snapshots/metadata-piece.ts";
import { ObjectSubjects } from "../../repository/snapshots/object-outline.ts";
import { onlySequences, SegmentReader } from "../../repository/snapshots/segment-reader.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { earlierStreams } from "../../source/backups-at.ts";
import { readSegments } from "../../source/read-segments.ts";
import { type Context, throwIfCancelled } from "../../system/context.ts";
import { hourMs } from "../../time/duration.ts";
import { KeySelection } from "../merge/keys/key-selection.ts";
import { serverNow } from "../merge/keys/prepare-keys.ts";
import { readLiveContents } from "../merge/keys/read-contents.ts";
import { type KeyHistory, VersionList } from "./version-list.ts";

export interface VersionsRequest {
  /** The bucket's last backup. */
  readonly last: StreamEntry;
  readonly kind: BucketKind;
  readonly patterns: readonly string[];
  /** Keys to leave out. */
  readonly excluded: ReadonlySet<string>;
}

export interface KeyVersions {
  readonly keys: readonly KeyHistory[];
  /** More keys match. The most recently written ones are listed. */
  readonly hasMoreKeys: boolean;
  /** Set if a limit ended the search: the time of the oldest backup that was read; RFC 3339. */
  readonly searchedSince: string | undefined;
  /** Some backups or parts of the log could not be read. */
  readonly hasUnreadable: boolean;
}

const maxKeys = 10;
/** The byte limit is checked after each backup, so the last backup is always read. */
const limits = { snapshots: 300, backups: 50, bytes: 256 * 1024 ** 2 };

/**
 * Finds the earlier versions of some keys in the bucket's history, the follower's log and the backups, newest first. It
 * changes nothing. Throws the errors of the store and the API.
 */
export async function findKeyVersions(
  context: Context,
  { api, dedicate }: Session,
  repository: Repository,
  { last, kind, patterns, excluded }: VersionsRequest,
): Promise<KeyVersions> {
  const info = await api.streamInfo(last.stream);
  const selection = new KeySelection(kind, patterns);
  const list = new VersionList({
    kind,
    isSelected: (name) => selection.has(name) && !excluded.has(name),
    maxKeys: Math.max(maxKeys, patterns.length),
    maxAge: info.config.max_age,
    now: serverNow(info),
  });
  const keeps = (message: PassingMessage): boolean => {
    list.addLive(message);
    return false;
  };
  await readLiveContents(api, info, { kind, kept: { keeps }, signal: context.signal, dedicate });
  list.endLive();
  const search = new BackupSearch(context, repository, list, kind);
  const searchedSince = await search.run(last);
  return { keys: list.histories(), hasMoreKeys: list.hasMoreKeys, searchedSince, hasUnreadable: search.hasUnreadable };
}

/** Reads each stored message at most once, however many backups share it. */
class BackupSearch {
  hasUnreadable = false;
  readonly #context: Context;
  readonly #repository: Repository;
  readonly #list: VersionList;
  readonly #kind: BucketKind;
  readonly #reader = new SegmentReader();
  /** By segment: the sequences that were read. */
  readonly #read = new Map<string, SequenceRanges>();
  #bytes = 0;

  constructor(context: Context, repository: Repository, list: VersionList, kind: BucketKind) {
    this.#context = context;
    this.#repository = repository;
    this.#list = list;
    this.#kind = kind;
  }

  /** Returns the time of the oldest backup that was read, if a limit has ended the search. */
  async run(last: StreamEntry): Promise<string | undefined> {
    const names = (await snapshotsWithStream(this.#repository, last)).toReversed();
    let snapshotCount = 0;
    let backupCount = 0;
    let newer: StreamEntry | undefined;
    let unchangedSinceMs = Number.POSITIVE_INFINITY;
    for (const [index, name] of names.entries()) {
      // The backups since the last write of the keys have the same versions, so a value from months ago is found too.
      if (Number(names[index + 1]?.time ?? 0) > unchangedSinceMs + marginMs) continue;
      const isOverLimit =
        ++snapshotCount > limits.snapshots || backupCount >= limits.backups || this.#bytes > limits.bytes;
      if (isOverLimit) return newer?.takenAt ?? name.time.toISOString();
      const entry = (await readUndamaged(this.#repository, name))?.streams.find(
        (other) => keyOf(other) === keyOf(last),
      );
      if (!entry) continue;
      if (entry.lastSequence !== newer?.lastSequence) backupCount++;
      await this.#unlessDamaged(() => this.#readLog(entry, newer));
      const lastWriteMs = await this.#unlessDamaged(() => this.#readBackup(entry));
      unchangedSinceMs = lastWriteMs ?? Number.POSITIVE_INFINITY;
      newer = entry;
      if (this.#list.isFull) return undefined;
    }
    // The backups before losses outlive their snapshots.
    for (const entry of (await earlierStreams(this.#repository, last)).toReversed()) {
      if (this.#bytes > limits.bytes) return newer?.takenAt;
      await this.#unlessDamaged(() => this.#readBackup(entry));
    }
    return undefined;
  }

  async #readBackup(entry: StreamEntry): Promise<number | undefined> {
    const record = await this.#repository.readRecord(entry.record);
    await this.#readMessages(record, record.live);
    return this.#list.noteBackup(entry.takenAt, record.live);
  }

  /** Reads what a follower stored between two backups, including values that were overwritten again. */
  async #readLog(entry: StreamEntry, newer: StreamEntry | undefined): Promise<void> {
    if (entry.lastSequence === newer?.lastSequence) return;
    // After a skip, `newer` may be months later than the next backup.
    const endMs = newer && Math.min(Date.parse(newer.takenAt), Date.parse(entry.takenAt) + 24 * hourMs) + marginMs;
    const log = await this.#repository.log.read(isInSpans([{ entry, listedAt: 0, ...(endMs && { last: endMs }) }]));
    for (const { base, states } of await continuationsOf(this.#repository, log, entry)) {
      const state = states.at(-1);
      if (!state) continue;
      const record = await this.#repository.readRecord(followedEntry(base, state).record);
      await this.#readMessages(record, record.followed?.came ?? record.live);
    }
  }

  async #readMessages({ segments }: StreamRecord, sequences: SequenceRanges): Promise<void> {
    const objects = this.#kind === "objects" ? ObjectSubjects.allMetadata : undefined;
    const unread = segments.flatMap((segment) => {
      const { pack, offset, first, last } = segment;
      if (objects?.mayBeIn(segment, sequences) === false) return [];
      const id = `${pack} ${offset}`;
      const done = this.#read.get(id) ?? new SequenceRanges();
      const wanted = sequences
        .above(first - 1)
        .upTo(last)
        .difference(done);
      this.#read.set(id, done.union(wanted));
      return wanted.count > 0 ? { ...segment, wanted } : [];
    });
    for await (const [segment, content, isMetadataPiece] of readSegments(this.#repository, unread, { objects })) {
      const { wanted } = segment;
      throwIfCancelled(this.#context);
      this.#bytes += ((isMetadataPiece && metadataPieceOf(segment)) || segment).length;
      this.#reader.read(content, (batch) =>
        takeRows(onlySequences(batch, wanted), (message) => this.#list.addStored(message)),
      );
    }
  }

  async #unlessDamaged<Result>(read: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return await read();
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      this.hasUnreadable = true;
      return undefined;
    }
  }
}
