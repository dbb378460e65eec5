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

const noAnswer = ["TIMEOUT", "JETSTREAM_UNAVAILABLE", "CONNECTION_LOST", "STREAM_OFFLINE"] as const;

export interface Writing {
  readonly kind: BucketKind;
  /** A mirror keeps purged keys, and would stop for good at a write that expects its key to be new. */
  readonly hasStrictMirror?: boolean | undefined;
  /** Gets the size of each payload that the server has acknowledged. */
  readonly onStored: (bytes: number) => void;
}

/** Publishes to a live bucket, next to its other clients. */
export class BucketWriter {
  readonly #context: Context;
  readonly #api: JetStreamApi;
  readonly #info: StreamInfo;
  readonly #entries: string;
  /** What comes before a subject. Servers keep the subjects of keys inside a domain, and map this form to them. */
  readonly #route: string;
  readonly #options: Writing;

  constructor(context: Context, api: JetStreamApi, info: StreamInfo, options: Writing) {
    this.#context = context;
    const { kind } = options;
    this.#api = api;
    this.#info = info;
    this.#entries = entryPrefix(kind, info.config.name);
    this.#route = kind === "key-value" && api.prefix !== "$JS.API" ? `${api.prefix}.` : "";
    this.#options = options;
  }

  /**
   * Writes an entry whose headers expect a revision. That makes it safe to send again when no answer comes. Throws
   * CANCELLED, PERMISSION_DENIED, and TIMEOUT or CONNECTION_LOST if the outcome stays unknown.
   */
  async writeEntry(tail: string, headers: Uint8Array, payload: Uint8Array): Promise<NotWritten> {
    const subject = this.#entries + tail;
    let mayBeStored = false;
    let isBusy = false;
    const write = async (): Promise<NotWritten> => {
      isBusy = false;
      const unconditional = this.#options.hasStrictMirror ? withoutExpectingNew(headers) : undefined;
      if (unconditional && (await getMessage(this.#api, this.#info.config.name, { last_by_subj: subject }))) {
        return mayBeStored && (await this.#isLast(subject, payload)) ? undefined : changedMeanwhile;
      }
      const error = await this.#publish(subject, unconditional ?? headers, payload);
      if (error?.err_code === ApiErrorCode.wrongLastSequence) {
        return mayBeStored && (await this.#isLast(subject, payload)) ? undefined : changedMeanwhile;
      }
      if (!error || !busyCodes.includes(error.err_code)) return refusalOf(error);
      isBusy = true;
      throw new RelightError("TIMEOUT", `the server is still busy: ${error.description}`);
    };
    const isPassing = (error: unknown): boolean => {
      if (!isRelightError(error, ...noAnswer) || this.#api.connection.isClosed()) return false;
      mayBeStored ||= !isBusy;
      return true;
    };
    return await retry(this.#context, timings.election, write, isPassing);
  }

  /** Sends a chunk once, because a second one could be stored too. Throws what `writeEntry` throws. */
  async writeChunk(subject: string, payload: Uint8Array): Promise<NotWritten> {
    return refusalOf(await this.#publish(subject, new Uint8Array(0), payload));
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
        throw this.#explained(requestError(subject, error, connection.isClosed()));
      });
    const ack = ackIn(answer.data);
    if (ack.error) return ack.error;
    // A program that listens to the bucket's subjects may answer first.
    if (ack.stream !== name)
      throw new RelightError("TIMEOUT", `the reply on ${subject} did not come from stream "${name}"`);
    this.#options.onStored(payload.length);
    return undefined;
  }

  /** The user needs the permission for all keys, not for the first one. */
  #explained(error: RelightError): RelightError {
    if (error.code !== "PERMISSION_DENIED" || error.context.operation !== "publish") return error;
    const subject = `${this.#route}${this.#entries.replace(/^(\$O\.[^.]+\.)M\.$/, "$1")}>`;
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

const refusalOf = (error: ApiErrorBody | undefined): NotWritten =>
  error && failedWrite(`rejected by the server: ${error.description ?? `error ${error.code}`}`);
