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

/** The versions under one name, oldest first. `own`: those since an object last left it for another name. */
interface Named {
  readonly all: readonly Version[];
  readonly own: readonly Version[];
}

/** A put that is forgotten counts as unfinished, until the server confirms its chunks. */
const maxRemembered = 20_000;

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
      const at = rows.offset[row] as number;
      const sequence = rows.sequence[row] as number;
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
      if (this.#versions.length > 2 * maxRemembered) this.#versions = this.#versions.slice(-maxRemembered);
    }
  }

  #chunksOf(subject: string): number[] {
    const chunks = this.#chunks.get(subject) ?? [];
    this.#chunks.set(subject, chunks);
    if (this.#chunks.size > maxRemembered) this.#chunks.delete(this.#chunks.keys().next().value as string);
    return chunks;
  }

  /** The names that were written after a sequence, or that an object has left since. */
  #changedAfter(through: number): readonly Named[] {
    const later = this.#versions.filter(({ sequence, chunkCount }) => sequence > through && chunkCount > 0);
    const lastNames = new Map(later.map(({ chunkSubject, subject }) => [chunkSubject, subject]));
    const hasLeft = ({ chunkSubject, subject }: Version): boolean =>
      (lastNames.get(chunkSubject) ?? subject) !== subject;
    return [...Map.groupBy(this.#versions, ({ subject }) => subject).values()]
      .filter((all) => all.some((version) => version.sequence > through || hasLeft(version)))
      .map((all) => ({ all, own: all.slice(all.findLastIndex(hasLeft) + 1) }));
  }

  /** Names the changed objects whose last version is not whole. Throws what the API throws. */
  async unfinished(api: Pick<JetStreamApi, "request">, stream: string, through: number): Promise<readonly string[]> {
    const count = async (subject: string): Promise<number> => {
      const { state } = await api.request<StreamInfo>(`STREAM.INFO.${stream}`, { subjects_filter: subject });
      return ((state.subjects ?? {}) as Readonly<Record<string, number>>)[subject] ?? 0;
    };
    const names: string[] = [];
    for (const { own } of this.#changedAfter(through)) {
      const newest = own.at(-1);
      if (!newest || newest.isWhole) continue;
      // An earlier backup may have the chunks. If the stream still has them all, no reading can have missed one.
      newest.isWhole = (await count(newest.chunkSubject)) === newest.chunkCount;
      if (!newest.isWhole && (await count(newest.subject)) > 0) names.push(newest.name);
    }
    return names;
  }

  /**
   * Changes the messages up to a sequence, so that each name that changed after it has its last whole version. Together
   * these are what the store had when the reading caught up. Earlier versions would mix moments, and so lose objects.
   */
  withWholeObjects(live: SequenceRanges, through: number): SequenceRanges {
    const names = this.#changedAfter(through).map((one) => ({
      ...one,
      last: one.own.findLast(({ isWhole }) => isWhole),
    }));
    const kept = names.flatMap(({ last }) => last ?? []);
    const used = new Set(kept.flatMap(({ chunkCount, chunkSubject }) => (chunkCount > 0 ? chunkSubject : [])));
    const dropped = names
      .flatMap(({ all, last }) => all.filter((version) => !last || isReplaced(version, last)))
      .map((version) => (used.has(version.chunkSubject) ? { ...version, chunks: [] } : version));
    return live.difference(sequencesOf(dropped)).union(sequencesOf(kept));
  }
}

/** Other descriptions may still be in the stream, because nats.js updates and renames without a rollup. */
const isReplaced = ({ chunkCount, chunkSubject }: Version, last: Version): boolean =>
  chunkCount > 0 && (chunkSubject !== last.chunkSubject || last.chunkCount === 0);

function sequencesOf(versions: readonly Version[]): SequenceRanges {
  const sequences = new Set(versions.flatMap(({ sequence, chunks }) => [...chunks, sequence]));
  return SequenceRanges.from([...sequences].sort((a, b) => a - b).map((sequence) => [sequence, sequence]));
}
