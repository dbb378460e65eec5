/**
 * The catalogue of errors. Callers branch on `code`, never on text.
 *
 * Every entry has a `meaning`, a `hint` that begins with what to do, and the exit code of the command line. An error that
 * is thrown adds a `message` with the details, a `context` of plain values, and the `cause` if there is one.
 */

import { Flag } from "./hints/flag.ts";
import { type Hint, hintText, hintWith } from "./hints/hint.ts";
import { loadFailureHint } from "./hints/load-failure-hint.ts";
import { suggested } from "./hints/shell-command.ts";
import { withoutSecrets } from "./text/without-secrets.ts";

/** The exit codes of the command line. They do not change between releases: see docs/errors.md. */
export const ExitCode = {
  ok: 0,
  failed: 1,
  usage: 2,
  incomplete: 3,
  noRepository: 10,
  locked: 11,
  wrongKey: 12,
  damaged: 13,
  unreachable: 14,
  drillFailed: 15,
  diverged: 16,
  cancelled: 130,
} as const;

export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

interface CatalogueEntry {
  readonly exit: ExitCode;
  readonly meaning: string;
  readonly hint: Hint | string;
}

const entries = {
  USAGE: {
    exit: ExitCode.usage,
    meaning: "Invalid argument or option.",
    hint: "Run the command with --help to see its options.",
  },
  CANCELLED: {
    exit: ExitCode.cancelled,
    meaning: "The operation was cancelled. Partial results were removed, unless the message lists them.",
    hint: "Run the command again.",
  },
  LOCKED: {
    exit: ExitCode.locked,
    meaning: "Another Relight process is working on the same cluster or file.",
    hint: "Wait for the other process to finish, then retry.",
  },
  INTERNAL: {
    exit: ExitCode.failed,
    meaning: "Internal error.",
    hint: "Report this as a bug. Include the command and the error message.",
  },
  CONFIGURATION_INVALID: {
    exit: ExitCode.usage,
    meaning: "The configuration file is invalid. The message lists the line and column of each error.",
    hint: hintWith`Fix the listed errors. To see all configuration keys, run: ${suggested`relight agent example`}`,
  },

  // Connecting
  CONNECT_FAILED: {
    exit: ExitCode.unreachable,
    meaning: "Could not connect to any NATS server at the specified URL.",
    hint: `Check that the server is running, and check the URL in ${Flag.server}, the context or NATS_URL.`,
  },
  AUTH_FAILED: {
    exit: ExitCode.unreachable,
    meaning: "The server rejected the credentials.",
    hint: `Check the credentials (${Flag.creds}, ${Flag.nkey}, ${Flag.user}, ${Flag.password}, ${Flag.token} or the context). If the servers use auth callout, check that service too.`,
  },
  PURGE_DETECTION_OFF: {
    exit: ExitCode.failed,
    meaning: "A warning: Relight does not subscribe to audit events, because they could close a leaf node connection.",
    hint: hintWith`To see the reason and the risk, run: ${suggested`relight check`}`,
  },
  PERMISSION_DENIED: {
    exit: ExitCode.unreachable,
    meaning: "The user lacks permission for a subject that this operation requires.",
    hint: "Grant this user permission for the subject, or use credentials with access to the JetStream API.",
  },
  CONTEXT_INVALID: {
    exit: ExitCode.usage,
    meaning: "The NATS context does not exist or is invalid.",
    hint: "List the available contexts: ls ~/.config/nats/context",
  },
  CREDENTIALS_INVALID: {
    exit: ExitCode.usage,
    meaning: "A credentials file, key or certificate is missing, unreadable or invalid.",
    hint: "Check the file, and the flag, environment variable or context that refers to it.",
  },
  KEY_UNSUPPORTED: {
    exit: ExitCode.usage,
    meaning:
      "The user or account has a post-quantum key (nats-server 2.15.4), which Relight does not support for signing.",
    hint: "Relight requires an Ed25519 user key or account signing key. You do not need to change the account's other keys.",
  },
  NO_CREDENTIALS: {
    exit: ExitCode.unreachable,
    meaning: "Relight has no credentials for an account, or the server mapped the user to a different account.",
    hint: `Add the account's signing key to the ${Flag.signingKeys} directory, or use ${Flag.credentialsCommand} or ${Flag.accountCreds}.`,
  },
  SITE_INCOMPLETE: {
    exit: ExitCode.incomplete,
    meaning:
      "The list of streams is incomplete: a server did not respond to the system account, or an account did not list one of its streams.",
    hint: hintWith`Restart the server or remove it from the cluster. For details, run: ${suggested`relight cluster status`}`,
  },
  JETSTREAM_UNAVAILABLE: {
    exit: ExitCode.unreachable,
    meaning: "JetStream is not responding, or is disabled for this account.",
    hint: `Enable JetStream on the server and for the account, or check ${Flag.jsDomain} and ${Flag.jsApiPrefix}.`,
  },
  TIMEOUT: {
    exit: ExitCode.unreachable,
    meaning: "The request timed out. The server may still have processed it.",
    hint: `Check the current state before retrying. On a slow connection, increase ${Flag.timeout}.`,
  },
  API_ERROR: {
    exit: ExitCode.failed,
    meaning: "The JetStream API returned an error.",
    hint: "Fix the error that the server reported, then retry.",
  },
  CONNECTION_LOST: {
    exit: ExitCode.unreachable,
    meaning: "The connection was lost during the operation.",
    hint: "Run the command again. An incomplete backup is never used for restores.",
  },

  // Streams
  STREAM_NOT_FOUND: {
    exit: ExitCode.failed,
    meaning: "The stream does not exist in this account.",
    hint: hintWith`List the account's streams: ${suggested`relight stream ls`}`,
  },
  NO_STREAMS: {
    exit: ExitCode.failed,
    meaning: "The account has no streams, so nothing was backed up. The credentials may be for the wrong account.",
    hint: `Check the credentials, the context and ${Flag.jsDomain}. If the account is expected to be empty, pass ${Flag.allowEmpty}.`,
  },
  STREAM_EXISTS: {
    exit: ExitCode.failed,
    meaning: "A stream with this name already exists.",
    hint: `Pass ${Flag.ifExists} skip to keep the existing stream, or ${Flag.ifExists} replace to replace it after a safety backup.`,
  },
  STREAM_NOT_LOADED: {
    exit: ExitCode.failed,
    meaning:
      "The server failed to load the stream at startup. Its files are still on disk, and a restore would overwrite them.",
    hint: loadFailureHint([]),
  },
  MIRROR_CORRUPT: {
    exit: ExitCode.failed,
    meaning: "The server corrupted a mirror that was ahead of its origin stream. Its messages cannot be read.",
    hint: "Restore the origin stream first. Then delete the mirror, and restore it with relight undo.",
  },
  STREAM_OFFLINE: {
    exit: ExitCode.unreachable,
    meaning: "The stream has no leader because too few replicas are online.",
    hint: "Start the stream's servers, then retry. If they are permanently lost, run relight cluster plan.",
  },

  // Snapshot
  SNAPSHOT_FAILED: {
    exit: ExitCode.failed,
    meaning: "The server aborted the stream snapshot with an error.",
    hint: "Fix the error that the server reported. The server log may have more details.",
  },
  NOT_FOLLOWED: {
    exit: ExitCode.incomplete,
    meaning: "Continuous backup did not store the latest changes of some streams.",
    hint: "Check the continuous backup log. The next backup will store any messages that are still in the streams.",
  },
  SNAPSHOT_STALLED: {
    exit: ExitCode.failed,
    meaning:
      "The snapshot transfer stalled: the server stopped sending data or timed out waiting for acknowledgements.",
    hint: `Reduce ${Flag.windowSize} and ${Flag.chunkSize}, or use a faster connection to the server.`,
  },
  SNAPSHOT_INCOMPLETE: {
    exit: ExitCode.failed,
    meaning: "The server sent an incomplete snapshot of the stream.",
    hint: "Retry the backup. If the stream's limits remove messages quickly, back up when traffic is lower.",
  },
  SNAPSHOT_UNSUPPORTED: {
    exit: ExitCode.failed,
    meaning: "The server cannot snapshot this stream, or its messages may be too large for a leaf node connection.",
    hint: "Upgrade to nats-server 2.15 or newer, or connect directly to the cluster that hosts the stream.",
  },
  SOURCE_CHANGED: {
    exit: ExitCode.failed,
    meaning: "The stream was deleted or recreated during the backup, or its leader changed.",
    hint: "Run the command again.",
  },

  // Archives and directories
  ARCHIVE_DAMAGED: {
    exit: ExitCode.damaged,
    meaning: "The archive is truncated or damaged.",
    hint: "Use another backup. To check how much of this backup is readable, run relight archive verify. To recover that part, run relight archive convert --salvage.",
  },
  ARCHIVE_UNSUPPORTED: {
    exit: ExitCode.failed,
    meaning: "Unsupported archive format, probably written by a newer nats-server.",
    hint: "Upgrade Relight, or restore this backup with the nats CLI to the server version that created it.",
  },
  BACKUP_NOT_FOUND: {
    exit: ExitCode.failed,
    meaning: "No readable backup was found at this path.",
    hint: "Specify a stream backup directory (with backup.json), an account backup directory, or a .tgz file.",
  },
  BACKUP_INVALID: {
    exit: ExitCode.damaged,
    meaning: "The backup's metadata is missing, inconsistent or incomplete.",
    hint: "Use another backup.",
  },
  BACKUP_EXISTS: {
    exit: ExitCode.failed,
    meaning: "The target directory is not empty.",
    hint: `Choose another directory, or pass ${Flag.force} to replace the existing backup after the new backup is verified.`,
  },
  FILE_SYSTEM: {
    exit: ExitCode.failed,
    meaning: "A file or directory could not be read or written.",
    hint: "Check the path, its permissions and the free disk space.",
  },

  // The repository
  REPOSITORY_NOT_FOUND: {
    exit: ExitCode.noRepository,
    meaning: "No repository was found at this location.",
    hint: hintWith`Check -r or RELIGHT_REPOSITORY. If the repository is on a network share, check that it is mounted. To create a new repository, run: ${suggested`relight init`}`,
  },
  PASSWORD_COMMAND_FAILED: {
    exit: ExitCode.failed,
    meaning: "The repository's password command failed.",
    hint: "Run the password command manually, as the same user, to see its error output.",
  },
  REPOSITORY_EXISTS: {
    exit: ExitCode.failed,
    meaning: "A repository already exists at this location.",
    hint: "Use the existing repository, or choose another location.",
  },
  WRONG_KEY: {
    exit: ExitCode.wrongKey,
    meaning: "Wrong password or identity, or the key is write-only and cannot read messages.",
    hint: `Check ${Flag.passwordFile}, ${Flag.identity} and the RELIGHT_PASSWORD* variables. To list the repository's keys, run relight key list.`,
  },
  NOT_ENCRYPTED: {
    exit: ExitCode.wrongKey,
    meaning: "A password or key was specified, but the repository is not encrypted. No data was written.",
    hint: "Check whether the repository was replaced. To back up without encryption, omit the password or key, and unset the RELIGHT_PASSWORD* variables.",
  },
  REPOSITORY_CHANGED: {
    exit: ExitCode.wrongKey,
    meaning: "The repository at this location is not the one that this host last wrote to. No messages were written.",
    hint: "Find out who replaced the repository. If the change is intended, run the command that the error shows.",
  },
  REPOSITORY_DAMAGED: {
    exit: ExitCode.damaged,
    meaning: "Data in the repository is missing or corrupt.",
    hint: hintWith`To list the affected backups, run: ${suggested`relight verify`}. Other snapshots can still be restored.`,
  },
  HISTORY_DIVERGED: {
    exit: ExitCode.diverged,
    meaning: "A stream has diverged from its last backup: the same sequence numbers now contain different messages.",
    hint: hintWith`Earlier backups are kept. To list losses and recovery commands, run: ${suggested`relight snapshots`}`,
  },
  PACKS_PRUNED: {
    exit: ExitCode.failed,
    meaning: "A concurrent prune deleted data that this backup needed. No snapshot was saved.",
    hint: "Run the backup again to upload the missing data.",
  },
  MESSAGE_NOT_FOUND: {
    exit: ExitCode.failed,
    meaning: "The message, key or object did not exist in the stream at that point in time.",
    hint: hintWith`List the contents with relight ls or relight archive ls. To search all snapshots, run: ${suggested`relight find`}`,
  },
  SITE_NOT_FOUND: {
    exit: ExitCode.usage,
    meaning: "The site was not found in the repository.",
    hint: hintWith`List the sites: ${suggested`relight site ls`}`,
  },
  SITE_UNCLEAR: {
    exit: ExitCode.usage,
    meaning: "The repository contains several sites, and none was specified.",
    hint: hintWith`Specify the site with ${Flag.site}. To list the sites, run: ${suggested`relight site ls`}`,
  },
  ACCOUNT_MISMATCH: {
    exit: ExitCode.failed,
    meaning: "The connected account or JetStream domain does not match the backup's. Nothing was changed.",
    hint: `Pass the ${Flag.context} or ${Flag.creds} of the account that you want to restore into.`,
  },
  SITE_MISMATCH: {
    exit: ExitCode.failed,
    meaning: "The servers do not belong to the specified site or the backup's site. Nothing was changed.",
    hint: hintWith`Check the server URL. To list the sites, run: ${suggested`relight site ls`}`,
  },
  SITE_UNDECIDED: {
    exit: ExitCode.diverged,
    meaning: "Two NATS installations are identified as the same site. Nothing was changed.",
    hint: hintWith`To see the conflict and how to resolve it, run: ${suggested`relight site ls`}`,
  },
  SITE_CHANGED: {
    exit: ExitCode.failed,
    meaning:
      "The site was moved to other servers during the backup, or the URL now points to different servers. The agent and continuous backups restart automatically.",
    hint: hintWith`List the sites: ${suggested`relight site ls`}`,
  },
  SNAPSHOT_NOT_FOUND: {
    exit: ExitCode.failed,
    meaning: "The snapshot was not found, or the ID prefix is ambiguous.",
    hint: hintWith`List the snapshots: ${suggested`relight snapshots`}`,
  },
  BACKUP_EXPIRED: {
    exit: ExitCode.failed,
    meaning:
      "The stream's backup for that snapshot or time was deleted by retention, and no other backup has all its messages.",
    hint: hintWith`Choose another snapshot or time. List the snapshots with: ${suggested`relight snapshots`}`,
  },
  STORE_FAILED: {
    exit: ExitCode.unreachable,
    meaning: "The repository's storage is unreachable or rejected a request.",
    hint: "Check the bucket name, credentials, endpoint and network connection.",
  },
  STORE_DENIED: {
    exit: ExitCode.unreachable,
    meaning: "The repository's storage rejected the credentials or denied access.",
    hint: "Check the storage credentials and their permissions.",
  },
  DELETION_REFUSED: {
    exit: ExitCode.unreachable,
    meaning: "An object could not be deleted because it is locked or the credentials lack delete permission.",
    hint: "Wait for the object lock to expire, or use credentials with delete permission.",
  },
  BUCKET_EXPIRES: {
    exit: ExitCode.failed,
    meaning:
      "A bucket lifecycle rule deletes repository objects by age. This breaks even the latest backup, which depends on older objects.",
    hint: hintWith`Remove the lifecycle rule or limit it to noncurrent versions. Then check for missing data: ${suggested`relight verify`}`,
  },
  BUCKET_NOT_FOUND: {
    exit: ExitCode.unreachable,
    meaning: "The storage bucket does not exist.",
    hint: "Check the bucket name and endpoint, or create the bucket.",
  },
  CLOCKS_DIFFER: {
    exit: ExitCode.failed,
    meaning: "Clock skew was detected between this host, the NATS server and the repository's storage.",
    hint: `Synchronise the clocks. Until then, point-in-time restores (${Flag.at}) can be off by the clock skew.`,
  },
  OBJECT_MISSING: {
    exit: ExitCode.damaged,
    meaning: "An object is missing from the repository.",
    hint: hintWith`To list the affected backups, run: ${suggested`relight verify`}`,
  },
  OBJECT_ARCHIVED: {
    exit: ExitCode.unreachable,
    meaning: "An object is in an archive storage class such as Glacier, and must be retrieved before it can be read.",
    hint: hintWith`Retrieve the archived objects (this takes hours), then retry. To start, run: ${suggested`relight thaw`}`,
  },
  OBJECT_OVERWRITTEN: {
    exit: ExitCode.damaged,
    meaning: "A repository object was overwritten. Relight uses and locks the original version as long as it exists.",
    hint: "Check who has write access to the bucket. Then delete the newer version, or copy the original over it.",
  },
  LOCKS_NOT_RENEWED: {
    exit: ExitCode.incomplete,
    meaning: "The prune completed, but failed to renew the object locks that protect backups from deletion.",
    hint: hintWith`Grant this user permission to read and extend object locks. Before the locks expire, run: ${suggested`relight prune`}`,
  },
  OBJECT_EXISTS: {
    exit: ExitCode.failed,
    meaning: "An object with this name already exists in the repository. It was not overwritten.",
    hint: "Run the command again. Each run uses new object names.",
  },
  LEASE_LOST: {
    exit: ExitCode.locked,
    meaning: "Another agent took over the repository's lease and is now active.",
    hint: "No action is needed. This agent stays on standby until the other agent stops.",
  },

  SIGNATURE_WRONG: {
    exit: ExitCode.damaged,
    meaning: "The drill report's signature is not valid for this repository.",
    hint: "Check the signature for typos. If there are none, the report was not produced by this repository.",
  },

  // The web UI
  NOT_SIGNED_IN: {
    exit: ExitCode.failed,
    meaning: "The web UI requires you to sign in.",
    hint: "Open the URL that `relight web url` prints. If the web UI has users, sign in with a username and password.",
  },
  NOT_ALLOWED: {
    exit: ExitCode.failed,
    meaning: "This action is not allowed in the web UI.",
    hint: "Use the command line, or allow the action in the configuration file.",
  },

  // Restore
  RESTORE_REFUSED: {
    exit: ExitCode.failed,
    meaning: "The restore would fail or lose data, so nothing was changed.",
    hint: "Fix the listed problems, then retry.",
  },
  SHARD_SILENT: {
    exit: ExitCode.locked,
    meaning: "A mirror or sourcing stream was not restored. Its origin stream belongs to a shard that is not running.",
    hint: `Start the missing shard with the same command, then retry. To wait longer, increase ${Flag.waitForShards}.`,
  },
  ORIGIN_NOT_RESTORED: {
    exit: ExitCode.incomplete,
    meaning: "A mirror or sourcing stream was not restored because another shard failed to restore its origin stream.",
    hint: "Fix the failed shard's error and rerun it. Then rerun this shard.",
  },
  RESTORE_FAILED: {
    exit: ExitCode.failed,
    meaning: "The server rejected the restore. The changes were rolled back.",
    hint: "Fix the error that the server reported, then retry.",
  },
  RESTORE_MISMATCH: {
    exit: ExitCode.failed,
    meaning: "The server reported success, but the restored stream does not match the backup.",
    hint: "Review the listed differences before you use the stream.",
  },
  NO_ROOM_LEFT: {
    exit: ExitCode.incomplete,
    meaning: "Some lost messages were not appended because the stream's limits would have evicted live messages.",
    hint: "Raise the stream's limits or wait for free capacity, then rerun the command. No duplicates will be added.",
  },
  CONSUMER_NOT_FOUND: {
    exit: ExitCode.failed,
    meaning: "The backup contains no durable consumer with this name.",
    hint: hintWith`To list the consumers that lost their positions, run: ${suggested`relight undo`}`,
  },
  CONSUMERS_LEFT: {
    exit: ExitCode.incomplete,
    meaning: "The stream is fully restored, but an interrupted undo left a consumer's configuration modified.",
    hint: "To revert the configuration, start the consumer's client and rerun the command.",
  },
  KEYS_LEFT: {
    exit: ExitCode.incomplete,
    meaning: "Some keys or objects were skipped because they changed during the restore or could not be written.",
    hint: "Check the reason listed for each skipped key or object, then rerun the command.",
  },
  PARTIAL: {
    exit: ExitCode.incomplete,
    meaning: "The operation failed for some streams.",
    hint: "Fix the reported errors, then rerun the command for the failed streams.",
  },

  // Recovering a cluster
  PLAN_OUTDATED: {
    exit: ExitCode.incomplete,
    meaning: "The cluster changed after the plan was created, so this step was not run.",
    hint: "Run the command again to create a new plan.",
  },
  STEP_UNVERIFIED: {
    exit: ExitCode.failed,
    meaning: "The cluster accepted a recovery step, but Relight timed out waiting for it to take effect.",
    hint: "Check the cluster with relight cluster status. Then rerun the command to resume.",
  },

  // Local servers (demo, drills, tests)
  SERVER_NOT_FOUND: {
    exit: ExitCode.failed,
    meaning: "No nats-server of this version could be found or downloaded.",
    hint: "Add nats-server to PATH, or set NATS_SERVER to its path.",
  },
  SERVER_START_FAILED: {
    exit: ExitCode.failed,
    meaning: "A local nats-server failed to start.",
    hint: "Check this host's load and free disk space, then retry.",
  },
} as const satisfies Record<string, CatalogueEntry>;

