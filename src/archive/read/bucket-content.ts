import { createHash, type Hash } from "node:crypto";
import { jsonIn } from "../../formats/json/server-json.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { countText } from "../../text/text.ts";
import { KeyList } from "./key-list.ts";
import {
  type ArchivedMessage,
  type BucketConfig,
  type ChunkAudit,
  copiedMessages,
  type MessageSource,
  type ReadOptions,
  type StreamIndex,
  type WantedChunks,
} from "./message-source.ts";

export type BucketKind = "key-value" | "objects";

/**
 * The kind of a bucket, from the name and subjects of its stream, or from the name of the bucket that it mirrors.
 * Source: nats.go `jetstream/kv.go`, `jetstream/object.go`.
 */
export function bucketKind({ name, subjects, mirror }: BucketConfig): BucketKind | undefined {
  if (mirror?.name.startsWith("KV_")) return "key-value";
  if (mirror?.name.startsWith("OBJ_")) return "objects";
  if (name.startsWith("KV_") && subjects?.includes(`$KV.${name.slice(3)}.>`)) return "key-value";
  if (name.startsWith("OBJ_") && subjects?.includes(`$O.${name.slice(4)}.M.>`)) return "objects";
  return undefined;
}

/** A note about a mirror of a bucket: it is only a copy, and writes go to the original. */
export function mirrorNote({ name, mirror }: BucketConfig): string | undefined {
  if (!mirror) return undefined;
  return (
    `${name} is a mirror of ${mirror.name}. The backup contains only the data that had been mirrored, stored under the subjects of ${mirror.name}. ` +
    `Back up ${mirror.name} as well.`
  );
}

export interface BucketObject {
  readonly name: string;
  readonly bytes: number;
  readonly chunks: number;
  readonly deleted: boolean;
  readonly sequence: number;
  readonly time: bigint;
  /** The digest from its description: "SHA-256=...". */
  readonly digest: string | undefined;
  /** What is wrong with the object; undefined if all chunks exist and the digest matches. */
  readonly problem: string | undefined;
  /** Set if its chunks were not read, so that its size and digest were not checked. */
  readonly unverified?: true;
  /** Set if its chunks were not even counted, because the backup of an earlier release does not list them. */
  readonly uncounted?: true;
  /** Another name of the same chunks, as in the middle of a rename. A client that deletes one destroys both. */
  readonly sharesChunksWith?: string;
}

interface Chunks {
  count: number;
  bytes: number;
  /** Hash of the chunks so far. A string once the description was found, which follows the chunks. */
  hash: Hash | string;
}

/** The description of an object. */
export interface ObjectMeta {
  readonly name?: string;
  readonly nuid?: string;
  readonly size?: number;
  readonly chunks?: number;
  readonly digest?: string;
  readonly deleted?: boolean;
  readonly mtime?: string;
  readonly description?: string;
  readonly headers?: object | null;
  readonly metadata?: object | null;
  readonly options?: { readonly link?: object | null };
}

/** The description of an object; undefined where the message is none. */
export function objectDescription({ payload }: Pick<ArchivedMessage, "payload">): ObjectMeta | undefined {
  return jsonIn<ObjectMeta>(Buffer.from(payload).toString("utf8"));
}

/** The chunks that an object's metadata refers to. Undefined if it has none. */
export function chunksOf(
  { subject, sequence }: Pick<ArchivedMessage, "subject" | "sequence">,
  { nuid = "", chunks = 0, size = 0 }: ObjectMeta,
): WantedChunks | undefined {
  if (!(chunks > 0)) return undefined;
  return {
    subject: subject.replace(/^(\$O\.[^.]+)\..*/s, (_, root) => `${root}.C.${nuid}`),
    count: chunks,
    bytes: size,
    sequence,
  };
}

/** Collects the objects of an object store from its messages, and checks their digests. */
export class ObjectList {
  readonly #chunkPrefix: string;
  readonly #metaPrefix: string;
  readonly #chunks = new Map<string, Chunks>();
  readonly #metas = new Map<string, { readonly meta: ObjectMeta | undefined; readonly message: ArchivedMessage }>();

