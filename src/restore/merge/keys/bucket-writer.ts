import type { BucketKind } from "../../../archive/read/bucket-content.ts";
import { isRelightError, RelightError } from "../../../errors.ts";
import { requestError } from "../../../jetstream/api-error.ts";
import { ApiErrorCode, busyCodes } from "../../../jetstream/api-error-codes.ts";
import type { ApiErrorBody, StreamInfo } from "../../../jetstream/api-types.ts";
import { getMessage } from "../../../jetstream/capture/read-by-message-get.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { linkLimit, maxPayloadOf, messageGetBytes } from "../../../jetstream/link-limit.ts";
import { ackIn, permissionDenied } from "../../../jetstream/permission-denied.ts";
import { transferMs } from "../../../jetstream/slow-link.ts";
import { timings } from "../../../jetstream/timings.ts";
import type { Context } from "../../../system/context.ts";
import { retry } from "../../../system/until.ts";
import type { LeftKey } from "../../plan/keys-plan.ts";
import { rawHeaders } from "../../send/publish/message-publisher.ts";
import { entryPrefix } from "./bucket-entry.ts";
import { withoutExpectingNew } from "./entry-headers.ts";

/** Why a write was not stored. Undefined: it was. */
export type NotWritten = Omit<LeftKey, "key"> | undefined;

export const failedWrite = (reason: string): NotWritten => ({ outcome: "failed", reason });
export const changedMeanwhile: NotWritten = { outcome: "changed", reason: "modified after the plan was created" };

const unknownOutcomeCodes = ["TIMEOUT", "JETSTREAM_UNAVAILABLE", "CONNECTION_LOST", "STREAM_OFFLINE"] as const;

export interface Writing {
  readonly kind: BucketKind;
  /**
   * Set if a mirror checks the expected revision again, as on servers before 2.11.5. A mirror still has purged keys, so
   * it would stall forever at a write that expects its key to be new.
   */
  readonly hasStrictMirror?: boolean | undefined;
  /** Gets the size of each payload that the server has acknowledged. */
  readonly onStored: (bytes: number) => void;
}

/** Publishes to a live bucket while other clients may write to it. */
export class BucketWriter {
  readonly #context: Context;
  readonly #api: JetStreamApi;
  readonly #info: StreamInfo;
  readonly #entryPrefix: string;
  /** The API prefix for a bucket in another domain. KV subjects do not cross domains without it. */
  readonly #route: string;
  readonly #options: Writing;

  constructor(context: Context, api: JetStreamApi, info: StreamInfo, options: Writing) {
    this.#context = context;
    const { kind } = options;
    this.#api = api;
    this.#info = info;
    this.#entryPrefix = entryPrefix(kind, info.config.name);
    this.#route = kind === "key-value" && api.prefix !== "$JS.API" ? `${api.prefix}.` : "";
    this.#options = options;
  }

  /**
   * Writes an entry with compare-and-set on its revision, which makes a retry after a timeout idempotent. Throws
   * CANCELLED, PERMISSION_DENIED, and TIMEOUT or CONNECTION_LOST if the outcome stays unknown.
   */
  async writeEntry(tail: string, headers: Uint8Array, payload: Uint8Array): Promise<NotWritten> {
    const subject = this.#entryPrefix + tail;
    // An attempt without a reply may have been stored. One that the server rejected as busy was not.
    let mayBeStored = false;
    let wasRejectedAsBusy = false;
    // After a timeout, the conflicting revision may be this very write.
    const resolveConflict = async (): Promise<NotWritten> =>
      mayBeStored && (await this.#isLast(subject, payload)) ? undefined : changedMeanwhile;
    const write = async (): Promise<NotWritten> => {
      wasRejectedAsBusy = false;
      // With a strict mirror, a lookup replaces the condition that the key is new.
      const unconditional = this.#options.hasStrictMirror ? withoutExpectingNew(headers) : undefined;
      if (unconditional && (await getMessage(this.#api, this.#info.config.name, { last_by_subj: subject }))) {
        return await resolveConflict();
      }
      const error = await this.#publish(subject, unconditional ?? headers, payload);
      if (error?.err_code === ApiErrorCode.wrongLastSequence) {
        return await resolveConflict();
      }
      if (!error || !busyCodes.includes(error.err_code)) return toFailure(error);
      wasRejectedAsBusy = true;
      throw new RelightError("TIMEOUT", `the server is still busy: ${error.description}`);
    };
    const isRetryable = (error: unknown): boolean => {
      if (!isRelightError(error, ...unknownOutcomeCodes) || this.#api.connection.isClosed()) return false;
      mayBeStored ||= !wasRejectedAsBusy;
      return true;
    };
    return await retry(this.#context, timings.election, write, isRetryable);
  }

  /** A chunk has no condition, so a retry could store it twice. Throws the errors of `writeEntry`. */
  async writeChunk(subject: string, payload: Uint8Array): Promise<NotWritten> {
    return toFailure(await this.#publish(subject, new Uint8Array(0), payload));
  }

  async #publish(subject: string, headers: Uint8Array, payload: Uint8Array): Promise<ApiErrorBody | undefined> {
    const { connection } = this.#api;
    const timeout = transferMs(this.#api, payload.length);
    const { name } = this.#info.config;
    if (headers.length + payload.length > maxPayloadOf(this.#api)) {
      return { code: 400, description: "message exceeds max_payload" };
    }
    const answer = await connection
      .request(this.#route + subject, payload, { timeout, ...rawHeaders(headers) })
      .catch((error: unknown) => {
        throw this.#withBucketSubject(requestError(subject, error, connection.isClosed()));
      });
    const ack = ackIn(answer.data);
    if (ack.error) return ack.error;
    // A program that listens to the bucket's subjects may answer first.
    if (ack.stream !== name)
      throw new RelightError("TIMEOUT", `the reply on ${subject} did not come from stream "${name}"`);
    this.#options.onStored(payload.length);
    return undefined;
  }

  /** Makes a permission error name the subjects of the whole bucket, and not only the first denied key. */
  #withBucketSubject(error: RelightError): RelightError {
    if (error.code !== "PERMISSION_DENIED" || error.context.operation !== "publish") return error;
    const subject = `${this.#route}${this.#entryPrefix.replace(/^(\$O\.[^.]+\.)M\.$/, "$1")}>`;
    return permissionDenied({ operation: "publish", subject }, { cause: error });
  }

  /** Whether the newest entry of a subject has this payload. */
  async #isLast(subject: string, payload: Uint8Array): Promise<boolean> {
    if (messageGetBytes(payload.length) > linkLimit(this.#api, this.#info)) {
      throw new RelightError(
        "RESTORE_FAILED",
        `the write to ${subject} timed out, and the value is too large to verify`,
      );
    }
    const last = await getMessage(this.#api, this.#info.config.name, { last_by_subj: subject });
    return last !== undefined && Buffer.from(last.data ?? "", "base64").equals(payload);
  }
}

const toFailure = (error: ApiErrorBody | undefined): NotWritten =>
  error && failedWrite(`rejected by the server: ${error.description ?? `error ${error.code}`}`);
