import { randomBytes } from "node:crypto";
import { isRelightError } from "../../../errors.ts";
import { SubjectPattern } from "../../../formats/subjects/subject-pattern.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { countText } from "../../../text/text.ts";
import type { BucketContents } from "./bucket-contents.ts";
import { chunkPrefix } from "./bucket-entry.ts";

/** It tells our chunks from those of another client's upload, which has no description yet either. */
const ourPrefix = "relight";

/** As long as the nuids of clients. */
export const newNuid = (): string => `${ourPrefix}${randomBytes(8).toString("hex")}`.slice(0, 22);

/** The nuids of chunks that a killed or failed run has left without an object. Pure. */
export function orphanNuids(live: BucketContents): readonly string[] {
  const used = live.usedNuids();
  return [...live.chunks.keys()].filter(
    (nuid) => !used.has(nuid) && (nuid.startsWith(ourPrefix) || live.replaced.has(nuid)),
  );
}

/** The chunks of a live object store. */
export class ObjectChunks {
  readonly #api: JetStreamApi;
  readonly #stream: string;
  /** Why chunks could not be purged, by nuid. */
  readonly #kept = new Map<string, string>();

  constructor(api: JetStreamApi, stream: string) {
    this.#api = api;
    this.#stream = stream;
  }

  subjectOf(nuid: string): string {
    return chunkPrefix(this.#stream) + nuid;
  }

  /** Throws what the API throws. */
  async count(nuid: string): Promise<number> {
    const subject = this.subjectOf(nuid);
    const { state } = await this.#api.request<StreamInfo>(`STREAM.INFO.${this.#stream}`, { subjects_filter: subject });
    return (state.subjects as Readonly<Record<string, number>> | undefined)?.[subject] ?? 0;
  }

  /** Chunks that stay only take room, so a failure is a note. */
  async purge(nuid: string): Promise<void> {
    if (!isPlainNuid(nuid)) return;
    try {
      await this.#api.request(`STREAM.PURGE.${this.#stream}`, { filter: this.subjectOf(nuid) });
    } catch (error) {
      if (!isRelightError(error)) throw error;
      this.#kept.set(nuid, error.message);
    }
  }

  get notes(): readonly string[] {
    const [reason] = this.#kept.values();
    if (reason === undefined) return [];
    return [
      `unused chunks of ${countText(this.#kept.size, "object")} could not be deleted and will use storage until the next run: ${reason}`,
    ];
  }
}

/** Any client can write a description. A wildcard in its nuid would purge the chunks of other objects. */
export const isPlainNuid = (nuid: string): boolean => SubjectPattern.isValid(nuid) && !/[*>]/.test(nuid);
