import type { BucketKind } from "../../archive/read/bucket-content.ts";
import { isoTime } from "../../formats/directory/archive-facts.ts";
import type { PassingMessage } from "../../formats/message-batches.ts";
import { formatMessageId } from "../../formats/message-id.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { subjectText } from "../../formats/subjects/subject-text.ts";
import { type BucketEntry, endOfLife, entryOf, nuidOf } from "../merge/keys/bucket-entry.ts";

/** One write of a key or an object. It never contains the value. */
export interface KeyVersion {
  readonly revision: number;
  /** RFC 3339. */
  readonly writtenAt: string;
  readonly bytes: number;
}

export interface EarlierVersion extends KeyVersion {
  /** The value for `--revision`. */
  readonly id: string;
  /** The value for `--at`; RFC 3339. Undefined if the version was replaced within a millisecond. */
  readonly restoreAt: string | undefined;
}

export interface KeyHistory {
  readonly key: string;
  /** Undefined if the bucket has no entry for the key. */
  readonly current: (KeyVersion & { readonly isDeleted: boolean }) | undefined;
  /** Values that differ from the current one, newest first. */
  readonly earlier: readonly EarlierVersion[];
  /** Older versions were found, but are not listed. */
  readonly hasMore: boolean;
  /** The backups have the current entry and no other value, so there is no sign of an overwrite. */
  readonly isUnchanged: boolean;
}

interface SeenVersion {
  readonly entry: BucketEntry;
  isStored: boolean;
  /** The time of a backup in which this is the key's newest entry. */
  backupTime?: string;
}

interface SeenKey {
  current?: BucketEntry;
  /** By time of writing, because a re-created bucket reuses revisions. */
  readonly versions: Map<bigint, SeenVersion>;
}

export interface VersionListOptions {
  readonly kind: BucketKind;
  readonly isSelected: (name: string) => boolean;
  readonly maxKeys: number;
  /** The bucket's `max_age`, and the server's clock, in nanoseconds. Expired values cannot be restored. */
  readonly maxAge: number | undefined;
  readonly now: bigint;
}

const maxListed = 5;
/** These bound memory for patterns that match millions of keys, and for counters that change constantly. */
const maxLiveKeys = 2_000;
const maxVersions = 200;

const toMs = (time: bigint): number => Number(time / 1_000_000n);
const ceilToMs = (time: bigint): number => toMs(time + 999_999n);
const newestFirst = ({ versions }: SeenKey): SeenVersion[] =>
  [...versions.values()].sort((a, b) => (a.entry.time < b.entry.time ? 1 : -1));
const describe = ({ sequence, time, bytes }: BucketEntry): KeyVersion => ({
  revision: sequence,
  writtenAt: new Date(toMs(time)).toISOString(),
  bytes,
});

/** Collects the versions of the most recently written keys: first from the live bucket, then from the repository. */
export class VersionList {
  readonly #options: VersionListOptions;
  /** The most recently written live key is last. */
  readonly #keys = new Map<string, SeenKey>();
  hasMoreKeys = false;

  constructor(options: VersionListOptions) {
    this.#options = options;
  }

  /** Takes the live messages in ascending order. */
  addLive(message: PassingMessage): void {
    const entry = this.#parse(message);
    if (!entry) return;
    const key: SeenKey = this.#keys.get(entry.name) ?? { versions: new Map() };
    this.#keys.delete(entry.name);
    this.#keys.set(entry.name, key);
    key.current = entry;
    key.versions.set(entry.time, { entry, isStored: false });
    if (this.#keys.size > 2 * maxLiveKeys) this.#keepNewestKeys(maxLiveKeys);
  }

  endLive(): void {
    this.#keepNewestKeys(this.#options.maxKeys);
  }

  addStored(message: PassingMessage): void {
    const entry = this.#parse(message);
    if (!entry) return;
    if (!this.#keys.has(entry.name) && this.#keys.size >= this.#options.maxKeys) {
      this.hasMoreKeys = true;
      return;
    }
    const key: SeenKey = this.#keys.get(entry.name) ?? { versions: new Map() };
    this.#keys.set(entry.name, key);
    key.versions.set(entry.time, { ...key.versions.get(entry.time), entry, isStored: true });
    if (key.versions.size <= 2 * maxVersions) return;
    for (const { entry: old } of newestFirst(key).slice(maxVersions)) key.versions.delete(old.time);
  }

  /** Call it once a backup's messages were added. Returns the time in ms of its last write to a listed key. */
  noteBackup(takenAt: string, sequences: SequenceRanges): number | undefined {
    const writeTimes: number[] = [];
    for (const key of this.#keys.values()) {
      const version = newestFirst(key).find(({ entry }) => toMs(entry.time) <= Date.parse(takenAt));
      if (!version?.isStored || !sequences.has(version.entry.sequence)) continue;
      version.backupTime = takenAt;
      writeTimes.push(toMs(version.entry.time));
    }
    return writeTimes.length > 0 ? Math.max(...writeTimes) : undefined;
  }

  /** Whether older backups cannot add to the list. */
  get isFull(): boolean {
    return this.#keys.size > 0 && this.histories().every(({ hasMore }) => hasMore);
  }

  /** Sorted by name. */
  histories(): readonly KeyHistory[] {
    return Array.from(this.#keys, ([name, key]) => this.#history(name, key)).sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  #history(name: string, key: SeenKey): KeyHistory {
    const { current } = key;
    const versions = newestFirst(key);
    const earlier = versions.flatMap(({ entry, backupTime }, index) => {
      const isOtherValue = entry.fingerprint !== undefined && entry.fingerprint !== current?.fingerprint;
      const expiry = endOfLife(entry, this.#options.maxAge);
      if (!isOtherValue || (expiry !== undefined && expiry <= this.#options.now)) return [];
      // Times are given in milliseconds, so none selects a value that was replaced within the same one.
      const next = versions[index - 1]?.entry;
      const isReplacedAtOnce = next && ceilToMs(next.time) === ceilToMs(entry.time);
      const restoreAt = backupTime ?? (isReplacedAtOnce ? undefined : new Date(ceilToMs(entry.time)).toISOString());
      return { ...describe(entry), id: formatMessageId(entry.sequence, isoTime(entry.time)), restoreAt };
    });
    return {
      key: name,
      current: current && { ...describe(current), isDeleted: current.fingerprint === undefined },
      earlier: earlier.slice(0, maxListed),
      hasMore: earlier.length > maxListed,
      isUnchanged:
        versions.some(({ isStored }) => isStored) &&
        versions.every(({ entry }) => entry.fingerprint !== undefined && entry.fingerprint === current?.fingerprint),
    };
  }

  #parse(message: PassingMessage): BucketEntry | undefined {
    const subject = subjectText(message.subject);
    if (nuidOf(subject) !== undefined) return undefined;
    const { kind, isSelected } = this.#options;
    // Hashing the values of all other keys would dominate the search.
    if (kind === "key-value" && !isSelected(subject.slice(subject.indexOf(".", "$KV.".length) + 1))) return undefined;
    const entry = entryOf(kind, { ...message, subject });
    return entry && isSelected(entry.name) ? entry : undefined;
  }

  #keepNewestKeys(count: number): void {
    for (const name of [...this.#keys.keys()].slice(0, -count)) {
      this.#keys.delete(name);
      this.hasMoreKeys = true;
    }
  }
}
