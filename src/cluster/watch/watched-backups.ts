import { asRelightError } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { coversOfCluster } from "../apply/covers-of-cluster.ts";
import { proveCovers } from "../apply/prove-covers.ts";
import { type BackupCovers, readBackupCovers } from "../apply/read-backup-covers.ts";
import type { BackupCover } from "../plan/plan-request.ts";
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
  #found: BackupCovers = { covers: [], refused: [] };
  #readAt = 0;

  /** `onTrouble` gets every unreadable or unusable backup at every reading. */
  constructor(paths: readonly string[], onTrouble: (text: string, hint: string) => void, repository?: Repository) {
    this.#repository = repository;
    this.paths = paths;
    this.#onTrouble = onTrouble;
  }

  /** Reads the backups. Throws BACKUP_NOT_FOUND, BACKUP_INVALID, ARCHIVE_DAMAGED, FILE_SYSTEM. */
  async open(): Promise<void> {
    this.#found = await readBackupCovers(this.paths, this.#repository);
    this.#readAt = Date.now();
  }

  /** The usable backups of this cluster. If reading them fails, there are none for now. */
  async covers(probe: Probe): Promise<readonly BackupCover[]> {
    if (this.wanted && Date.now() - this.#readAt > youngMs) {
      try {
        await this.open();
      } catch (error) {
        this.#found = { covers: [], refused: [] };
        this.#readAt = Date.now();
        const { message, hint } = asRelightError(error);
        this.#onTrouble(message, hint);
      }
    }
    const { covers, refused } = coversOfCluster(await proveCovers(this.#found, probe), probe);
    for (const text of refused) {
      this.#onTrouble(`not counted as a backup: ${text}`, "Make a new backup with: relight account backup.");
    }
    return covers;
  }
}
