import { asRelightError, ignoring } from "../../errors.ts";
import { accountName } from "../../jetstream/accounts/account-name.ts";
import type { Session } from "../../jetstream/session.ts";
import { siteOf } from "../../jetstream/site-of.ts";
import type { StreamChange } from "../../repository/history/history-record.ts";
import { currentOperation } from "../../repository/history/operation.ts";
import type { Repository } from "../../repository/repository.ts";
import { type RestoredStream, type RestoreRecord, recordRestore } from "../../repository/restores/restore-records.ts";
import { announceRestore, withdrawKilled } from "../../repository/restores/restores-under-way.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { backUpAfterRestore } from "./back-up-restored.ts";

export interface LogOptions extends Context {
  /** The tool name in the snapshot of the restored streams. Undefined: they are not backed up. */
  readonly tool?: string | undefined;
  /** Where restores are recorded. Undefined: nowhere. */
  readonly repository?: Repository | undefined;
  /** Used instead of `repository` by a restore that must store only its record, such as that of a directory. */
  readonly recordIn?: Repository | undefined;
  /** The id of the source site, in a restore across sites. */
  readonly fromSite?: string | undefined;
  /** Its name. */
  readonly fromSiteName?: string | undefined;
  /** Gets one warning if the repository cannot be written. The restore continues. */
  readonly onUnrecorded?: ((warning: string) => void) | undefined;
  readonly onEvent?: ((event: StreamRestoreEvent) => void) | undefined;
}

export interface LoggedStream extends Omit<RestoredStream, "account" | "site"> {
  /** The account that `backups` were taken from. Default: the target account. */
  readonly backupsOf?: string | undefined;
  /** The `takenAt` of the safety snapshots that were fully restored. They always belong to the target account. */
  readonly saved?: readonly string[] | undefined;
  /** If the backups are another stream's, `compared` is about that one, and this about the target's own backups. */
  readonly comparedInTarget?: RestoredStream["compared"];
}

/** Records are batched for this long, so that 1,000 streams need only a few writes. */
const batchMs = 3_000;

/**
 * Records a restore in the repository, so that backups do not mistake it for data loss. A temporary notice announces
 * the streams before they change, and a permanent record says which backups were restored.
 *
 * Writing is best effort: a failure causes one warning. Disposal flushes the records, backs up the restored streams, and
 * withdraws the notices.
 */
export class RestoreLog implements AsyncDisposable {
  readonly #session: Session;
  readonly #options: LogOptions;
  readonly #notices = new ResourceStack();
  readonly #announced = new Set<string>();
  readonly #records: RestoreRecord[] = [];
  readonly #restoredFrom = new Map<string, readonly StreamEntry[]>();
  /** False if the repository may get only the records. */
  readonly #mayBackUp: boolean;
  #account: Promise<string> | undefined;
  #waiting: LoggedStream[] = [];
  #stopTimer: (() => void) | undefined;
  #writing: Promise<void> = Promise.resolve();
  #hasAnnounced = false;
  #hasWarned = false;
  /** By `Clock.monotonic`. */
  #startedAt: number;
  /** From the start of the run until the latest stream was complete. */
  #durationMs = 0;

  constructor(session: Session, options: LogOptions) {
    this.#session = session;
    this.#startedAt = clockOf(options).monotonic();
    const { repository = options.recordIn } = options;
    this.#mayBackUp = options.repository !== undefined;
    const isAcrossSites = repository?.target !== repository;
    const fromSite = isAcrossSites ? repository?.site?.id : options.fromSite;
    const fromSiteName = isAcrossSites ? repository?.site?.name : options.fromSiteName;
    this.#options = { ...options, repository: repository?.target, fromSite, fromSiteName };
  }

  /** Starts the entry in the audit log, or adds to it. The restore does not wait for the write. Never throws. */
  async audit(changes: readonly Pick<StreamChange, "stream" | "text">[]): Promise<void> {
    const operation = currentOperation();
    const { repository, fromSiteName } = this.#options;
    if (!operation || !repository || changes.length === 0) return;
    operation.repository ??= repository;
    const account = await this.account().catch(() => "");
    const summary = fromSiteName && `From the backups of site ${fromSiteName}`;
    operation.begin({ summary, streams: changes.map((change) => ({ account, ...change })) });
  }

  /** Call it before streams are changed. Until the log is disposed, backups do not take their changes for losses. */
  async announce(streams: readonly string[]): Promise<void> {
    // The time that the operator took to confirm the plan is not part of the restore.
    if (!this.#hasAnnounced) this.#startedAt = clockOf(this.#options).monotonic();
    await this.#announce(streams, this.#notices);
    for (const stream of streams) this.#announced.add(stream);
  }

  /** Like {@link announce}, for a caller that backs the streams up itself afterwards. */
  async announceUntilDisposed(streams: readonly string[]): Promise<AsyncDisposable> {
    const notices = new ResourceStack();
    await this.#announce(streams, notices);
    return notices;
  }

  async #announce(streams: readonly string[], notices: ResourceStack): Promise<void> {
    if (streams.length === 0) return;
    const isFirst = !this.#hasAnnounced;
    this.#hasAnnounced = true;
    await this.#write(async (repository, target) => {
      // Removes the notices of killed runs. If this fails, they expire.
      if (isFirst) await withdrawKilled(repository, { ...target, streams }).catch(ignoring());
      notices.use(await announceRestore(repository, { ...target, streams }, this.#options));
    });
  }