export type ErrorCode = keyof typeof entries;

/** Every entry, with its hint as text. */
export const catalogue = Object.fromEntries(
  Object.entries(entries).map(([code, entry]) => [code, { ...entry, hint: hintText(entry.hint) }]),
) as Readonly<Record<ErrorCode, CatalogueEntry & { readonly hint: string }>>;

export interface RelightErrorOptions {
  /** Details as plain values: stream, path, offset, the server's err_code. */
  readonly context?: Readonly<Record<string, unknown>>;
  readonly cause?: unknown;
  /** Replaces the catalogue's hint when a better one is known. */
  readonly hint?: Hint | string | undefined;
}

/** Kept beside the errors, because users of the library see every field of one. */
const hints = new WeakMap<RelightError, Hint | string>();

/** An error's hint as it was made. `error.hint` is its text. */
export const hintOf = (error: RelightError): Hint | string => hints.get(error) ?? error.hint;

/** Every error that Relight throws on purpose. */
export class RelightError extends Error {
  static override readonly name = "RelightError";
  readonly code: ErrorCode;
  readonly exitCode: ExitCode;
  readonly hint: string;
  readonly context: Readonly<Record<string, unknown>>;

  constructor(code: ErrorCode, message: string, options: RelightErrorOptions = {}) {
    // Errors are also stored, sent as alarms and shown in the web UI, and they repeat what a person has typed.
    super(withoutSecrets(message), options.cause === undefined ? {} : { cause: options.cause });
    this.name = "RelightError";
    this.code = code;
    this.exitCode = catalogue[code].exit;
    const given = options.hint ?? entries[code].hint;
    const hint = typeof given === "string" ? withoutSecrets(given) : given;
    hints.set(this, hint);
    this.hint = hintText(hint);
    this.context = Object.fromEntries(
      Object.entries(options.context ?? {}).map(([key, value]) => [
        key,
        typeof value === "string" ? withoutSecrets(value) : value,
      ]),
    );
  }
}

/**
 * Turns anything that was thrown into an error of the catalogue. Unexpected errors become INTERNAL, with their stack.
 */
export function asRelightError(error: unknown): RelightError {
  if (error instanceof RelightError) return error;
  // This is what a signal throws if it was aborted without a reason.
  if (error instanceof Error && error.name === "AbortError") {
    return new RelightError("CANCELLED", "the operation was cancelled", { cause: error });
  }
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return new RelightError("INTERNAL", text, { cause: error });
}

/** True for an error of Relight; with `code` only for that one. */
export function isRelightError(error: unknown, ...codes: readonly (ErrorCode | undefined)[]): error is RelightError {
  return error instanceof RelightError && (codes[0] === undefined || codes.includes(error.code));
}

/** For `catch`: gives undefined for an error with one of these codes, or with any if none is named. Throws all others. */
export function ignoring(...codes: readonly ErrorCode[]): (error: unknown) => undefined {
  return (error) => {
    if (!isRelightError(error, ...codes)) throw error;
  };
}
