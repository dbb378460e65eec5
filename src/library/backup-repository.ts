import { brokenObjectWarnings, objectListFor } from "../archive/read/bucket-content.ts";
import { type ArchivedMessage, copiedMessages } from "../archive/read/message-source.ts";
import { backupToRepository } from "../backup/repository/backup-to-repository.ts";
import { RelightError } from "../errors.ts";
import { openSettingsSession } from "../jetstream/connection/connect.ts";
import {
  type ConnectionFlags,
  resolveConnectionSettings,
} from "../jetstream/connection/resolve-connection-settings.ts";
import type { Session } from "../jetstream/session.ts";
import type { Unlock } from "../repository/packs/keys.ts";
import { Repository } from "../repository/repository.ts";
import { type ForgetPolicy, forgetSnapshots } from "../repository/retention/forget.ts";
import { defaultGraceMs, pruneRepository } from "../repository/retention/prune.ts";
import type { StreamEntry, Unexpected } from "../repository/snapshots/snapshot.ts";
import { storeAsOf } from "../repository/store/store-as-of.ts";
import { openStore, type StoreSettings } from "../repository/store/store-kinds.ts";
import type { Damage } from "../repository/verify/findings.ts";
import { verifyAndReport } from "../repository/verify/verify-repository.ts";
import { chooseBackups, optionsToRestore } from "../restore/choose/choose-backups.ts";
import { restoreStreams } from "../restore/restore-streams.ts";
import { statesOf } from "../source/choose-state.ts";
import { streamSource } from "../source/repository-source.ts";
import { selectStreams } from "../source/select-streams.ts";

/** The credentials for a repository: a password or secret age keys. An unencrypted repository needs neither. */
export interface OpenOptions extends Unlock, StoreSettings {
  /** Opens a bucket with versions as it was at this time, read-only. */
  readonly asOf?: Date | undefined;
}

/** "latest", the id of a snapshot or a unique part of it, or a time as the commands take it: "10m ago". */
export type Moment = Date | string;