  /** The repository that gets the records. It is opened for the target site. */
  get targetRepository(): Repository | undefined {
    return this.#options.repository;
  }

  /** The same, unless the backups are from another site. */
  get ownRepository(): Repository | undefined {
    return this.#options.fromSite === undefined ? this.#options.repository : undefined;
  }

  /** The account that is restored into. Unlike the other methods, it throws the errors of the API. */
  account(): Promise<string> {
    this.#account ??= accountName(this.#session.api);
    return this.#account;
  }

  /** Call it when a stream is complete. `backups`: see `unchangedBackups`. */
  add(restored: LoggedStream, backups?: readonly StreamEntry[]): void {
    if (!this.#options.repository) return;
    if (backups) this.#restoredFrom.set(restored.stream, backups);
    else this.#restoredFrom.delete(restored.stream);
    this.#waiting.push(restored);
    this.#durationMs = Math.round(clockOf(this.#options).monotonic() - this.#startedAt);
    this.#stopTimer ??= clockOf(this.#options).after(batchMs, () => this.#flush());
  }

  /** Flushes the records. Returns whether all of them are stored in a repository. */
  async settled(): Promise<boolean> {
    this.#flush();
    await this.#writing;
    return this.#options.repository !== undefined && !this.#hasWarned;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.settled();
    // The notices stay until then, so that a concurrent backup leaves these streams to this one.
    await this.#backUp();
    await this.#notices.disposeAsync();
  }

  async #backUp(): Promise<void> {
    const { repository, tool, signal, onUnrecorded, onEvent } = this.#options;
    const records = this.#records.splice(0);
    if (!repository || !this.#mayBackUp || tool === undefined || records.length === 0 || signal?.aborted) return;
    try {
      const restores = { records, restoredFrom: this.#restoredFrom, tool };
      await backUpAfterRestore({ signal, onEvent }, this.#session, repository, restores);
    } catch (error) {
      const reason = signal?.aborted ? "cancelled" : asRelightError(error).message;
      onUnrecorded?.(
        `the backup after the restore failed (${reason}). Run a backup, so that "latest" has the restored state`,
      );
    }
  }

  #flush(): void {
    this.#stopTimer?.();
    this.#stopTimer = undefined;
    this.#writing = this.#writing.then(() => this.#writeBatch());
  }

  async #writeBatch(): Promise<void> {
    const streams = this.#waiting.splice(0);
    if (streams.length === 0) return;
    // A notice prevents a race: a concurrent backup could miss the record, and the loss would stay open.
    const unannounced = streams
      .filter(({ stream, action }) => action !== "create" && !this.#announced.has(stream))
      .map(({ stream }) => stream);
    await using _notices = await this.announceUntilDisposed(unannounced);
    await this.#write(async (repository, target) => {
      const records = streams.map((stream) => toRecord(stream, target, this.#options.fromSite));
      const written = await recordRestore(repository, records, { durationMs: this.#durationMs });
      for (const record of written) this.#records.push(record);
    });
  }

  async #write(write: (repository: Repository, target: RecordTarget) => Promise<void>): Promise<void> {
    const { repository, onUnrecorded } = this.#options;
    if (!repository) return;
    const { api } = this.#session;
    try {
      await write(repository, { account: await this.account(), site: repository.site ? [] : siteOf(api) });
    } catch (error) {
      const { code, message, hint } = asRelightError(error);
      // Only a refusal keeps its hint. Other hints may advise a repeat, although the restore has not failed.
      const reason = code === "STORE_DENIED" ? `${message}. ${hint.replace(/\.$/, "")}` : message;
      if (!this.#hasWarned)
        onUnrecorded?.(
          `failed to record the restore in the repository, so the next backup may report it as data loss: ${reason}`,
        );
      this.#hasWarned = true;
    }
  }
}

interface RecordTarget {
  readonly account: string;
  readonly site: readonly string[];
}

/** `backups` closes losses of the target stream, so it must not list backups of another account or site. */
function toRecord(logged: LoggedStream, target: RecordTarget, sourceSite: string | undefined): RestoredStream {
  const { backupsOf: sourceAccount = target.account, saved = [], comparedInTarget, ...restored } = logged;
  const isSameAccount = sourceAccount === target.account;
  const backups = isSameAccount ? restored.backups : [];
  const origin = isSameAccount ? {} : { fromAccount: sourceAccount, fromAccountBackups: restored.backups };
  // Another stream's entries name backups that the target does not have.
  const isOwnStream = isSameAccount && sourceSite === undefined && restored.copyOf === undefined;
  const skipping = isOwnStream && restored.skipping?.length ? restored.skipping : undefined;
  const record = { ...restored, ...target, ...origin, skipping };
  const compared = comparedInTarget ?? restored.compared;
  if (sourceSite === undefined) return { ...record, backups: [...backups, ...saved], compared, fromSite: undefined };
  const fromSite = { id: sourceSite, backups, compared: restored.compared };
  return { ...record, backups: saved, compared: comparedInTarget, fromSite };
}
