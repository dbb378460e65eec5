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
    meaning: "The command line, or an option of the library, is invalid.",
    hint: "Run the command with --help to see its options.",
  },
  CANCELLED: {
    exit: ExitCode.cancelled,
    meaning: "The operation was cancelled. Its unfinished result was removed, or the message names it.",
    hint: "Run the command again.",
  },
  LOCKED: {
    exit: ExitCode.locked,
    meaning: "Another run of Relight is working on the same cluster or file.",
    hint: "Wait until the other run has ended, then run the command again.",
  },
  INTERNAL: {
    exit: ExitCode.failed,
    meaning: "Relight reached a state that should be impossible.",
    hint: "Report this as a bug, with the command and the message.",
  },
  CONFIGURATION_INVALID: {
    exit: ExitCode.usage,
    meaning: "The agent's configuration has errors. The message names their lines and columns.",
    hint: hintWith`Correct these lines. All keys are explained by: ${suggested`relight agent example`}`,
  },

  // Connecting
  CONNECT_FAILED: {
    exit: ExitCode.unreachable,
    meaning: "No NATS server could be reached at the given address.",
    hint: `Check ${Flag.server}, the context or NATS_URL, and that the server is running.`,
  },
  AUTH_FAILED: {
    exit: ExitCode.unreachable,
    meaning: "The server refused the credentials.",
    hint: `Check ${Flag.creds}, ${Flag.nkey}, ${Flag.user} and ${Flag.password}, ${Flag.token}, or the context. If the servers have an auth callout, check that too.`,
  },
  PERMISSION_DENIED: {
    exit: ExitCode.unreachable,
    meaning: "The user has no permission for a subject that this operation needs.",
    hint: "Allow this user the subject in the message, or use credentials with access to the JetStream API.",
  },
  CONTEXT_INVALID: {
    exit: ExitCode.usage,
    meaning: "The NATS context does not exist or is invalid.",
    hint: "Choose another context: ls ~/.config/nats/context",
  },
  CREDENTIALS_INVALID: {
    exit: ExitCode.usage,
    meaning: "A credentials file, key or certificate is missing, unreadable or invalid.",
    hint: "Correct the file in the message, or the flag, variable or context that names it.",
  },
  KEY_UNSUPPORTED: {
    exit: ExitCode.usage,
    meaning: "A user or an account has a post-quantum key, as nats-server 2.15.4 allows. Relight cannot sign with it.",
    hint: "Give Relight a user with an Ed25519 key, or an Ed25519 signing key of the account. The account's other keys can stay.",
  },
  NO_CREDENTIALS: {
    exit: ExitCode.unreachable,
    meaning: "Relight has no user for an account, or the server has put its user into another one.",
    hint: `Put a signing key of the account below ${Flag.signingKeys}, or use ${Flag.credentialsCommand} or ${Flag.accountCreds}.`,
  },
  SITE_INCOMPLETE: {
    exit: ExitCode.incomplete,
    meaning: "A server does not answer the system account, or an account does not list one of its streams.",
    hint: hintWith`Bring the server back, or remove it from its cluster. See what is wrong with: ${suggested`relight cluster status`}`,
  },
  JETSTREAM_UNAVAILABLE: {
    exit: ExitCode.unreachable,
    meaning: "JetStream does not answer, or is disabled for this account.",
    hint: `Enable JetStream on the server and for the account, or correct ${Flag.jsDomain} and ${Flag.jsApiPrefix}.`,
  },
  TIMEOUT: {
    exit: ExitCode.unreachable,
    meaning: "No answer came in time. The server may have done the request all the same.",
    hint: `Check the current state before you run the command again. On a slow connection, increase ${Flag.timeout}.`,
  },
  API_ERROR: {
    exit: ExitCode.failed,
    meaning: "The JetStream API answered with an error.",
    hint: "Correct what the server describes in the message, then run the command again.",
  },
  CONNECTION_LOST: {
    exit: ExitCode.unreachable,
    meaning: "The connection was lost during the operation.",
    hint: "Run the command again. Nothing unproven counts as a backup.",
  },

  // Streams
  STREAM_NOT_FOUND: {
    exit: ExitCode.failed,
    meaning: "The account has no stream with this name.",
    hint: hintWith`Choose one of the account's streams: ${suggested`relight stream ls`}`,
  },
  NO_STREAMS: {
    exit: ExitCode.failed,
    meaning: "The account has no streams, so nothing was backed up. Wrong credentials look the same.",
    hint: `Check the credentials, the context and ${Flag.jsDomain}. If the account should be empty, pass ${Flag.allowEmpty}.`,
  },
  STREAM_EXISTS: {
    exit: ExitCode.failed,
    meaning: "A stream with this name exists already.",
    hint: `Pass ${Flag.ifExists} skip to keep it, or ${Flag.ifExists} replace to replace it after a safety backup.`,
  },
  STREAM_NOT_LOADED: {
    exit: ExitCode.failed,
    meaning:
      "The server failed to load the stream at startup. Its files are still on disk, and a restore would overwrite them.",
    hint: loadFailureHint([]),
  },
  STREAM_OFFLINE: {
    exit: ExitCode.unreachable,
    meaning: "The stream has no leader: too few of its replicas are running.",
    hint: "Start its servers, then run the command again. If they will not come back, run relight cluster plan.",
  },

  // Snapshot
  SNAPSHOT_FAILED: {
    exit: ExitCode.failed,
    meaning: "The server ended the snapshot with an error.",
    hint: "Correct what the server describes in the message; its log may say more.",
  },
  NOT_FOLLOWED: {
    exit: ExitCode.incomplete,
    meaning: "A follower has not stored the last changes of some streams. The message says why.",
    hint: "Read the follower's log. The next backup stores what the streams still have then.",
  },
  SNAPSHOT_STALLED: {
    exit: ExitCode.failed,
    meaning: "The server stopped sending, or stopped waiting for acknowledgements.",
    hint: `Use a smaller ${Flag.windowSize} and ${Flag.chunkSize}, or a faster connection to the server.`,
  },
  SNAPSHOT_INCOMPLETE: {
    exit: ExitCode.failed,
    meaning: "The snapshot ended, but a part of the stream is missing.",
    hint: "Run the backup again. If the stream quickly removes messages because of its limits, choose a quieter time.",
  },
  SNAPSHOT_UNSUPPORTED: {
    exit: ExitCode.failed,
    meaning:
      "The server cannot make a snapshot of this stream, or its messages may be too large for a leaf connection.",
    hint: "Upgrade to nats-server 2.15 or newer, which can back up streams in memory.",
  },
  SOURCE_CHANGED: {
    exit: ExitCode.failed,
    meaning: "During the backup the stream was deleted or created again, or its leader changed.",
    hint: "Run the backup again.",
  },

  // Archives and directories
  ARCHIVE_DAMAGED: {
    exit: ExitCode.damaged,
    meaning: "The archive is truncated or damaged.",
    hint: "Use another backup. To see what of this one is readable, run relight archive verify; to save that part, relight archive convert --salvage.",
  },
  ARCHIVE_UNSUPPORTED: {
    exit: ExitCode.failed,
    meaning: "The archive has a format that this release cannot read. A newer nats-server has probably written it.",
    hint: "Keep this backup, and upgrade Relight. Until then, restore it with the nats CLI to the server version that made it.",
  },
  BACKUP_NOT_FOUND: {
    exit: ExitCode.failed,
    meaning: "The path has no backup that Relight can read.",
    hint: "Name a directory with backup.json and an archive, a directory of such directories, or a .tgz.",
  },
  BACKUP_INVALID: {
    exit: ExitCode.damaged,
    meaning: "The backup's description is missing, contradictory or incomplete.",
    hint: "Use another backup.",
  },
  BACKUP_EXISTS: {
    exit: ExitCode.failed,
    meaning: "The target directory is not empty.",
    hint: `Choose another directory, or pass ${Flag.force} to replace the old backup once the new one is proven.`,
  },
  FILE_SYSTEM: {
    exit: ExitCode.failed,
    meaning: "A file or directory could not be read or written.",
    hint: "Check the path, its permissions and the free space.",
  },

  // The repository
  REPOSITORY_NOT_FOUND: {
    exit: ExitCode.noRepository,
    meaning: "There is no repository at this address.",
    hint: hintWith`Check -r or RELIGHT_REPOSITORY. To make a new one: ${suggested`relight init`}.`,
  },
  PASSWORD_COMMAND_FAILED: {
    exit: ExitCode.failed,
    meaning: "The command that prints the repository's password has failed.",
    hint: "Run that command by hand, as the same user, to see why.",
  },
  REPOSITORY_EXISTS: {
    exit: ExitCode.failed,
    meaning: "There is a repository at this address already.",
    hint: "Use it, or choose another address.",
  },
  WRONG_KEY: {
    exit: ExitCode.wrongKey,
    meaning: "No key of the repository opens with this password or identity, or the key may not read messages.",
    hint: `Check ${Flag.passwordFile}, ${Flag.identity} and RELIGHT_PASSWORD. relight key list shows the keys.`,
  },
  NOT_ENCRYPTED: {
    exit: ExitCode.wrongKey,
    meaning: "A key is given, but the repository is not encrypted. Nothing was stored in it.",
    hint: "Find out whether somebody has replaced the repository. To store messages unencrypted, give no key.",
  },
  REPOSITORY_DAMAGED: {
    exit: ExitCode.damaged,
    meaning: "Something in the repository is missing or is not what was written.",
    hint: hintWith`See what is affected with: ${suggested`relight verify`}. Snapshots that do not need it still restore.`,
  },
  HISTORY_DIVERGED: {
    exit: ExitCode.diverged,
    meaning: "A stream has other messages under the same sequences than at the last backup.",
    hint: hintWith`Its earlier backups are kept. See the losses, and how to undo them: ${suggested`relight snapshots`}`,
  },
  PACKS_PRUNED: {
    exit: ExitCode.failed,
    meaning: "A prune deleted something while a backup ran that still needed it. Nothing was committed.",
    hint: "Run the backup again: it stores what is missing.",
  },
  MESSAGE_NOT_FOUND: {
    exit: ExitCode.failed,
    meaning: "The stream had no such message, key or object at that moment.",
    hint: hintWith`List what there is with relight ls or relight archive ls. To search all snapshots: ${suggested`relight find`}`,
  },
  SITE_NOT_FOUND: {
    exit: ExitCode.usage,
    meaning: "The repository has no site of this name.",
    hint: hintWith`List them with: ${suggested`relight site ls`}`,
  },
  SITE_UNCLEAR: {
    exit: ExitCode.usage,
    meaning: "The repository has several sites, and nothing tells which one is meant.",
    hint: hintWith`Add ${Flag.site} and a name. To see the sites: ${suggested`relight site ls`}`,
  },
  ACCOUNT_MISMATCH: {
    exit: ExitCode.failed,
    meaning:
      "The connection leads to another account or JetStream domain than the backup is from. Nothing was changed.",
    hint: `Pass the ${Flag.context} or ${Flag.creds} of the account that you want to restore into.`,
  },
  SITE_MISMATCH: {
    exit: ExitCode.failed,
    meaning:
      "The servers are another site than the one that was named, or that the backups are from. Nothing was changed.",
    hint: hintWith`Check the address of the servers. To see the sites: ${suggested`relight site ls`}`,
  },
  SITE_UNDECIDED: {
    exit: ExitCode.diverged,
    meaning: "Two sets of servers claim to be one site, and the command would have to choose. Nothing was changed.",
    hint: hintWith`See the question, and the commands that answer it: ${suggested`relight site ls`}`,
  },
  SITE_CHANGED: {
    exit: ExitCode.failed,
    meaning:
      "The site has moved during a backup, or the address leads to other servers. An agent or a follower begins anew by itself.",
    hint: hintWith`To see the sites: ${suggested`relight site ls`}`,
  },
  SNAPSHOT_NOT_FOUND: {
    exit: ExitCode.failed,
    meaning: "The repository has no such snapshot, or several match.",
    hint: hintWith`List them with: ${suggested`relight snapshots`}`,
  },
  BACKUP_EXPIRED: {
    exit: ExitCode.failed,
    meaning: "Retention has removed the stream's backup from that snapshot, or all of its backups up to that time.",
    hint: hintWith`Choose another snapshot or time. List the snapshots with: ${suggested`relight snapshots`}`,
  },
  STORE_FAILED: {
    exit: ExitCode.unreachable,
    meaning: "The place that the repository is stored in does not answer, or refuses.",
    hint: "Check the bucket, the credentials, the store's address and the network. The store's own words are in the message.",
  },
  STORE_DENIED: {
    exit: ExitCode.unreachable,
    meaning: "The repository's store does not accept the credentials, or they do not permit what is needed.",
    hint: "Check the store's credentials, and what they permit.",
  },
  DELETION_REFUSED: {
    exit: ExitCode.unreachable,
    meaning: "The repository's store keeps an object, because it is locked or this user may not delete it.",
    hint: "Wait until the lock has ended, or use credentials that may delete.",
  },
  BUCKET_EXPIRES: {
    exit: ExitCode.failed,
    meaning:
      "A lifecycle rule of the storage bucket deletes the repository's objects by their age. Even the newest backup needs old ones.",
    hint: hintWith`Limit the rule to noncurrent versions, or remove it. Then see whether something is missing: ${suggested`relight verify`}`,
  },
  BUCKET_NOT_FOUND: {
    exit: ExitCode.unreachable,
    meaning: "There is no storage bucket of this name.",
    hint: "Correct the name, or create the bucket. If it exists elsewhere, correct the store's address.",
  },
  CLOCKS_DIFFER: {
    exit: ExitCode.failed,
    meaning: "The clocks of this computer, the server and the repository's store do not agree.",
    hint: `Synchronise them. Until then a restore to a moment (${Flag.at}) can miss it by as much.`,
  },
  OBJECT_MISSING: {
    exit: ExitCode.damaged,
    meaning: "The repository's store does not have an object that should be there.",
    hint: hintWith`See what is affected with: ${suggested`relight verify`}.`,
  },
  OBJECT_ARCHIVED: {
    exit: ExitCode.unreachable,
    meaning:
      "The store has moved an object to an archive tier, such as Glacier. It is not damaged, but must be thawed.",
    hint: hintWith`Thaw what is archived, which takes hours, and then try again: ${suggested`relight thaw`}`,
  },
  OBJECT_OVERWRITTEN: {
    exit: ExitCode.damaged,
    meaning:
      "Somebody has put another version over an object. Relight reads and locks the original while the store has it.",
    hint: "Find out who can write to the store. Then delete the newer version, or copy the original over it.",
  },
  LOCKS_NOT_RENEWED: {
    exit: ExitCode.incomplete,
    meaning: "A prune has done its other work, but could not renew the locks that keep backups from being deleted.",
    hint: hintWith`Allow this user to read and extend the store's locks. Then, before they end, run: ${suggested`relight prune`}`,
  },
  OBJECT_EXISTS: {
    exit: ExitCode.failed,
    meaning: "The repository's store has an object of this name already; it was not replaced.",
    hint: "Run the command again: each run uses new names.",
  },
  LEASE_LOST: {
    exit: ExitCode.locked,
    meaning: "Another agent has taken over the work on this repository.",
    hint: "Nothing has to be done: this agent waits until the other one ends.",
  },

  SIGNATURE_WRONG: {
    exit: ExitCode.damaged,
    meaning: "The signature of a drill's report is not the one that the repository makes for it.",
    hint: "Compare it with the paper, letter by letter. If it is the same, the paper is not from this repository.",
  },

  // The web UI
  NOT_SIGNED_IN: {
    exit: ExitCode.failed,
    meaning: "The web UI is only for people who sign in.",
    hint: "Sign in with a name and a password. `relight web user` makes users.",
  },
  NOT_ALLOWED: {
    exit: ExitCode.failed,
    meaning: "The web UI does not do this for whoever asked.",
    hint: "Use the command line, or permit it in the configuration.",
  },

  // Restore
  RESTORE_REFUSED: {
    exit: ExitCode.failed,
    meaning: "This restore would fail or lose data, so nothing was changed.",
    hint: "Follow the hint that is listed with each reason.",
  },
  SHARD_SILENT: {
    exit: ExitCode.locked,
    meaning: "A mirror or source was not restored, because the shard that restores its origin is not running.",
    hint: `Start that shard with the same command, and run this one again. ${Flag.waitForShards} sets how long it waits.`,
  },
  ORIGIN_NOT_RESTORED: {
    exit: ExitCode.incomplete,
    meaning: "A mirror or source was not restored, because another shard has failed to restore its origin.",
    hint: "Correct what that shard has reported. Then run it again, and this one too.",
  },
  RESTORE_FAILED: {
    exit: ExitCode.failed,
    meaning: "The server refused the restore. What this run had created was removed.",
    hint: "Correct what the server describes in the message, then run the command again.",
  },
  RESTORE_MISMATCH: {
    exit: ExitCode.failed,
    meaning: "The server reported success, but the stream differs from the archive.",
    hint: "Look at the differences in the message before you use the stream.",
  },
  NO_ROOM_LEFT: {
    exit: ExitCode.incomplete,
    meaning: "An append has left old messages out, because they would have pushed live ones out. The others are back.",
    hint: "Raise the stream's limits, or wait until it has room. Then run the same command again: it adds nothing twice.",
  },
  CONSUMER_NOT_FOUND: {
    exit: ExitCode.failed,
    meaning: "The backup has no durable consumer with this name.",
    hint: hintWith`See which consumers have lost their positions: ${suggested`relight undo`}`,
  },
  CONSUMERS_LEFT: {
    exit: ExitCode.incomplete,
    meaning: "The stream lacks nothing, but a consumer still has the settings that a killed swap gave it.",
    hint: "See that its worker runs, and run the same command again.",
  },
  KEYS_LEFT: {
    exit: ExitCode.incomplete,
    meaning:
      "Some keys or objects were left alone: they changed meanwhile, or cannot be written. The others are written.",
    hint: "Look at the reason that is listed with each, then run the same command again.",
  },
  PARTIAL: {
    exit: ExitCode.incomplete,
    meaning: "Some of the streams succeeded and some failed.",
    hint: "Correct the failures in the report, then run the command again for those streams.",
  },

  // Recovering a cluster
  PLAN_OUTDATED: {
    exit: ExitCode.incomplete,
    meaning: "The cluster has changed since the plan was made, so this step was not done.",
    hint: "Run the command again: it makes a new plan.",
  },
  STEP_UNVERIFIED: {
    exit: ExitCode.failed,
    meaning: "The cluster accepted a step of the recovery, but its effect was not seen in time.",
    hint: "Check the cluster with relight cluster status. Then run relight cluster apply again; it continues from there.",
  },

  // Local servers (demo, drills, tests)
  SERVER_NOT_FOUND: {
    exit: ExitCode.failed,
    meaning: "No nats-server of this version could be found or downloaded.",
    hint: "Put nats-server on PATH, or set NATS_SERVER to its path.",
  },
  SERVER_START_FAILED: {
    exit: ExitCode.failed,
    meaning: "A local nats-server did not start.",
    hint: "Correct what its last log lines in the message describe.",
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
    return new RelightError("CANCELLED", "Relight was stopped before it had finished", { cause: error });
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
