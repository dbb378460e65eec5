// If some streams of a snapshot are damaged in the source, the others are copied as a "partial copy". It has an id of
// its own, so the original still counts as missing: each copy reports it, and takes it once the damage is repaired.
// Like a backup run in which a stream has failed, a partial copy repeats the damaged streams' earlier backups.
import { RelightError } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Run } from "../../repository/runs/run.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { readLastBackups } from "../../repository/snapshots/last-backups.ts";
import { keyOf, readableSnapshots } from "../../repository/snapshots/latest-entries.ts";
import { randomPart } from "../../repository/snapshots/shard.ts";
import {
  packsOf,
  type Snapshot,
  type StreamEntry,
  snapshotId,
  type Unexpected,
} from "../../repository/snapshots/snapshot.ts";
import { shortNameList } from "../../text/text.ts";
import type { CopiedStreams, DamagedStreams } from "./snapshot-copy.ts";

/** Just before the original, so that the original takes precedence in restores and retention once it is copied. */
const partialTime = ({ time }: SnapshotName): number => time.getTime() - 1;

/** Finds the partial copies that the target had when the copy began. */
export class PartialCopies {
  readonly #target: Repository;
  readonly #byTime: ReadonlyMap<number, readonly SnapshotName[]>;

  constructor(target: Repository, snapshots: readonly SnapshotName[]) {
    this.#target = target;
    this.#byTime = Map.groupBy(snapshots, ({ time }) => time.getTime());
  }

  /** Throws the store's errors. */
  async of(original: SnapshotName): Promise<readonly Snapshot[]> {
    const candidates = readableSnapshots(this.#target, this.#byTime.get(partialTime(original)) ?? []);
    return (await Array.fromAsync(candidates)).filter(({ partialCopy }) => partialCopy?.of === original.id);
  }

  /** One that has every stream besides the damaged ones. */
  async covering(original: SnapshotName, damaged: DamagedStreams): Promise<Snapshot | undefined> {
    return (await this.of(original)).find(({ partialCopy }) => partialCopy?.without.every((key) => damaged.has(key)));
  }
}

/** The content of a new partial copy. Throws the target's errors. */
export async function toPartialCopy(
  { target, run }: { readonly target: Repository; readonly run: Run },
  { name, snapshot }: { readonly name: SnapshotName; readonly snapshot: Snapshot },
  { entries, damaged }: CopiedStreams,
): Promise<Snapshot> {
  const last = await readLastBackups(target, { until: name.time, withSafety: true, withDeleted: true });
  const earlier = [...damaged.keys()].flatMap((key) => last.entries.get(key) ?? []);
  const usable = await run.findUsable(packsOf({ streams: earlier }));
  const isUsable = (entry: StreamEntry): boolean =>
    [...packsOf({ streams: [entry] })].every((pack) => usable.has(pack));
  const omitted = snapshot.streams.filter((entry) => damaged.has(keyOf(entry)));
  const text = `the backup in snapshot ${name.id} is damaged, and was not copied`;
  const failures = omitted.map(({ account, stream }): Unexpected => ({ account, stream, code: "failed", text }));
  return {
    ...snapshot,
    id: snapshotId(new Date(partialTime(name)), randomPart(name.shard)),
    partialCopy: { of: name.id, without: [...damaged.keys()] },
    // A damaged stream without an earlier backup has no entry, so no account is known to be complete.
    whole: [],
    streams: [...entries, ...earlier.filter(isUsable)],
    unexpected: [...snapshot.unexpected, ...failures],
  };
}

/** Names the damaged streams, the first cause, and the snapshot that has the other streams. Pure. */
export function damagedStreamsError(damaged: DamagedStreams, partialId: string | undefined): RelightError {
  const streams = [...damaged.keys()].sort();
  const cause = damaged.get(streams[0] as string) as RelightError;
  const others = partialId === undefined ? "" : `. The other streams were copied as snapshot ${partialId}`;
  return new RelightError(cause.code, `cannot copy ${shortNameList(streams)}: ${cause.message}${others}`, {
    cause,
    hint: cause.hint,
    context: { ...cause.context, streams, ...(partialId && { partial_snapshot: partialId }) },
  });
}
