import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { Snapshot, StreamEntry } from "./snapshot.ts";

/** Backups by stream, as the ids of their snapshots. It stays small for thousands of streams and snapshots. */
export interface BackupSet {
  readonly snapshots: readonly string[];
  /** By "ACCOUNT/STREAM": positions in `snapshots`, counted from 1. */
  readonly streams: ReadonlyMap<string, SequenceRanges>;
}

/** The backups that retention has removed from snapshots that still exist. See docs/design/retention.md. */
export class ExpiredBackups {
  readonly #sets: readonly {
    readonly positions: ReadonlyMap<string, number>;
    readonly streams: BackupSet["streams"];
  }[];

  constructor(sets: readonly BackupSet[] = []) {
    this.#sets = sets.map(({ snapshots, streams }) => ({
      positions: new Map(snapshots.map((id, index) => [id, index + 1])),
      streams,
    }));
  }

  /** `key`: "ACCOUNT/STREAM". A copied snapshot may lack further backups: only `Snapshot.expired` has them all. */
  has(snapshotId: string, key: string): boolean {
    return this.#sets.some(({ positions, streams }) => {
      const position = positions.get(snapshotId);
      return position !== undefined && streams.get(key)?.has(position) === true;
    });
  }

  /** The keys of the streams that have expired from a snapshot. */
  keysIn(snapshotId: string): readonly string[] {
    const keys = new Set(this.#sets.flatMap(({ streams }) => [...streams.keys()]));
    return [...keys].filter((key) => this.has(snapshotId, key));
  }

  removeFrom(snapshot: Snapshot): Snapshot {
    if (!this.#sets.some(({ positions }) => positions.has(snapshot.id))) return snapshot;
    return withExpired(snapshot, ({ account, stream }) => this.has(snapshot.id, `${account}/${stream}`));
  }
}

/** Moves entries from `streams` to `expired`. Pure. */
export function withExpired(snapshot: Snapshot, hasExpired: (entry: StreamEntry) => boolean): Snapshot {
  const { kept = [], expired = [] } = Object.groupBy(snapshot.streams, (entry) =>
    hasExpired(entry) ? "expired" : "kept",
  );
  if (expired.length === 0) return snapshot;
  const remains = expired.map(({ account, stream, takenAt, vanishedAt }) => ({ account, stream, takenAt, vanishedAt }));
  return { ...snapshot, streams: kept, expired: [...(snapshot.expired ?? []), ...remains] };
}

interface StoredBackupSet {
  readonly format: "relight-expired";
  readonly formatVersion: 1;
  readonly snapshots: readonly string[];
  readonly streams: Readonly<Record<string, string>>;
}

export function encodeBackupSet({ snapshots, streams }: BackupSet): StoredBackupSet {
  const encoded = [...streams].map(([key, positions]) => [key, Buffer.from(positions.toBytes()).toString("base64")]);
  return { format: "relight-expired", formatVersion: 1, snapshots, streams: Object.fromEntries(encoded) };
}

export function decodeBackupSet(stored: unknown): BackupSet {
  const { snapshots, streams } = stored as StoredBackupSet;
  const decoded = Object.entries(streams).map(
    ([key, text]) => [key, SequenceRanges.fromBytes(Buffer.from(text, "base64"))] as const,
  );
  return { snapshots, streams: new Map(decoded) };
}
