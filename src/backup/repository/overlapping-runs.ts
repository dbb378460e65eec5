// Runs take no lock, so two of them can build on the same backup, and neither compares its result with the other's.
// Whichever run first sees both results joins them in an extra snapshot: the one that commits last, or else the next one.

import { isRelightError } from "../../errors.ts";
import { pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import type { Run } from "../../repository/runs/run.ts";
import { hashMessage } from "../../repository/snapshots/keyed-hash.ts";
import {
  concurrentEntries,
  isOutOfReach,
  isUnreadable,
  keyOf,
  type RunEntry,
} from "../../repository/snapshots/latest-entries.ts";
import { storeRecord } from "../../repository/snapshots/record-index.ts";
import { isReleased, readReleases } from "../../repository/snapshots/releases.ts";
import { SegmentReader } from "../../repository/snapshots/segment-reader.ts";
import { overlaps } from "../../repository/snapshots/shard-cover.ts";
import {
  isLoss,
  type Snapshot,
  type StreamEntry,
  type Unexpected,
  wasMissing,
} from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { type ConcurrentBackup, joinBackups } from "./join-backups.ts";

export class OverlappingRuns {
  readonly #repository: Repository;
  readonly #begin: () => Promise<Run>;
  readonly #expectsPurges: (stream: StreamEntry) => boolean;
  /** The losses that only the joins have shown. */
  readonly losses: Unexpected[] = [];

  constructor(
    repository: Repository,
    begin: () => Promise<Run>,
    { expectPurges = [] }: { readonly expectPurges?: readonly string[] | undefined },
  ) {
    this.#repository = repository;
    this.#begin = begin;
    this.#expectsPurges = streamMatcher(expectPurges);
  }

  /** Begins a run whose last entries account for all earlier runs. Throws the repository's errors. */
  async beginRun(): Promise<Run> {
    await using opened = new AsyncDisposableStack();
    const run = opened.use(await this.#begin());
    if (await this.#join(run)) return await this.#begin();
    opened.move();
    return run;
  }

  /** Call it after a commit. Returns the extra snapshot, if one was needed. Throws the repository's errors. */
  async joinAfter(committed: Snapshot): Promise<Snapshot | undefined> {
    const names = await this.#repository.snapshots({ newest: true });
    const wasOverlapped = names.some(
      ({ id, time, shard }) =>
        id !== committed.id && time.toISOString() >= committed.started && overlaps(shard, committed.shard),
    );
    if (!wasOverlapped) return undefined;
    await using run = await this.#begin();
    return await this.#join(run, committed);
  }

  async #join(run: Run, committed?: Snapshot): Promise<Snapshot | undefined> {
    const { snapshots, uncommitted } = run.predecessors;
    const template = committed ?? snapshots.at(-1);
    if (!template || (!committed && snapshots.length + uncommitted.length < 2)) return undefined;
    // A snapshot is dated before it is written. So a run can begin after that time, and still have missed it.
    const ownEntries = committed?.streams.map((entry) => ({ entry, run: committed })) ?? [];
    const others = snapshots.filter(
      ({ id, finished }) => id !== committed?.id && finished >= (committed?.started ?? ""),
    );
    const candidates = [
      ...ownEntries,
      ...concurrentEntries(others, run.shard),
      ...uncommitted.map((entry) => ({ entry })),
    ];
    const byStream = [...Map.groupBy(candidates, ({ entry }) => keyOf(entry))];
    const forks = byStream.filter(([key, entries]) => run.known.has(key) && new Set(entries.map(versionOf)).size > 1);
    const omitted = byStream.flatMap(([key, entries]) => (run.known.has(key) ? [] : entries));
    if (forks.length + omitted.length === 0) return undefined;

    const after = forks.flatMap(([, entries]) => entries.map(({ entry }) => entry));
    const [restores, releases] = await Promise.all([
      readRestores(this.#repository, { after, withOpenLosses: true }),
      readReleases(this.#repository),
    ]);
    const streams = new Map(run.known);
    const losses: Unexpected[] = [];
    const joinStream = async ([key, entries]: (typeof forks)[number]): Promise<boolean> => {
      const known = run.known.get(key) as StreamEntry;
      const backups = (await Promise.all(entries.map((entry) => this.#read(entry)))).flat();
      const joined = await joinBackups(backups, {
        known,
        restores: restores.filter((restore) => keyOf(restore) === key && !restore.isElsewhere),
        releases: releases.filter((release) => keyOf(release) === key),
        expectsPurges: this.#expectsPurges(known),
        hasDiverged: (earlier, later) => hasDiverged(this.#repository, earlier, later),
        now: run.started.toISOString(),
      });
      if (!joined) return false;
      // Retention may have removed one of the backups already. Listing its packs would fail this and every later commit.
      const isUsable = await Array.fromAsync([joined.entry, ...joined.addedPins], (backup) =>
        run.canPin({ ...known, ...backup }),
      );
      if (isUsable.includes(false)) return false;
      const { record, packs } = joined.record ? await storeRecord(run, joined.record) : joined.entry;
      streams.set(key, { ...joined.entry, record, packs });
      losses.push(...joined.losses.map((loss) => ({ account: known.account, stream: known.stream, ...loss })));
      return true;
    };
    // A stream that was deleted right after its first backup is unknown to the other run. The next one reports it.
    const adoptStream = async (candidate: RunEntry): Promise<boolean> => {
      const { entry } = candidate;
      const [backup] = [await this.#read(candidate)].flat();
      const isFirstBackup = backup?.record.previous === null && entry.takenAt >= (candidate.run?.started ?? "");
      if (!isFirstBackup || isReleased(releases, entry) || !(await run.canPin(entry))) return false;
      streams.set(keyOf(entry), entry);
      return true;
    };
    const changes = [
      ...(await Array.fromAsync(readAhead(forks, 8, joinStream))),
      ...(await Array.fromAsync(omitted, adoptStream)),
    ];
    if (!changes.includes(true)) return undefined;

    const { tool, server, site, serverIds, streamServers, raftGroups, siteRecord } = template;
    const snapshot = await run.commit({
      // Another run's coverage and failures may be those of another shard.
      ...(committed ?? { tool, server, site, serverIds, streamServers, raftGroups, siteRecord }),
      streams: [...streams.values()].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)),
      unexpected: [...(committed?.unexpected.filter((note) => !isLoss(note)) ?? []), ...losses],
    });
    this.losses.push(...losses);
    return snapshot;
  }

  /** Leaves out what cannot be read, which `verify` reports. */
  async #read({ entry, run }: RunEntry): Promise<ConcurrentBackup | []> {
    const record = await this.#repository.readRecord(entry.record).catch(unlessUnavailable);
    if (!record) return [];
    const pinned = await Array.fromAsync(record.before, (pin) =>
      this.#repository.readRecord(pin.record).catch(unlessUnavailable),
    );
    return { entry, run, record, pinned };
  }
}

/** Entries of one version say the same about a stream's messages and losses. */
const versionOf = ({ entry }: RunEntry): string =>
  JSON.stringify([pieceLocationKey(entry.record), wasMissing(entry), entry.beforeLosses]);

function unlessUnavailable(error: unknown): undefined {
  if (isOutOfReach(error) || isUnreadable(error) || isRelightError(error, "WRONG_KEY")) return undefined;
  throw error;
}

/** Whether a later backup has another message under the sequence of an earlier one's mark, as after a rollback. */
async function hasDiverged(repository: Repository, earlier: StreamRecord, later: StreamRecord): Promise<boolean> {
  const anchor = earlier.marks.findLast(({ sequence }) => later.live.has(sequence));
  if (!anchor) return false;
  let mark = later.marks.find(({ sequence }) => sequence === anchor.sequence)?.mark;
  const segment = later.segments.find(({ last }) => last >= anchor.sequence);
  if (mark === undefined && segment && repository.readsMessages) {
    const content = await repository.readPiece(segment).catch(unlessUnavailable);
    new SegmentReader().read(content ?? new Uint8Array(), (batch) => {
      const row = batch.rows.sequence.subarray(0, batch.count).indexOf(anchor.sequence);
      if (row >= 0) mark = hashMessage(batch, row, repository.hash);
    });
  }
  return mark !== undefined && mark !== anchor.mark;
}