  constructor({ name, mirror }: BucketConfig) {
    const root = `$O.${(mirror?.name ?? name).slice(4)}.`;
    this.#chunkPrefix = `${root}C.`;
    this.#metaPrefix = `${root}M.`;
  }

  add(message: ArchivedMessage): void {
    const { subject, payload } = message;
    if (subject.startsWith(this.#chunkPrefix)) {
      const nuid = subject.slice(this.#chunkPrefix.length);
      const chunks = this.#chunks.get(nuid) ?? { count: 0, bytes: 0, hash: createHash("sha256") };
      chunks.count++;
      chunks.bytes += payload.length;
      if (typeof chunks.hash !== "string") chunks.hash.update(payload);
      this.#chunks.set(nuid, chunks);
    } else if (subject.startsWith(this.#metaPrefix)) {
      const meta = objectDescription(message);
      // Drop the payload to save memory: there may be very many objects.
      this.#metas.set(subject, { meta, message: { ...message, payload: new Uint8Array(0) } });
      const chunks = this.#chunks.get(meta?.nuid ?? "");
      if (chunks?.count === meta?.chunks) finish(chunks);
    }
  }

  /** The subjects of all metadata. */
  get metadataPattern(): string {
    return `${this.#metaPrefix}>`;
  }

  /** By subject, how many chunks the metadata announces. NaN, which equals no count, if two objects disagree on it. */
  expectedChunks(): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const { meta } of this.#metas.values()) {
      if (!meta || !hasContent(meta)) continue;
      const subject = this.#chunkSubject(meta);
      const count = meta.chunks ?? 0;
      counts.set(subject, (counts.get(subject) ?? count) === count ? count : Number.NaN);
    }
    return counts;
  }

  #chunkSubject({ nuid = "" }: ObjectMeta): string {
    return this.#chunkPrefix + nuid;
  }

