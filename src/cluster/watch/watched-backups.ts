import { asRelightError } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Clock } from "../../system/clock.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { type FoundBackups, findBackups } from "../apply/find-backups.ts";
import { usableBackups } from "../apply/usable-backups.ts";
import type { UsableBackup } from "../plan/plan-request.ts";
import type { Probe } from "../state/cluster-state.ts";

/** How old the backups' data may be while they matter, in ms. New backups may be made during a watch. */
const youngMs = 30_000;

/** The backups that a watch may use. They are read again while something is wrong. */
export class WatchedBackups {
  readonly paths: readonly string[];
  readonly #repository: Repository | undefined;
  /** Something is wrong that a backup may solve. */
  wanted = false;
  readonly #onTrouble: (text: string, hint: string) => void;
  #found: FoundBackups = { backups: [], refused: [] };
  readonly #clock: Clock;
  #readAt = Number.NEGATIVE_INFINITY;

  /** `onTrouble` gets every unreadable or unusable backup at every reading. */
  constructor(
    context: Context,
    paths: readonly string[],
    onTrouble: (text: string, hint: string) => void,
    repository?: Repository,
  ) {
    this.#repository = repository;
    this.paths = paths;
    this.#clock = clockOf(context);
    this.#onTrouble = onTrouble;
  }

  /** Reads the backups. Throws BACKUP_NOT_FOUND, BACKUP_INVALID, ARCHIVE_DAMAGED, FILE_SYSTEM. */
  async open(): Promise<void> {
    this.#found = await findBackups(this.paths, this.#repository);
    this.#readAt = this.#clock.monotonic();
  }

  /** The usable backups of this cluster. If reading them fails, there are none for now. */
  async backups(probe: Probe): Promise<readonly UsableBackup[]> {
    if (this.wanted && this.#clock.monotonic() - this.#readAt > youngMs) {
      try {
        await this.open();
      } catch (error) {
        this.#found = { backups: [], refused: [] };
        this.#readAt = this.#clock.monotonic();
        const { message, hint } = asRelightError(error);
        this.#onTrouble(message, hint);
      }
    }
    const { backups, refused } = await usableBackups(this.#found, probe);
    for (const text of refused) {
      this.#onTrouble(`skipped backup: ${text}`, "To create a new backup, run: relight account backup <dir>.");
    }
    return backups;
  }
}
