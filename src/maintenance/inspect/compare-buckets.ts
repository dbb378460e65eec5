import { type BucketObject, bucketKind, readKeys, readObjects } from "../../archive/read/bucket-content.ts";
import type { BucketKey } from "../../archive/read/key-list.ts";
import type { MessageSource } from "../../archive/read/message-source.ts";

type Entry = BucketKey | BucketObject;
/** Each call reads the entries again, because there may be millions. */
type Entries = () => Iterable<Entry>;

/** A key or an object that differs between two moments. */
export interface EntryDifference {
  readonly change: "added" | "removed" | "changed";
  /** The entry at the later moment, or its last state if it was removed. */
  readonly entry: Entry;
}

/** Finds the keys or objects that differ, and lists removed ones first. Throws if reading the messages fails. */
export async function compareBuckets(
  before: MessageSource | undefined,
  after: MessageSource | undefined,
  signal?: AbortSignal,
): Promise<Iterable<EntryDifference>> {
  const [old, now] = [await entriesOf(before, signal), await entriesOf(after, signal)];
  return differences(old, now);
}

function* differences(old: Entries, now: Entries): Generator<EntryDifference> {
  const [was, is] = [new Map(versionsOf(old())), new Map(versionsOf(now()))];
  for (const entry of old()) if (!is.has(nameOf(entry))) yield { change: "removed", entry };
  for (const entry of now()) {
    const version = was.get(nameOf(entry));
    if (version === entry.time) continue;
    yield { change: version === undefined ? "added" : "changed", entry };
  }
}

/** The times of the newest values, by name. */
function* versionsOf(entries: Iterable<Entry>): Generator<readonly [string, bigint]> {
  for (const entry of entries) yield [nameOf(entry), entry.time];
}

const nameOf = (entry: Entry): string => ("key" in entry ? entry.key : entry.name);

async function entriesOf(source: MessageSource | undefined, signal: AbortSignal | undefined): Promise<Entries> {
  const config = source?.config;
  const kind = config && bucketKind(config);
  if (!kind) return () => [];
  if (kind === "objects") {
    const objects = (await readObjects(source, config, { signal })).filter(({ deleted }) => !deleted);
    return () => objects;
  }
  const keys = await readKeys(source, config, { signal });
  return function* present() {
    for (const key of keys.keys()) if (key.operation === "PUT") yield key;
  };
}
