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
  readonly chunkSubject: string;
  readonly chunkCount: number;
  /** The chunks that arrived. */
  readonly chunks: readonly number[];
  isWhole: boolean;
}

/** The versions under one name, oldest first. */
interface Named {
  readonly own: readonly Version[];
  /** Their chunks now belong to another name. */
  readonly left: readonly Version[];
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

  /** The names that were written after a sequence, or that an object has left since. */
  #changedAfter(through: number): readonly Named[] {
    const later = this.#versions.filter(({ sequence, chunkCount }) => sequence > through && chunkCount > 0);
    const lastNames = new Map(later.map(({ chunkSubject, subject }) => [chunkSubject, subject]));
    const hasStayed = ({ chunkSubject, subject }: Version): boolean =>
      (lastNames.get(chunkSubject) ?? subject) === subject;
    return [...Map.groupBy(this.#versions, ({ subject }) => subject).values()]
      .filter((all) => all.some((version) => version.sequence > through || !hasStayed(version)))
      .map((all) => ({ own: all.filter(hasStayed), left: all.filter((version) => !hasStayed(version)) }));
  }

  /**
   * Returns the names of the objects that were put after a sequence, and are stored whole neither as they were then
   * nor later. Throws what the API throws.
   */
  async unfinished(api: Pick<JetStreamApi, "request">, stream: string, through: number): Promise<readonly string[]> {
    // An earlier backup may have the chunks. If the stream still has them all, no reading can have missed one.
    const confirm = async (version: Version | undefined): Promise<void> => {
      if (!version || version.isWhole) return;
      const query = { subjects_filter: version.chunkSubject };
      const { state } = await api.request<StreamInfo>(`STREAM.INFO.${stream}`, query);
      const counts = (state.subjects ?? {}) as Readonly<Record<string, number>>;
      version.isWhole = counts[version.chunkSubject] === version.chunkCount;
    };
    const names: string[] = [];
    for (const { own, left } of this.#changedAfter(through)) {
      await confirm(renamedVersion(own, through));
      const newest = own.at(-1);
      const isWanted = newest && newest.sequence > Math.max(through, left.at(-1)?.sequence ?? 0);
      if (!isWanted || wholeVersion(own, through)) continue;
      await confirm(newest);
      if (!newest.isWhole) names.push(newest.name);
    }
    return names;
  }

  /** Changes the messages up to a sequence, so that each object that changed after it has one name and is whole. */
  withWholeObjects(live: SequenceRanges, through: number): SequenceRanges {
    const names = this.#changedAfter(through).map((named) => ({ ...named, whole: wholeVersion(named.own, through) }));
    const kept = names.flatMap(({ whole }) => whole ?? []);
    const usedChunks = new Set(kept.filter(({ chunkCount }) => chunkCount > 0).map((one) => one.chunkSubject));
    const dropped = names
      .flatMap(({ own, left, whole }) => (whole && whole.sequence <= through ? left : [...left, ...own]))
      .map((version) => (usedChunks.has(version.chunkSubject) ? { ...version, chunks: [] } : version));
    return live.difference(sequencesOf(dropped)).union(sequencesOf(kept));
  }
}

/** The last object that existed at a sequence and got this name after it. No other name has its chunks. */
function renamedVersion(versions: readonly Version[], through: number): Version | undefined {
  const then = versions.findLast(({ sequence }) => sequence <= through);
  const isOld = ({ chunks, chunkCount }: Version): boolean => chunkCount > 0 && (chunks.at(-1) ?? 0) <= through;
  return versions.findLast((one) => one.sequence > through && isOld(one) && one.chunkSubject !== then?.chunkSubject);
}

/**
 * The object that was renamed to this name, or the version that the name had at a sequence, or the first one after it:
 * whichever is whole. Earlier ones do not count: nats.js updates without a rollup, so they stay in the stream.
 */
function wholeVersion(versions: readonly Version[], through: number): Version | undefined {
  const then = versions.findLast(({ sequence }) => sequence <= through);
  const later = versions.filter(({ sequence }) => sequence > through);
  return [renamedVersion(versions, through), then, ...later].find((version) => version?.isWhole);
}

function sequencesOf(versions: readonly Version[]): SequenceRanges {
  const sequences = new Set(versions.flatMap(({ sequence, chunks }) => [...chunks, sequence]));
  return SequenceRanges.from([...sequences].sort((a, b) => a - b).map((sequence) => [sequence, sequence]));
}
