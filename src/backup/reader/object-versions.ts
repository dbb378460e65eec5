import { bucketKind, objectDescription } from "../../archive/read/bucket-content.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";

/** One description of an object, which follows its chunks. A rename or an update describes the same chunks again. */
interface Version {
  readonly name: string;
  readonly subject: string;
  readonly sequence: number;
  /** When it was stored; ms since 1970. */
  readonly timeMs: number;
  readonly chunkSubject: string;
  readonly chunkCount: number;
  /** The chunks that arrived. */
  readonly chunks: readonly number[];
  isWhole: boolean;
}

/** The versions under one object name, oldest first. */
interface NameHistory {
  readonly all: readonly Version[];
  /** The versions since an object was last renamed away from this name. */
  readonly sinceRename: readonly Version[];
}

/** Bounds memory. A version whose chunks were evicted counts as unfinished until the server confirms them. */
const maxRemembered = 20_000;

/**
 * Keeps the backup of a busy object store consistent. An object consists of chunk messages (`$O.<bucket>.C.<id>`),
 * followed by a description (`$O.<bucket>.M.<name>`). A new version purges the old chunks, so a slow reader can get
 * fragments of several versions. This class tracks which versions have arrived completely.
 */
export class ObjectVersions {
  readonly #chunks = new Map<string, number[]>();
  #versions: Version[] = [];

  /** Undefined if the stream is not an object store. */
  static of(config: StreamConfig): ObjectVersions | undefined {
    return bucketKind(config) === "objects" ? new ObjectVersions() : undefined;
  }

  messages({ kernels, rows, count }: EntryBatch): void {
    for (let row = 0; row < count; row++) {
      const subjectOffset = rows.offset[row] as number;
      const sequence = rows.sequence[row] as number;
      const subject = Buffer.from(kernels.bytes.buffer, subjectOffset, rows.nameLength[row]).toString();
      const [root, bucket, kind] = subject.split(".");
      if (kind === "C") this.#chunksOf(subject).push(sequence);
      if (kind !== "M") continue;
      const payloadOffset = subjectOffset + (rows.nameLength[row] as number) + (rows.headerLength[row] as number);
      const meta = objectDescription({
        payload: kernels.bytes.subarray(payloadOffset, payloadOffset + (rows.payloadLength[row] ?? 0)),
      });
      const timeMs = Number((rows.timestamp[row] as bigint) / 1_000_000n);
      this.#addVersion({ subject, sequence, timeMs, chunkSubject: `${root}.${bucket}.C.${meta?.nuid}` }, meta);
    }
  }

  #addVersion(
    message: Pick<Version, "subject" | "sequence" | "timeMs" | "chunkSubject">,
    meta: ReturnType<typeof objectDescription>,
  ): void {
    const isDeletionOrLink = meta?.deleted || meta?.options?.link;
    const chunkCount = isDeletionOrLink ? 0 : (meta?.chunks ?? 0);
    const chunks = chunkCount === 0 ? [] : this.#chunksOf(message.chunkSubject);
    const name = meta?.name ?? message.subject;
    this.#versions.push({ ...message, name, chunkCount, chunks, isWhole: chunks.length >= chunkCount });
    if (this.#versions.length > 2 * maxRemembered) this.#versions = this.#versions.slice(-maxRemembered);
  }

  #chunksOf(subject: string): number[] {
    const chunks = this.#chunks.get(subject) ?? [];
    this.#chunks.set(subject, chunks);
    if (this.#chunks.size > maxRemembered) this.#chunks.delete(this.#chunks.keys().next().value as string);
    return chunks;
  }

  /** The sequence of the first description since a time that refers to earlier chunks, as that of a rename does. */
  firstRedescription(sinceMs: number): number | undefined {
    const described = new Set<string>();
    for (const { sequence, timeMs, chunkSubject, chunkCount, chunks } of this.#versions) {
      const hasEarlierChunks = described.has(chunkSubject) || chunks.length < chunkCount;
      if (chunkCount > 0 && hasEarlierChunks && timeMs >= sinceMs) return sequence;
      described.add(chunkSubject);
    }
    return undefined;
  }

  /** The names that were written or renamed after a sequence. */
  #changedAfter(through: number): readonly NameHistory[] {
    const later = this.#versions.filter(({ sequence, chunkCount }) => sequence > through && chunkCount > 0);
    const lastNames = new Map(later.map(({ chunkSubject, subject }) => [chunkSubject, subject]));
    const wasRenamed = ({ chunkSubject, subject }: Version): boolean =>
      (lastNames.get(chunkSubject) ?? subject) !== subject;
    return [...Map.groupBy(this.#versions, ({ subject }) => subject).values()]
      .filter((all) => all.some((version) => version.sequence > through || wasRenamed(version)))
      .map((all) => ({ all, sinceRename: all.slice(all.findLastIndex(wasRenamed) + 1) }));
  }

  /** Names the changed objects whose last version is not whole. Throws what the API throws. */
  async unfinished(api: Pick<JetStreamApi, "request">, stream: string, through: number): Promise<readonly string[]> {
    const count = async (subject: string): Promise<number> => {
      const { state } = await api.request<StreamInfo>(`STREAM.INFO.${stream}`, { subjects_filter: subject });
      return ((state.subjects ?? {}) as Readonly<Record<string, number>>)[subject] ?? 0;
    };
    const names: string[] = [];
    for (const { sinceRename } of this.#changedAfter(through)) {
      const newest = sinceRename.at(-1);
      if (!newest || newest.isWhole) continue;
      // An earlier backup may have the chunks. If the stream still has them all, no reading can have missed one.
      newest.isWhole = (await count(newest.chunkSubject)) === newest.chunkCount;
      if (!newest.isWhole && (await count(newest.subject)) > 0) names.push(newest.name);
    }
    return names;
  }

  /**
   * Adjusts the backup's sequences so that each object that changed after `through` has its last complete version. That
   * is the store's state when the reader caught up. Mixing versions from different times could lose objects.
   */
  withWholeObjects(live: SequenceRanges, through: number): SequenceRanges {
    const kept: Version[] = [];
    const superseded: Version[] = [];
    for (const { all, sinceRename } of this.#changedAfter(through)) {
      const lastComplete = sinceRename.findLast(({ isWhole }) => isWhole);
      if (lastComplete) kept.push(lastComplete);
      for (const version of all) {
        if (!lastComplete || isReplaced(version, lastComplete)) superseded.push(version);
      }
    }
    // A renamed object shares its chunks with the superseded version, which then loses only its description.
    const chunksInUse = new Set(
      kept.filter(({ chunkCount }) => chunkCount > 0).map(({ chunkSubject }) => chunkSubject),
    );
    const dropped = superseded.map((version) =>
      chunksInUse.has(version.chunkSubject) ? { ...version, chunks: [] } : version,
    );
    return live.difference(sequencesOf(dropped)).union(sequencesOf(kept));
  }
}

/**
 * Whether `last` has made this version's chunks obsolete, by a new upload or a deletion. An older description of the
 * same chunks is not replaced: nats.js updates and renames without a rollup, so it may still be in the stream.
 */
const isReplaced = ({ chunkCount, chunkSubject }: Version, last: Version): boolean =>
  chunkCount > 0 && (chunkSubject !== last.chunkSubject || last.chunkCount === 0);

function sequencesOf(versions: readonly Version[]): SequenceRanges {
  const sequences = new Set(versions.flatMap(({ sequence, chunks }) => [...chunks, sequence]));
  return SequenceRanges.from([...sequences].sort((a, b) => a - b).map((sequence) => [sequence, sequence]));
}
