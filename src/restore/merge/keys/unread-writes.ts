// The plan for a mass deletion starts from a few backups. A write that none of them has may be a deleted key's last
// value, and a backup in between or the continuous backup log may still have it.
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import { marginMs } from "../../../repository/log/change.ts";
import { continuationsOf } from "../../../repository/log/latest-followed.ts";
import { followedEntry } from "../../../repository/log/log-reader.ts";
import { isInSpans } from "../../../repository/log/log-spans.ts";
import type { Repository } from "../../../repository/repository.ts";
import { snapshotsWithStream } from "../../../repository/snapshots/kept-backups.ts";
import { keyOf, readableSnapshots, unlessUnreadable } from "../../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../../repository/snapshots/snapshot.ts";
import { isOtherBranch } from "../../../repository/snapshots/stream-record.ts";
import { RepositorySource } from "../../../source/repository-source.ts";
import { plainState } from "../../../source/stream-state.ts";
import type { BucketContents } from "./bucket-contents.ts";
import type { BucketBackup } from "./read-contents.ts";

/** The sequences after `after` and up to `upTo` that none of the contents has. Pure. */
export function unreadSequences(after: number, upTo: number, allContents: readonly BucketContents[]): SequenceRanges {
  const written = SequenceRanges.from(after < upTo ? [[after + 1, upTo]] : []);
  return allContents.reduce((rest, { sequences }) => rest.difference(sequences), written);
}

/**
 * Finds the backups and followed states after `start` that together have all of the `unread` writes which the repository
 * has. It reads no message, and passes over damage. Throws the store's errors.
 */
export async function findUnreadWrites(start: RepositorySource, unread: SequenceRanges): Promise<BucketBackup[]> {
  if (unread.count === 0) return [];
  const { repository, state } = start;
  const backups = await backupsThrough(repository, state.entry, unread.last);
  const found: BucketBackup[] = [];
  let remaining = unread;
  for (const entry of [...backups, ...(await chainEnds(repository, backups, unread.last))]) {
    const record = await repository.readRecord(entry.record).catch(unlessUnreadable);
    const stored = record && remaining.intersection(record.followed?.came ?? record.live);
    if (!stored?.count) continue;
    remaining = remaining.difference(stored);
    const source = new RepositorySource(repository, { ...plainState(entry), withRemoved: true });
    found.push({ source, firstSequence: stored.first });
  }
  return found;
}

/** `start` and the later backups that continue it, up to the first that reaches `sequence`. */
async function backupsThrough(repository: Repository, start: StreamEntry, sequence: number): Promise<StreamEntry[]> {
  const startRecord = await repository.readRecord(start.record);
  const names = (await snapshotsWithStream(repository, start)).filter(({ time }) => time.toISOString() > start.takenAt);
  const backups = [start];
  for await (const { streams } of readableSnapshots(repository, names)) {
    const entry = streams.find((other) => keyOf(other) === keyOf(start));
    if (!entry || entry.takenAt <= (backups.at(-1) as StreamEntry).takenAt) continue;
    const record = await repository.readRecord(entry.record).catch(unlessUnreadable);
    if (!record) continue;
    if (isOtherBranch(startRecord, record)) break;
    backups.push(entry);
    if (entry.lastSequence >= sequence) break;
  }
  return backups;
}

/** The last state of each chain in the log that continues one of the backups, and may have a write up to `sequence`. */
async function chainEnds(
  repository: Repository,
  backups: readonly StreamEntry[],
  sequence: number,
): Promise<StreamEntry[]> {
  if ((await repository.log.begins()) === undefined) return [];
  const bases = backups.filter(({ lastSequence, record }) => lastSequence < sequence && !record.followed);
  const covering = backups.find(({ lastSequence }) => lastSequence >= sequence);
  const last = covering ? Date.parse(covering.takenAt) + marginMs : Number.POSITIVE_INFINITY;
  const log = await repository.log.read(isInSpans(bases.map((entry) => ({ entry, last, listedAt: 0 }))));
  const chains = await Array.fromAsync(bases, (entry) => continuationsOf(repository, log, entry));
  return chains.flat().flatMap(({ base, states }) => states.slice(-1).map((state) => followedEntry(base, state)));
}
