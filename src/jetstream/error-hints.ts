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
  `A stream reserves its full max_bytes in server storage, even when empty. Lower max_bytes with ${Flag.streamConfig}, ` +
  "delete unused streams, or raise the server's max_file_store or max_memory_store.";

/**
 * What helps against errors that servers report. The first match counts. Source: nats-server `server/errors.json`,
 * `server/jetstream.go`.
 */
const hints: readonly Hint[] = [
  {
    says: /required API level|unsupported|decoding error|config error/i,
    hint:
      "This nats-server version cannot read data written by a newer version. No data is lost. " +
      "Upgrade the affected servers to the version that wrote the data, or later.",
  },
  {
    says: /unknown field/,
    hint: `The server does not support this setting. Upgrade the server, or pass ${Flag.streamConfig} with a configuration that omits the setting.`,
  },
  { codes: [Code.storageExceeded, Code.memoryExceeded, Code.insufficientResources], hint: room },
  { says: /insufficient (storage|memory)? ?resources/i, hint: room },
  {
    codes: [Code.accountResourcesExceeded],
    says: /resource limits exceeded for account/i,
    hint:
      `The account has reached its JetStream limits, and each stream reserves its full max_bytes. Lower max_bytes with ${Flag.streamConfig}, or raise the ` +
      "account's limits.",
  },
  {
    codes: [Code.streamsLimit],
    hint: "Delete a stream, or raise the account's stream limit.",
  },
  {
    codes: [Code.consumersLimit],
    says: /maximum consumers limit/i,
    hint:
      "Raise the account's consumer limit or the stream's max_consumers. If neither is " +
      "set, raise default_max_consumers in the server's JetStream limits.",
  },
  {
    says: /filter subject is not a valid subset/i,
    hint: "Restore the origin streams first, or restore to nats-server 2.10 or later.",
  },
  // No client can ask a server for these limits, so a plan cannot check them.
  {
    says: /max ack pending exceeds/i,
    hint: "Raise max_ack_pending in the JetStream limits of the server, account or stream.",
  },
  { says: /max request batch exceeds/i, hint: "Raise max_request_batch in the server's JetStream limits." },
  {
    says: /duplicates window .* server limit/i,
    hint: `Lower duplicate_window with ${Flag.streamConfig}, or raise duplicate_window in the server's JetStream limits.`,
  },
  {
    codes: [Code.maxBytesRequired],
    hint: `The account requires max_bytes on every stream. Set max_bytes with ${Flag.streamConfig}.`,
  },
  {
    codes: [Code.consumerOffline, Code.consumerOfflineReason],
    hint: "Start the servers that host the consumer. If they are permanently lost, run relight cluster plan.",
  },
  {
    codes: [Code.noLimitsForReplicas],
    hint:
      "The account has no JetStream tier for this replica count. Add a tier, at least temporarily " +
      "(nsc edit account --js-tier <replicas>), and run the command again.",
  },
];

/** Returns the hint for a server's error, if one is known. */
export function hintFor({ err_code: code, description = "" }: Partial<ApiErrorBody>): string | undefined {
  return hints.find(({ codes = [], says }) => codes.includes(code ?? -1) || says?.test(description))?.hint;
}
