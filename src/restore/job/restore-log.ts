import { asRelightError, ignoring } from "../../errors.ts";
import { accountName } from "../../jetstream/accounts/account-name.ts";
import type { Session } from "../../jetstream/session.ts";
import { siteOf } from "../../jetstream/site-of.ts";
import type { Repository } from "../../repository/repository.ts";
import { type RestoredStream, recordRestore } from "../../repository/restores/restore-records.ts";
import { announceRestore, withdrawKilled } from "../../repository/restores/restores-under-way.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { ResourceStack } from "../../system/resource-stack.ts";

export interface LogOptions extends Pick<Context, "clock"> {
  /** Where restores are recorded. Undefined: nowhere. */
  readonly repository?: Repository | undefined;
  /** The same, for a restore that must keep nothing else there. */
  readonly recordIn?: Repository | undefined;
  /** The id of the site that the backups are from, if that is another one. */
  readonly fromSite?: string | undefined;
  /** Gets one warning if the repository cannot be written. The restore goes on. */
  readonly onUnrecorded?: ((warning: string) => void) | undefined;
}

export interface LoggedStream extends Omit<RestoredStream, "account" | "site"> {
  /** The account that `backups` are of, if it may be another one. */
  readonly backupsOf?: string | undefined;
  /** The `takenAt` of safety snapshots that it brought back whole. They are always of the restored account. */
  readonly saved?: readonly string[] | undefined;
}

/** Streams that are complete within this time share a report, so that 1,000 streams need only a few. */
const gatherMs = 3_000;

/** Tells the repository what one run restores. No method throws. Disposing it writes what is left. */
export class RestoreLog implements AsyncDisposable {
  readonly #session: Session;
  readonly #options: LogOptions;
  readonly #notices = new ResourceStack();
  readonly #announced = new Set<string>();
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
    const fromSite = repository?.target === repository ? options.fromSite : repository?.site?.id;
    this.#options = { ...options, repository: repository?.target, fromSite };
  }

  /** Call it before streams are changed. Until the log is disposed, backups do not take their changes for losses. */
  async announce(streams: readonly string[]): Promise<void> {
    // The time that the operator took to confirm the plan is not part of the restore.
    if (!this.#hasAnnounced) this.#startedAt = clockOf(this.#options).monotonic();
    await this.#announce(streams, this.#notices);
    for (const stream of streams) this.#announced.add(stream);
  }

  async #announce(streams: readonly string[], notices: ResourceStack): Promise<void> {
    if (streams.length === 0) return;
    const isFirst = !this.#hasAnnounced;
    this.#hasAnnounced = true;
    await this.#write(async (repository, place) => {
      // If this fails, the notices expire.
      if (isFirst) await withdrawKilled(repository, { ...place, streams }).catch(ignoring());
      notices.use(await announceRestore(repository, { ...place, streams }, this.#options));
    });
  }

  /** The repository that gets the records, unless the backups are from another site. */
  get ownRepository(): Repository | undefined {
    return this.#options.fromSite === undefined ? this.#options.repository : undefined;
  }

  /** The account that is restored into. Unlike the other methods, it throws the errors of the API. */
  account(): Promise<string> {
    this.#account ??= accountName(this.#session.api);
    return this.#account;
  }

  /** Call it when a stream is complete. */
  add(restored: LoggedStream): void {
    if (!this.#options.repository) return;
    this.#waiting.push(restored);
    this.#durationMs = Math.round(clockOf(this.#options).monotonic() - this.#startedAt);
    this.#stopTimer ??= clockOf(this.#options).after(gatherMs, () => this.#flush());
  }

  /** Waits until all that was added is written. Returns whether a repository has all of it. */
  async settled(): Promise<boolean> {
    this.#flush();
    await this.#writing;
    return this.#options.repository !== undefined && !this.#hasWarned;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.settled();
    await this.#notices.disposeAsync();
  }

  #flush(): void {
    this.#stopTimer?.();
    this.#stopTimer = undefined;
    this.#writing = this.#writing.then(async () => {
      const streams = this.#waiting.splice(0);
      if (streams.length === 0) return;
      // Backups must wait until the record is written. Otherwise one can miss it, and the loss stays open.
      const unknown = streams.filter(({ stream, action }) => action !== "create" && !this.#announced.has(stream));
      await using notices = new ResourceStack();
      await this.#announce(
        unknown.map(({ stream }) => stream),
        notices,
      );
      await this.#write((repository, place) =>
        recordRestore(
          repository,
          streams.map(({ backupsOf = place.account, saved = [], ...one }) => {
            const { fromSite: id } = this.#options;
            const backups = backupsOf === place.account ? one.backups : [];
            return {
              ...one,
              ...place,
              backups: [...(id === undefined ? backups : []), ...saved],
              compared: id === undefined ? one.compared : undefined,
              fromAccount: backupsOf === place.account ? undefined : backupsOf,
              fromSite: id === undefined ? undefined : { id, backups, compared: one.compared },
            };
          }),
          { durationMs: this.#durationMs },
        ),
      );
    });
  }

  async #write(
    write: (repository: Repository, place: { account: string; site: readonly string[] }) => Promise<void>,
  ): Promise<void> {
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
