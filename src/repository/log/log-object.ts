import { setImmediate } from "node:timers/promises";
import { ignoring, RelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { freeMemory } from "../../system/free-memory.ts";
import type { KeyRing } from "../keys/key-ring.ts";
import { compress } from "../packs/compress.ts";
import { compressNow } from "../packs/compress-now.ts";
import type { KeyPair } from "../packs/keys.ts";
import { ObjectReader, ObjectWriter } from "../packs/sealed-object.ts";
import type { KeyedHash } from "../snapshots/keyed-hash.ts";
import type { Segment } from "../snapshots/stream-record.ts";
import type { Store, StoredObject } from "../store/store.ts";
import type { Change, ExpiredChanges } from "./change.ts";

/** A segment that has no place yet. */
export interface LogSegment extends Omit<Segment, "pack" | "offset" | "length"> {
  readonly content: Uint8Array;
  /** `content` is the output of `compressNow`. */
  readonly isCompressed?: true;
}

/** The index of a log object. */
export interface LogIndex {
  readonly changes: readonly Change[];
  readonly expired: readonly ExpiredChanges[];
}

interface LogSource {
  readonly store: Pick<Store, "get">;
  readonly keyRing: Keys;
}

type Keys = Pick<KeyRing, "keys">;

/** Other work gets its turn after a segment of this size. */
const largeBytes = 256 * 1024;
const lengthBytes = 4;
/** One request of this size gets the index of most objects. */
const endBytes = 16 * 1024;

const toText = (sequences: SequenceRanges): string => Buffer.from(sequences.toBytes()).toString("base64");
const fromText = (text: unknown): SequenceRanges => SequenceRanges.fromBytes(Buffer.from(text as string, "base64"));

/** Returns the bytes of a log object. Throws WRONG_KEY if the key was removed, and the store's errors. */
export async function sealLog(
  keyRing: Pick<KeyRing, "forMessages">,
  name: string,
  changes: readonly Change<LogSegment>[],
  expired: readonly ExpiredChanges[] = [],
): Promise<Buffer> {
  const keys = await keyRing.forMessages();
  const messages = await ObjectWriter.begin(name, keys.messages[0] as KeyPair);
  const stored: object[] = [];
  for (const { segments, came, seen, ...change } of changes) {
    const placed: object[] = [];
    for (const { content, isCompressed, ...about } of segments) {
      // Buffers that wait for the garbage collector would cost more than compressing them.
      const compressed = isCompressed ? content : compressNow(content);
      placed.push({ ...about, ...messages.add(compressed) });
      if (isCompressed) continue;
      freeMemory(compressed);
      if (content.length > largeBytes) await setImmediate();
    }
    stored.push({
      ...change,
      segments: placed,
      came: toText(came),
      seen: seen && { ...seen, gone: toText(seen.gone) },
    });
  }
  const index = await ObjectWriter.begin(name, keys.catalogue[0] as KeyPair);
  const content = { format: "relight-log", formatVersion: 1, changes: stored, ...(expired.length > 0 && { expired }) };
  index.add(await compress(Buffer.from(JSON.stringify(content))));
  const length = Buffer.alloc(lengthBytes);
  length.writeUInt32LE(index.bytes);
  return messages.finish(index.finish(), length);
}

/** Reads the changes of a log object. Throws OBJECT_MISSING, REPOSITORY_DAMAGED, WRONG_KEY and the store's errors. */
export async function readLog(source: LogSource, object: StoredObject): Promise<readonly Change[]> {
  return (await readLogIndex(source, object)).changes;
}

/** Throws what {@link readLog} throws. */
export async function readLogIndex({ store, keyRing }: LogSource, { name, bytes }: StoredObject): Promise<LogIndex> {
  const damaged = (what = "is damaged"): RelightError =>
    new RelightError("REPOSITORY_DAMAGED", `${name} ${what}`, { context: { name } });
  const readEnd = async (length: number): Promise<Buffer> =>
    Buffer.from(await store.get(name, { offset: bytes - length, length }));
  if (bytes < lengthBytes) throw damaged();
  let end = await readEnd(Math.min(bytes, endBytes));
  const length = end.length < lengthBytes ? bytes : end.readUInt32LE(end.length - lengthBytes);
  if (length + lengthBytes > bytes) throw damaged();
  if (length + lengthBytes > end.length) end = await readEnd(length + lengthBytes);
  const sealed = end.subarray(-length - lengthBytes, -lengthBytes);
  const index = await ObjectReader.open(name, sealed, keyRing.keys.catalogue);
  const stored = JSON.parse((await index.read(index.start, sealed.subarray(index.start))).toString()) as {
    readonly formatVersion: number;
    readonly changes: readonly Change[];
    readonly expired?: readonly ExpiredChanges[];
  };
  if (stored.formatVersion !== 1) throw damaged("was written by a newer version of Relight");
  const changes = stored.changes.map(({ segments, came, seen, ...change }) => ({
    ...change,
    came: fromText(came),
    seen: seen && { ...seen, gone: fromText(seen.gone) },
    segments: segments.map((segment) => ({ ...segment, pack: name })),
  }));
  return { changes, expired: stored.expired ?? [] };
}

/** After a failure the object may be there all the same. Nobody else uses its name. Throws the store's errors. */
export async function putLog(store: Pick<Store, "put">, name: string, bytes: Uint8Array): Promise<void> {
  await store.put(name, bytes).catch(ignoring("OBJECT_EXISTS"));
}

interface Pieces {
  readonly hash: KeyedHash;
  readPieces(places: readonly Segment[]): AsyncIterable<readonly [Segment, Uint8Array]>;
}

/** Reads the messages of changes, and checks them against their hashes. Throws the repository's read errors. */
export async function loadChanges(repository: Pieces, changes: readonly Change[]): Promise<Change<LogSegment>[]> {
  const loaded = new Map<Segment, LogSegment>();
  for await (const [segment, content] of repository.readPieces(changes.flatMap(({ segments }) => segments))) {
    const { pack: name, offset: _offset, length: _length, ...about } = segment;
    if (repository.hash.ofSegment(content) !== about.name) {
      const message = `checksum mismatch for messages ${about.first} to ${about.last} in ${name}`;
      throw new RelightError("REPOSITORY_DAMAGED", message, { context: { name } });
    }
    loaded.set(segment, { ...about, content });
  }
  return changes.map((change) => ({
    ...change,
    segments: change.segments.map((one) => loaded.get(one) as LogSegment),
  }));
}