export interface BackupOptions {
  /** Default: all streams of the account. */
  readonly streams?: readonly string[] | undefined;
  readonly exclude?: readonly string[] | undefined;
  /** Streams that are purged on purpose: that is not reported as a loss. */
  readonly expectPurges?: readonly string[] | undefined;
  /** Every stored message is compared with the server once in this time. Default: a week. 0: in this backup. */
  readonly compareWithinMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface BackupRun {
  /** The id of the new snapshot. */
  readonly snapshot: string;
  /** How many bytes the backup added to the repository. */
  readonly addedBytes: number;
  /** Streams that failed, vanished, or diverged from their last backup. Their earlier backups are kept. */
  readonly unexpected: readonly Unexpected[];
}

/** A stream at the time of its backup. */
export type StreamBackup = Pick<
  StreamEntry,
  "account" | "stream" | "messages" | "lastSequence" | "takenAt" | "vanishedAt"
>;

export interface ReadOptions {
  /** Default: "latest". */
  readonly at?: Moment | undefined;
  /** Called for each way in which the result may differ from the stream at that moment. */
  readonly onWarning?: ((warning: { readonly stream: string; readonly text: string }) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface RestoreOptions extends ReadOptions {
  /** Names such as "ORDERS" or "APP/ORDERS". Default: all streams. */
  readonly streams?: readonly string[] | undefined;
  /** A new name for the restored stream. Exactly one stream must be selected. */
  readonly as?: string | undefined;
}

/** An open repository. */
export class BackupRepository {
  readonly #repository: Repository;

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /**
   * Backs up streams of an account. A failed stream is listed in `unexpected`, and does not stop the others.
   *
   * Throws CONNECT_FAILED, AUTH_FAILED, NO_STREAMS, CANCELLED and the store's errors.
   */
  async backup(server: ConnectionFlags, options: BackupOptions = {}): Promise<BackupRun> {
    await using session = await connectTo(server, options.signal);
    const { snapshot } = await backupToRepository(this.#repository, session, { ...options, tool });
    const { id, addedBytes, unexpected } = snapshot;
    return { snapshot: id, addedBytes, unexpected };
  }

  /** The backup runs, oldest first. */
  async snapshots(): Promise<readonly { readonly id: string; readonly time: Date }[]> {
    return (await this.#repository.snapshots()).map(({ id, time }) => ({ id, time }));
  }

  /** Lists the streams at a moment, including those that had vanished by then. Throws SNAPSHOT_NOT_FOUND. */
  async streams(at: Moment = "latest"): Promise<readonly StreamBackup[]> {
    const states = await statesOf(this.#repository, momentOf(at));
    return [...states.values()].map(
      ({ entry: { record: _record, packs: _packs, beforeLosses: _losses, isSafety: _safety, ...entry } }) => entry,
    );
  }

  /**
   * Yields the messages of a stream in ascending order.
   * Throws STREAM_NOT_FOUND, SNAPSHOT_NOT_FOUND, WRONG_KEY, REPOSITORY_DAMAGED, CANCELLED.
   */
  async *readMessages(
    stream: string,
    { at = "latest", signal, onWarning }: ReadOptions = {},
  ): AsyncGenerator<ArchivedMessage> {
    for (const state of await selectStreams(this.#repository, { ...momentOf(at), streams: [stream] })) {
      const { read, config, warnings } = await streamSource(this.#repository, state);
      const warn = (text: string): void => onWarning?.({ stream: state.entry.stream, text });
      warnings.forEach(warn);
      const objects = onWarning && objectListFor(config);
      for await (const messages of copiedMessages(read, { signal })) {
        for (const message of messages) objects?.add(message);
        yield* messages;
      }
      brokenObjectWarnings(objects?.objects()).forEach(warn);
    }
  }

  /**
   * Restores streams and compares them with the repository. The streams must not exist on the server.
   *
   * If a stream fails, the others are still restored, and its error is thrown. Also throws CONNECT_FAILED, AUTH_FAILED,
   * CANCELLED and the errors of `readMessages`.
   */
  async restore(server: ConnectionFlags, options: RestoreOptions = {}): Promise<void> {
    const { at = "latest", streams = [], as, signal, onWarning } = options;
    await using session = await connectTo(server, signal);
    const chosen = await chooseBackups(this.#repository, session, { ...momentOf(at), purpose: "restore", streams });
    const { states } = chosen;
    if (as !== undefined && states.length !== 1) {
      throw new RelightError("USAGE", `"as" needs exactly one stream, but ${states.length} are selected`, {
        hint: "Name one in `streams`.",
      });
    }
    const results = await restoreStreams(session, {
      ...(await optionsToRestore(this.#repository, chosen)),
      ifExists: "fail",
      as,
      tool,
      signal,
      onUnrecorded: (text) => onWarning?.({ stream: states[0]?.entry.stream ?? "", text }),
    });
    for (const { stream, plan } of results) for (const text of plan?.warnings ?? []) onWarning?.({ stream, text });
    for (const result of results) if ("error" in result) throw result.error;
  }

  /**
   * Checks the catalogue for damage. With `readData`, it also checks every message. If it finds none, but could not read
   * everything, it throws OBJECT_ARCHIVED or the store's error.
   */
  async verify({
    readData = false,
    signal,
  }: {
    readonly readData?: boolean;
    readonly signal?: AbortSignal;
  } = {}): Promise<readonly Damage[]> {
    const { damages, unavailable: [first] = [] } = await verifyAndReport(this.#repository, {
      share: readData ? 1 : 0,
      signal,
    });
    // An empty list must mean that all is well.
    if (first && damages.length === 0) throw new RelightError(first.code, first.text, { hint: first.hint });
    return damages;
  }

  /** Deletes the snapshots that the policy does not keep; returns their ids. The last backup of every stream stays. */
  async forget(policy: ForgetPolicy): Promise<readonly string[]> {
    const decisions = await forgetSnapshots(this.#repository, policy);
    return decisions.filter(({ reasons }) => reasons.length === 0).map(({ snapshot }) => snapshot.id);
  }

  /** Deletes data that no snapshot has needed for a day. Returns the number of bytes freed. Throws LOCKS_NOT_RENEWED. */
  async prune(): Promise<number> {
    const { deleted, lockFailure } = await pruneRepository(this.#repository, { graceMs: defaultGraceMs });
    if (lockFailure) throw lockFailure;
    return deleted.bytes;
  }
}

/**
 * Opens a repository that `relight init` has made. `place` is what `--repository` takes.
 *
 * Throws REPOSITORY_NOT_FOUND, WRONG_KEY, REPOSITORY_DAMAGED, STORE_FAILED, STORE_DENIED and BUCKET_NOT_FOUND.
 */
export async function openRepository(place: string, options: OpenOptions = {}): Promise<BackupRepository> {
  const store = await openStore(place, options);
  return new BackupRepository(await Repository.open(options.asOf ? storeAsOf(store, options.asOf) : store, options));
}

/** The tool name that is recorded in snapshots. */
const tool = "relight/repository";

const connectTo = (server: ConnectionFlags, signal: AbortSignal | undefined): Promise<Session> =>
  openSettingsSession(resolveConnectionSettings(server), { signal });

const momentOf = (at: Moment): { readonly snapshot: string; readonly at?: Date } =>
  typeof at === "string" ? { snapshot: at } : { snapshot: "latest", at };
