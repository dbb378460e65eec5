import { resolve } from "node:path";
import { readBackup } from "../../../archive/read-backup.ts";
import { asRelightError, RelightError } from "../../../errors.ts";
import type { ArchiveFacts } from "../../../formats/directory/archive-facts.ts";
import type { StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import { withoutAside } from "../../../jetstream/set-aside-config.ts";
import type { Repository } from "../../../repository/repository.ts";
import type { RestoredState } from "../../../repository/restores/restore-records.ts";
import { inDirectories } from "../../../restore/journal/safety/in-directories.ts";
import { inRepository } from "../../../restore/journal/safety/in-repository.ts";
import { withDirectoryHint } from "../../../restore/journal/safety/require-writable.ts";
import { SafetyBackups, type SafetyStore } from "../../../restore/journal/safety/safety-backups.ts";
import { placeText, type SavedStream } from "../../../restore/journal/safety/saved-stream.ts";
import type { BegunSwap, SwapJournal, UnfinishedMerge } from "../../../restore/journal/swap-journal.ts";
import type { SwapSafety } from "../../../restore/swap/swap-safety.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import { directorySources } from "../../../source/directory-source.ts";
import { countText } from "../../../text/text.ts";
import { originStreamKeys } from "../../plan/view.ts";
import { withMeanwhile, withSnapshot } from "../../state/pending-restores.ts";
import { warningMark } from "../recovery-request.ts";
import { accountOf, pendingRestoreOf, type StepContext, stepBackupPath, stepStreamKey } from "./step-context.ts";

/** A smaller stream is saved once, while it is blocked. That takes less time than two snapshots. */
const saveAheadBytes = 8 * 1024 * 1024;

/**
 * The safety backups and the swap journal of one recovery step.
 *
 * Before a swap deletes a stream, it saves the stream and records that in a journal. This class saves to a held
 * snapshot in the repository. A local directory is not encrypted, so it is used only if the recovery has no repository,
 * or if the repository fails and the operator has named one.
 * Journal calls are forwarded to the repository's journal, if there is one. Each backup is also recorded with the
 * stream's pending restore in the ledger, because the cluster planner reads only the ledger. There,
 * `snapshot` names the held snapshot, and `meanwhile` lists the directories.
 */
export class RecoverySafety implements SwapSafety, SwapJournal {
  /** Lines for the step's result. */
  readonly evidence: string[] = [];
  readonly journal: SwapJournal = this;
  readonly safety: SafetyBackups;
  readonly #context: StepContext;
  readonly #repositoryJournal: SwapJournal | undefined;
  /** The backups that this step has made. The plan's copy of the ledger lists only earlier ones. */
  readonly #directories: string[] = [];
  /** The repository's first error. Later backups go straight to a directory. */
  #repositoryError: RelightError | undefined;
  #hasNoted = false;

  private constructor(context: StepContext, repository: Repository | undefined, journal: SwapJournal | undefined) {
    const session = accountOf(context);
    const { tool } = context;
    const place = { take: async () => this.#takeDirectory(), release: async () => {} };
    const directories = inDirectories(session, { tool, place, unlistedConsumers: true });
    const snapshots = repository ? [this.#skipAfterFailure(inRepository(session, { repository, tool }))] : [];
    this.#context = context;
    this.#repositoryJournal = journal;
    this.safety = new SafetyBackups([...snapshots, directories], {
      // Any error falls back to the next store.
      passesOver: (error) => {
        this.#recordFailure(error);
        return true;
      },
      isWorthSavingAhead: ({ state }) => state.bytes > saveAheadBytes && !this.#repositoryError,
    });
  }

  /** Throws the repository's read errors. */
  static async open(context: StepContext): Promise<RecoverySafety> {
    const opened = await context.snapshots?.();
    return new RecoverySafety(context, opened?.repository, opened?.journal);
  }

  /** Whether the ledger names saved messages that the restore must merge. */
  get hasNoted(): boolean {
    return this.#hasNoted || pendingRestoreOf(this.#context)?.snapshot !== undefined;
  }

  /** All safety backups that still have to be merged, oldest first. Throws BACKUP_NOT_FOUND if one is inaccessible. */
  async unfinished(stream: string): Promise<UnfinishedMerge | undefined> {
    const pending = pendingRestoreOf(this.#context);
    const journalEntry = await this.#repositoryJournal?.unfinished(stream);
    if (pending?.snapshot !== undefined && !this.#repositoryJournal) {
      throw new RelightError(
        "BACKUP_NOT_FOUND",
        `cannot access snapshot ${pending.snapshot}, which contains the newest messages of ${stream}`,
        {
          hint: "Rerun the command with -r and the repository that the recovery was started with.",
        },
      );
    }
    const directories = [...(pending?.meanwhile ?? []).map(({ backup }) => backup), ...this.#directories];
    if (directories.length === 0) return journalEntry;
    const stored = await Promise.all(directories.map((directory) => readBackup(directory)));
    const safetyBackups = await describeInOrder([...(journalEntry?.saved ?? []), ...directorySources(stored.flat())]);
    const saved = safetyBackups.map(({ source }) => source);
    const newest = safetyBackups.at(-1) as DescribedBackup;
    // Only a journal entry lists the regular `backups` that were being restored.
    const defaults = { since: pending?.since ?? "", config: withoutAside(newest.config), backups: [] };
    const keepOrder = journalEntry?.keepOrder || pending?.meanwhile?.some((backup) => backup.keepOrder);
    return { ...defaults, ...journalEntry, keepOrder, saved };
  }

  /** Whether another process has written to the journal about this stream. */
  async hasNews(stream: string): Promise<boolean> {
    return (await this.#repositoryJournal?.hasNews(stream)) ?? false;
  }

  lastRestore(stream: string): RestoredState | undefined {
    return this.#repositoryJournal?.lastRestore(stream);
  }

  async begin(swaps: readonly BegunSwap[]): Promise<void> {
    await this.#repositoryJournal?.begin(swaps).catch((error: unknown) => this.#recordFailure(asRelightError(error)));
  }

  async noteSaved(swap: BegunSwap, saved: SavedStream): Promise<void> {
    const { place, messages, streamLastSequence: lastSeq } = saved;
    const { target } = this.#context.step;
    if ("snapshot" in place) {
      await this.#repositoryJournal?.noteSaved(swap, saved);
    } else {
      if (this.#directories.includes(place.directory)) return;
      this.#directories.push(place.directory);
    }
    const { config, facts } = await saved.source.describe();
    const willBeMerged = !config.mirror || shouldMergeMirror(this.#context, facts);
    if (willBeMerged) {
      this.#hasNoted = true;
      const firstTime = facts.firstTime ?? saved.created;
      const content = { messages, lastSeq, firstTime, ...(swap.keepOrder && { keepOrder: true as const }) };
      await this.#context.note((ledger) =>
        "snapshot" in place
          ? withSnapshot(ledger, target, place.snapshot)
          : withMeanwhile(ledger, target, { backup: place.directory, ...content }),
      );
    }
    const text = `saved ${countText(messages, "existing message")} to ${placeText(place)}`;
    this.evidence.push(
      willBeMerged || messages === 0 ? text : `${warningMark}${text} (not included in the restored stream)`,
    );
  }

  async noteComplete(swap: BegunSwap, info: StreamInfo): Promise<void> {
    if (!this.#repositoryError) await this.#repositoryJournal?.noteComplete(swap, info);
  }

  savedTimes(stream: string): readonly string[] {
    return this.#repositoryJournal?.savedTimes(stream) ?? [];
  }

  /** There is no separate rollback command to suggest, because rerunning the recovery resumes it. */
  wayBack(): undefined {}

  withdraw(stream: string): Promise<void> {
    return this.end(stream);
  }

  async end(stream: string): Promise<void> {
    await this.#repositoryJournal?.end(stream);
  }

  async close(): Promise<void> {
    await this.#repositoryJournal?.close();
  }

  #takeDirectory(): string {
    const context = this.#context;
    const named = context.choices?.safetyDirectory;
    if (named !== undefined) return stepBackupPath({ ...context, newBackups: resolve(named) }, "meanwhile");
    if (this.#repositoryError) throw withDirectoryHint(this.#repositoryError);
    if (context.repository) throw withDirectoryHint(new RelightError("STORE_DENIED", "it is read-only"));
    return stepBackupPath(context, "meanwhile");
  }

  #skipAfterFailure(store: SafetyStore): SafetyStore {
    return {
      ...store,
      save: (...args) => (this.#repositoryError ? Promise.reject(this.#repositoryError) : store.save(...args)),
    };
  }

  #recordFailure(error: RelightError): void {
    if (!this.#repositoryError)
      this.evidence.push(`${warningMark}failed to save a safety backup to the repository: ${error.message}`);
    this.#repositoryError ??= error;
  }
}

interface DescribedBackup {
  readonly source: BackupSource;
  readonly config: StreamConfig;
  readonly lastMessageMs: number;
}

async function describeInOrder(sources: readonly BackupSource[]): Promise<readonly DescribedBackup[]> {
  const backups = await Array.fromAsync(sources, async (source) => {
    const { config, facts } = await source.describe();
    return { source, config, lastMessageMs: Date.parse(facts.lastTime ?? "") || 0 };
  });
  return backups.sort((a, b) => a.lastMessageMs - b.lastMessageMs);
}

/**
 * Whether the messages saved from a live mirror are merged with the backup that is being restored. If not, they remain
 * only in the safety backup. Pure.
 */
function shouldMergeMirror(context: StepContext, savedMirror: ArchiveFacts): boolean {
  const { givesUp: streamsToRestore, arguments: stepArguments } = context.step;
  const backupToRestore = streamsToRestore[0]?.backup;
  if (!backupToRestore || savedMirror.messages === 0) return false;
  const isPlannedToSaveOnly = stepArguments.newer === "keep";
  if (isPlannedToSaveOnly) return false;
  // The origin's own restore merges these messages, under other sequences.
  if (isOriginAwaitingRestore(context)) return false;

  // Reject a mirror that reuses the backup's sequences for newer messages, as after its origin was recreated.
  // Example: a backup from 10:00 ends at sequence 100, and the mirror starts with sequence 1 from 10:05.
  const hasOnlyNewSequences = savedMirror.firstSequence > backupToRestore.lastSeq;
  const startsWithOldMessage = Date.parse(savedMirror.firstTime ?? "") <= Date.parse(backupToRestore.takenAt);
  return hasOnlyNewSequences || startsWithOldMessage;
}

/** Whether the ledger has a pending restore (`owed`) for the stream that this step's mirror copies from. */
function isOriginAwaitingRestore(context: StepContext): boolean {
  const { streamsByKey, memory: ledgerEntries } = context.view;
  const mirror = streamsByKey.get(stepStreamKey(context));
  if (!mirror) return false;
  return originStreamKeys(mirror).some((key) => ledgerEntries.get(key)?.owed != null);
}
