import { type BucketObject, bucketKind, readKeys, readObjects } from "../../archive/read/bucket-content.ts";
import { type BucketKey, KeyList } from "../../archive/read/key-list.ts";
import type { MessageSource } from "../../archive/read/message-source.ts";

type Entry = BucketKey | BucketObject;
/** A bucket at one moment. A KV bucket may have millions of keys, so they stay in their list. */
type Entries = KeyList | readonly BucketObject[];

/** A key or an object that differs between two moments. */
export interface EntryDifference {
  readonly change: "added" | "removed" | "changed";
  /** The entry at the later moment, or its last state if it was removed. */
  readonly entry: Entry;
}

/** A bucket at one of the moments. */
export interface ComparedBucket {
  readonly all: MessageSource;
  /** The messages that the other moment lacks. */
  readonly own: MessageSource;
}

/** Finds the keys or objects that differ, and lists removed ones first. Throws if reading the messages fails. */
export async function compareBuckets(
  before: ComparedBucket | undefined,
  after: ComparedBucket | undefined,
  signal?: AbortSignal,
): Promise<Iterable<EntryDifference>> {
  // Only a key with a message that one moment lacks can differ, so no other one takes memory.
  const changed = before && after && [await keysOf(before.own, signal), await keysOf(after.own, signal)].flat();
  return differences(await entriesOf(before?.all, signal, changed), await entriesOf(after?.all, signal, changed));
}

const keysOf = async (source: MessageSource, signal: AbortSignal | undefined): Promise<KeyList[]> =>
  source.config && bucketKind(source.config) === "key-value" ? [await readKeys(source, source.config, { signal })] : [];

function* differences(old: Entries, now: Entries): Generator<EntryDifference> {
  for (const [entry, isStillThere] of valuesNotIn(old, now)) if (!isStillThere) yield { change: "removed", entry };
  for (const [entry, wasThere] of valuesNotIn(now, old)) yield { change: wasThere ? "changed" : "added", entry };
}

function valuesNotIn(own: Entries, other: Entries): Iterable<readonly [Entry, isInOther: boolean]> {
  if (own instanceof KeyList) return own.valuesNotIn(other instanceof KeyList ? other : undefined);
  const times = new Map(other instanceof KeyList ? [] : other.map(({ name, time }) => [name, time]));
  return own.filter(({ name, time }) => times.get(name) !== time).map((one) => [one, times.has(one.name)]);
}

async function entriesOf(
  source: MessageSource | undefined,
  signal: AbortSignal | undefined,
  among?: readonly KeyList[],
): Promise<Entries> {
  const config = source?.config;
  const kind = config && bucketKind(config);
  if (!kind) return [];
  if (kind === "key-value") return await readKeys(source, config, { signal }, among);
  return (await readObjects(source, config, { signal })).filter(({ deleted }) => !deleted);
}
