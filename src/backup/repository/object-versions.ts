import { bucketKind, objectDescription } from "../../archive/read/bucket-content.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";

/** One put of an object: its description, which follows its chunks. */
interface Version {
  readonly name: string;
  readonly subject: string;
  readonly sequence: number;
  readonly chunkSubject: string;
  readonly chunkCount: number;
  /** The chunks that arrived. */
  readonly chunks: readonly number[];
  isWhole: boolean;
}

/** A put that is forgotten counts as unfinished, until the server confirms its chunks. */
const mostRemembered = 20_000;

/**
 * Notes which versions of objects a reading got. A new version purges the chunks of the old one, so a slow reading can
 * get parts of several.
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
      const [at, sequence] = [rows.offset[row] as number, rows.sequence[row] as number];
      const subject = Buffer.from(kernels.bytes.buffer, at, rows.nameLength[row]).toString();
      const [root, bucket, kind] = subject.split(".");
      if (kind === "C") this.#chunksOf(subject).push(sequence);
      if (kind !== "M") continue;
      const from = at + (rows.nameLength[row] as number) + (rows.headerLength[row] as number);
      const meta = objectDescription({ payload: kernels.bytes.subarray(from, from + (rows.payloadLength[row] ?? 0)) });
      const chunkSubject = `${root}.${bucket}.C.${meta?.nuid}`;
      const chunkCount = meta?.deleted || meta?.options?.link ? 0 : (meta?.chunks ?? 0);
      const chunks = chunkCount === 0 ? [] : this.#chunksOf(chunkSubject);
      const name = meta?.name ?? subject;
      const isWhole = chunks.length >= chunkCount;
      this.#versions.push({ name, subject, sequence, chunkSubject, chunkCount, chunks, isWhole });
      if (this.#versions.length > 2 * mostRemembered) this.#versions = this.#versions.slice(-mostRemembered);
    }
  }

  #chunksOf(subject: string): number[] {
    const chunks = this.#chunks.get(subject) ?? [];
    this.#chunks.set(subject, chunks);
    if (this.#chunks.size > mostRemembered) this.#chunks.delete(this.#chunks.keys().next().value as string);
    return chunks;
  }

  /** The versions of each object that was put after a sequence, oldest first. */
  #putAfter(through: number): readonly (readonly Version[])[] {
    const objects = [...Map.groupBy(this.#versions, ({ subject }) => subject).values()];
    return objects.filter((versions) => versions.some(({ sequence }) => sequence > through));
  }

  /**
   * Returns the names of the objects that were put after a sequence, and are stored whole neither as they were then
   * nor later. Throws what the API throws.
   */
  async unfinished(api: JetStreamApi, stream: string, through: number): Promise<readonly string[]> {
    const names: string[] = [];
    for (const versions of this.#putAfter(through)) {
      if (wholeVersion(versions, through)) continue;
      const newest = versions.at(-1) as Version;
      // An earlier backup may have the chunks. If the stream still has them all, no reading can have missed one.
      const { state } = await api.request<StreamInfo>(`STREAM.INFO.${stream}`, {
        subjects_filter: newest.chunkSubject,
      });
      const counts = (state.subjects ?? {}) as Readonly<Record<string, number>>;
      newest.isWhole = counts[newest.chunkSubject] === newest.chunkCount;
      if (!newest.isWhole) names.push(newest.name);
    }
    return names;
  }

  /** Changes the messages up to a sequence, so that each object that was put after it has a whole version. */
  withWholeObjects(live: SequenceRanges, through: number): SequenceRanges {
    const objects = this.#putAfter(through).map((versions) => ({ versions, whole: wholeVersion(versions, through) }));
    const replaced = objects.flatMap(({ versions, whole }) => (whole && whole.sequence <= through ? [] : versions));
    return live.difference(sequencesOf(replaced)).union(sequencesOf(objects.flatMap(({ whole }) => whole ?? [])));
  }
}

/**
 * The version that an object had at a sequence if that is whole, or else the first whole one after it. Earlier ones do
 * not count: nats.js updates a description without a rollup, so they stay in the stream.
 */
function wholeVersion(versions: readonly Version[], through: number): Version | undefined {
  const then = versions.findLast(({ sequence }) => sequence <= through);
  return then?.isWhole ? then : versions.find(({ sequence, isWhole }) => sequence > through && isWhole);
}

function sequencesOf(versions: readonly Version[]): SequenceRanges {
  const sequences = new Set(versions.flatMap(({ sequence, chunks }) => [...chunks, sequence]));
  return SequenceRanges.from([...sequences].sort((a, b) => a - b).map((sequence) => [sequence, sequence]));
}
