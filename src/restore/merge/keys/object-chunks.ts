import { randomBytes } from "node:crypto";
import { isRelightError } from "../../../errors.ts";
import { SubjectPattern } from "../../../formats/subjects/subject-pattern.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { countText } from "../../../text/text.ts";
import type { BucketContents } from "./bucket-contents.ts";
import { chunkPrefix } from "./bucket-entry.ts";

/**
 * The chunks of an object share an id, the nuid. This prefix tells Relight's orphaned chunks from a client's upload in
 * progress, which has no metadata yet either.
 */
const ourPrefix = "relight";

/** A new id with the length that clients use. */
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
  readonly #failures = new Map<string, string>();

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

  /** Leftover chunks only waste space, so a failure becomes a note and not an error. */
  async purge(nuid: string): Promise<void> {
    if (!isPlainNuid(nuid)) return;
    try {
      await this.#api.request(`STREAM.PURGE.${this.#stream}`, { filter: this.subjectOf(nuid) });
    } catch (error) {
      if (!isRelightError(error)) throw error;
      this.#failures.set(nuid, error.message);
    }
  }

  get notes(): readonly string[] {
    const [reason] = this.#failures.values();
    if (reason === undefined) return [];
    return [
      `unused chunks of ${countText(this.#failures.size, "object")} could not be deleted and will use storage until the next run: ${reason}`,
    ];
  }
}

/** Any client can write a description. A wildcard in its nuid would purge the chunks of other objects. */
export const isPlainNuid = (nuid: string): boolean => SubjectPattern.isValid(nuid) && !/[*>]/.test(nuid);
