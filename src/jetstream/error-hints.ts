import { Flag } from "../hints/flag.ts";
import { ApiErrorCode as Code } from "./api-error-codes.ts";
import type { ApiErrorBody } from "./api-types.ts";

interface Hint {
  readonly codes?: readonly number[];
  /** Matches the error's description, as servers also wrap one error in another. */
  readonly says?: RegExp;
  readonly hint: string;
}

const room =
  `The server has no room for the stream. It reserves all of max_bytes at once: pass ${Flag.streamConfig} with a smaller max_bytes, ` +
  "delete streams that you do not need, or raise max_file_store or max_memory_store of the server.";

/**
 * What helps against errors that servers report. The first match counts. Source: nats-server `server/errors.json`,
 * `server/jetstream.go`.
 */
const hints: readonly Hint[] = [
  {
    says: /required API level|unsupported|decoding error|config error/i,
    hint:
      "Nothing is lost. A newer nats-server wrote it, and this version cannot read it. Run that version or a newer one on " +
      "the servers that hold it.",
  },
  {
    says: /unknown field/,
    hint: `This server does not know that setting. Use a newer server, or pass ${Flag.streamConfig} with a configuration that lacks it.`,
  },
  { codes: [Code.storageExceeded, Code.memoryExceeded, Code.insufficientResources], hint: room },
  { says: /insufficient (storage|memory)? ?resources/i, hint: room },
  {
    codes: [Code.accountResourcesExceeded],
    says: /resource limits exceeded for account/i,
    hint:
      `The account has reached its JetStream limits. All of max_bytes counts: pass ${Flag.streamConfig} with a smaller max_bytes, or raise the ` +
      "account's limits.",
  },
  {
    codes: [Code.streamsLimit],
    hint: "The account has reached its limit of streams: delete a stream, or raise the limit.",
  },
  {
    codes: [Code.consumersLimit],
    says: /maximum consumers limit/i,
    hint:
      "No more consumers are allowed: raise the limit of the account, or max_consumers of the stream. If neither has " +
      "one, raise default_max_consumers in the server's jetstream limits.",
  },
  {
    says: /filter subject is not a valid subset/i,
    hint: "Restore the streams that this one copies from first, or restore to nats-server 2.10 or newer.",
  },
  // No client can ask a server for these limits, so a plan cannot check them.
  {
    says: /max ack pending exceeds/i,
    hint: "Raise max_ack_pending in the server's jetstream limits, or in the limits of the account or stream.",
  },
  { says: /max request batch exceeds/i, hint: "Raise max_request_batch in the server's jetstream limits." },
  {
    says: /duplicates window .* server limit/i,
    hint: `Pass ${Flag.streamConfig} with a shorter duplicate_window, or raise duplicate_window in the server's jetstream limits.`,
  },
  {
    codes: [Code.maxBytesRequired],
    hint: `The account requires max_bytes on every stream: pass ${Flag.streamConfig} with max_bytes.`,
  },
  {
    codes: [Code.consumerOffline, Code.consumerOfflineReason],
    hint: "Start the servers that hold the consumer. If they will not come back, run relight cluster plan.",
  },
  {
    codes: [Code.noLimitsForReplicas],
    hint:
      "The account has JetStream limits only for other numbers of replicas. Add a tier for this number, at least for a while " +
      "(nsc edit account --js-tier <replicas>), and run the command again.",
  },
];

/** Returns the hint for a server's error, if one is known. */
export function hintFor({ err_code: code, description = "" }: Partial<ApiErrorBody>): string | undefined {
  return hints.find(({ codes = [], says }) => codes.includes(code ?? -1) || says?.test(description))?.hint;
}