  /** With `audit`, only the chunks of its suspects were added. */
  objects(audit?: ChunkAudit): readonly BucketObject[] {
    const used = new Set<string>();
    const owners = new Map<string | undefined, string>();
    const objects = [...this.#metas].map(([subject, { meta, message }]): BucketObject => {
      if (meta?.nuid) used.add(meta.nuid);
      const name = meta?.name ?? subject.slice(this.#metaPrefix.length);
      const hasChunks = !meta?.deleted && (meta?.chunks ?? 0) > 0;
      const owner = hasChunks ? owners.get(meta?.nuid) : undefined;
      if (hasChunks) owners.set(meta?.nuid, name);
      const isUnread = meta && hasChunks && hasContent(meta) && audit?.subjects.has(this.#chunkSubject(meta)) === false;
      return {
        name,
        bytes: meta?.size ?? 0,
        chunks: meta?.chunks ?? 0,
        deleted: meta?.deleted ?? false,
        sequence: message.sequence,
        time: message.time,
        digest: meta?.digest,
        problem: isUnread ? undefined : this.#problem(meta),
        ...(isUnread && { unverified: true }),
        ...(isUnread && audit?.uncounted.has(this.#chunkSubject(meta)) && { uncounted: true }),
        ...(owner !== undefined && { sharesChunksWith: owner }),
      };
    });
    const orphans = [...this.#chunks].filter(([nuid]) => !used.has(nuid));
    for (const [nuid, chunks] of orphans) {
      const problem = "orphaned chunks: the upload did not finish or the object metadata was deleted";
      objects.push({
        name: `(${nuid})`,
        bytes: chunks.bytes,
        chunks: chunks.count,
        deleted: false,
        sequence: 0,
        time: 0n,
        digest: undefined,
        problem,
      });
    }
    return objects.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  #problem(meta: ObjectMeta | undefined): string | undefined {
    if (!meta) return "object metadata is not valid JSON";
    if (!hasContent(meta)) return undefined;
    const { nuid = "", size = 0, chunks = 0, digest } = meta;
    const found = this.#chunks.get(nuid);
    if ((found?.count ?? 0) !== chunks) return `expected ${countText(chunks, "chunk")} but found ${found?.count ?? 0}`;
    if ((found?.bytes ?? 0) !== size) return `expected ${size} bytes but found ${found?.bytes ?? 0}`;
    if (digest === undefined || chunks === 0) return undefined;
    return matchesDigest(digest, finish(found)) ? undefined : "digest mismatch";
  }
}

const hasContent = ({ deleted, options }: ObjectMeta): boolean => !deleted && !options?.link;

/** `hash`: SHA-256 in base64url. Some clients pad that text, some do not. */
export const matchesDigest = (digest: string, hash: string | undefined): boolean =>
  digest.replace(/=+$/, "") === `SHA-256=${hash}`;

/** Finishes the hash. No chunk may be added afterwards. */
function finish(chunks: Chunks | undefined): string | undefined {
  if (chunks && typeof chunks.hash !== "string") chunks.hash = chunks.hash.digest("base64url");
  return chunks?.hash as string | undefined;
}

/** The most objects that are named. */
const most = 10;

/** A list to which the messages of an object store are added; undefined for other streams. */
export const objectListFor = (config: BucketConfig | undefined): ObjectList | undefined =>
  config && bucketKind(config) === "objects" ? new ObjectList(config) : undefined;

/** Warnings about objects that a client would see but could not read, or could destroy by deleting another. Pure. */
export function brokenObjectWarnings(objects: readonly BucketObject[] = []): readonly string[] {
  // Chunks without a description are an upload that had not ended. No client sees them.
  const broken = objects.filter(({ problem, sequence }) => problem !== undefined && sequence > 0);
  const shared = objects.filter(({ sharesChunksWith }) => sharesChunksWith !== undefined);
  return [
    broken.map(({ name, problem }) => `object "${name}" is damaged: ${problem}`),
    shared.map(
      ({ name, sharesChunksWith }) =>
        `object "${name}" shares chunks with "${sharesChunksWith}", so deleting or replacing either object will destroy the other`,
    ),
  ].flatMap((all) =>
    all.length > most
      ? [...all.slice(0, most), `and ${countText(all.length - most, "more object")} with the same problem`]
      : all,
  );
}

/** Reads the keys of a KV bucket. Throws what reading its messages throws. */
export async function readKeys(
  { read }: MessageSource,
  config: BucketConfig,
  options: ReadOptions = {},
  among?: readonly KeyList[],
): Promise<KeyList> {
  const list = new KeyList(config, among);
  for await (const _ of read((batch) => list.add(batch), options)) options.signal?.throwIfAborted();
  return list;
}

/**
 * Lists the objects of an object store. A source with an index only counts the chunks, and any other checks the digests
 * too. Throws what reading its messages throws.
 */
export async function readObjects(
  { read, index }: Pick<MessageSource, "read" | "index">,
  config: BucketConfig,
  options: ReadOptions = {},
): Promise<readonly BucketObject[]> {
  const isFiltered = Object.values(options.select ?? {}).some((value) => value !== undefined);
  const listed = index && !isFiltered && (await listByMetadata(read, index, config, options.signal));
  if (listed) return listed;
  const list = new ObjectList(config);
  for await (const messages of copiedMessages(read, options)) for (const message of messages) list.add(message);
  return list.objects();
}

/** Reads the chunks of only those objects whose count is wrong. Undefined if the index cannot tell which those are. */
async function listByMetadata(
  read: MessageSource["read"],
  index: StreamIndex,
  config: BucketConfig,
  signal: AbortSignal | undefined,
): Promise<readonly BucketObject[] | undefined> {
  const list = new ObjectList(config);
  const metadata = new SequenceRanges();
  for await (const messages of copiedMessages(read, { select: { subjects: [list.metadataPattern] }, signal })) {
    for (const message of messages) {
      list.add(message);
      metadata.append(message.sequence);
    }
  }
  const suspects = await index.auditChunks(list.expectedChunks(), metadata);
  if (!suspects) return undefined;
  for await (const chunks of copiedMessages(read, { only: suspects.sequences, signal }))
    for (const chunk of chunks) list.add(chunk);
  return list.objects(suspects);
}

export const isBucketName = (stream: string): boolean => /^(?:KV|OBJ)_/.test(stream);
