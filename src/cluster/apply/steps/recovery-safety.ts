import { readBackup } from "../../../archive/read-backup.ts";
import { asRelightError, RelightError } from "../../../errors.ts";
import type { ArchiveFacts } from "../../../formats/directory/archive-facts.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { withoutAside } from "../../../jetstream/set-aside-config.ts";
import type { Repository } from "../../../repository/repository.ts";
import type { RestoredState } from "../../../repository/restores/restore-records.ts";
import { inDirectories } from "../../../restore/journal/safety/in-directories.ts";
import { inRepository } from "../../../restore/journal/safety/in-repository.ts";
import { SafetyBackups, type SafetyStore } from "../../../restore/journal/safety/safety-backups.ts";
import { placeText, type SavedStream } from "../../../restore/journal/safety/saved-stream.ts";
import type { BegunSwap, SwapJournal, UnfinishedMerge } from "../../../restore/journal/swap-journal.ts";
import type { SwapSafety } from "../../../restore/swap/swap-safety.ts";
import { directorySources } from "../../../source/directory-source.ts";
import { countText } from "../../../text/text.ts";
import { originStreamKeys } from "../../plan/view.ts";
import { withMeanwhile, withSnapshot } from "../../state/pending-restores.ts";
import { warningMark } from "../recovery-request.ts";
import { accountOf, pendingRestoreOf, type StepContext, stepBackupPath, stepStreamKey } from "./step-context.ts";

/** A smaller stream is saved once, while it is blocked. That takes less time than two snapshots. */
const largeBytes = 8 * 1024 * 1024;

/**
 * Keeps what one step of a recovery deletes: as a held snapshot, or in a directory if no repository can be written. The
 * planner of clusters reads only the ledger, so the stream's pending restore there names both.
 */
export class RecoverySafety implements SwapSafety, SwapJournal {
  /** What a person should know afterwards, as evidence of the step. */
  readonly evidence: string[] = [];
  readonly journal: SwapJournal = this;
  readonly safety: SafetyBackups;
  readonly #context: StepContext;
  readonly #inRepository: SwapJournal | undefined;
  /** Those of this step. The plan knows only the ones before. */
  readonly #directories: string[] = [];
  /** A repository that fails is no reason to leave a stream down. */
  #failure: RelightError | undefined;
  #hasNoted = false;

  private constructor(context: StepContext, repository: Repository | undefined, journal: SwapJournal | undefined) {
    const session = accountOf(context);
    const { tool } = context;
    const place = { take: async () => stepBackupPath(context, "meanwhile"), release: async () => {} };
    const directories = inDirectories(session, { tool, place, unlistedConsumers: true });
    const snapshots = repository ? [this.#untilFailure(inRepository(session, { repository, tool }))] : [];
    this.#context = context;
    this.#inRepository = journal;
    this.safety = new SafetyBackups([...snapshots, directories], {
      passesOver: (error) => Boolean(this.#fail(error)),
      isWorthSavingAhead: ({ state }) => state.bytes > largeBytes && !this.#failure,
    });
  }

  /** Throws the repository's read errors. */
  static async open(context: StepContext): Promise<RecoverySafety> {
    const opened = await context.snapshots?.();
    return new RecoverySafety(context, opened?.repository, opened?.journal);
  }

  /** Whether the ledger names saved messages that the restore has to take in. */
  get hasNoted(): boolean {
    return this.#hasNoted || pendingRestoreOf(this.#context)?.snapshot !== undefined;
  }

  /** Throws BACKUP_NOT_FOUND if saved messages are out of reach. */
  async unfinished(stream: string): Promise<UnfinishedMerge | undefined> {
    const pending = pendingRestoreOf(this.#context);
    const noted = await this.#inRepository?.unfinished(stream);
    if (pending?.snapshot !== undefined && !this.#inRepository) {
      throw new RelightError(
        "BACKUP_NOT_FOUND",
        `cannot access snapshot ${pending.snapshot}, which contains the newest messages of ${stream}`,
        {
          hint: "Rerun the command with -r and the repository that the recovery was started with.",
        },
      );
    }
    const directories = [...(pending?.meanwhile ?? []).map(({ backup }) => backup), ...this.#directories];
    if (directories.length === 0) return noted;
    const stored = await Promise.all(directories.map((directory) => readBackup(directory)));
    const saved = await Array.fromAsync(
      [...(noted?.saved ?? []), ...directorySources(stored.flat())],
      async (source) => {
        const { config, facts } = await source.describe();
        return { source, config, time: Date.parse(facts.lastTime ?? "") || 0 };
      },
    );
    saved.sort((a, b) => a.time - b.time);
    const config = withoutAside((saved.at(-1) as (typeof saved)[number]).config);
    return { since: pending?.since ?? "", config, backups: [], ...noted, saved: saved.map(({ source }) => source) };
  }

  async hasNews(stream: string): Promise<boolean> {
    return (await this.#inRepository?.hasNews(stream)) ?? false;
  }

  lastRestore(stream: string): RestoredState | undefined {
    return this.#inRepository?.lastRestore(stream);
  }

  async begin(swaps: readonly BegunSwap[]): Promise<void> {
    await this.#inRepository?.begin(swaps).catch((error: unknown) => this.#fail(asRelightError(error)));
  }

  async noteSaved(swap: BegunSwap, saved: SavedStream): Promise<void> {
    const { place, messages, streamLastSequence: lastSeq } = saved;
    const { target } = this.#context.step;
    if ("snapshot" in place) await this.#inRepository?.noteSaved(swap, saved);
    else if (this.#directories.includes(place.directory)) return;
    else this.#directories.push(place.directory);
    const { config, facts } = await saved.source.describe();
    const isMerged = !config.mirror || followsBackup(this.#context, facts);
    if (isMerged) {
      this.#hasNoted = true;
      const held = { messages, lastSeq, firstTime: facts.firstTime ?? saved.created };
      await this.#context.note((ledger) =>
        "snapshot" in place
          ? withSnapshot(ledger, target, place.snapshot)
          : withMeanwhile(ledger, target, { backup: place.directory, ...held }),
      );
    }
    const text = `saved ${countText(messages, "existing message")} to ${placeText(place)}`;
    this.evidence.push(
      isMerged || messages === 0 ? text : `${warningMark}${text} (not included in the restored stream)`,
    );
  }

  async noteComplete(swap: BegunSwap, info: StreamInfo): Promise<void> {
    if (!this.#failure) await this.#inRepository?.noteComplete(swap, info);
  }

  savedTimes(stream: string): readonly string[] {
    return this.#inRepository?.savedTimes(stream) ?? [];
  }

  wayBack(): undefined {}

  withdraw(stream: string): Promise<void> {
    return this.end(stream);
  }

  async end(stream: string): Promise<void> {
    await this.#inRepository?.end(stream);
  }

  async close(): Promise<void> {
    await this.#inRepository?.close();
  }

  #untilFailure(store: SafetyStore): SafetyStore {
    return { ...store, save: (...given) => (this.#failure ? Promise.reject(this.#failure) : store.save(...given)) };
  }

  #fail(error: RelightError): RelightError {
    if (!this.#failure)
      this.evidence.push(`${warningMark}failed to save a safety backup to the repository: ${error.message}`);
    this.#failure ??= error;
    return error;
  }
}

/**
 * Whether a new mirror's messages continue its backup, and so must be merged.
 * If the origin was lost too, its own restore saves them under other sequences. Pure.
 */
function followsBackup(context: StepContext, { messages, firstSequence, firstTime }: ArchiveFacts): boolean {
  const { step, view } = context;
  const backup = step.givesUp[0]?.backup;
  const health = view.streamsByKey.get(stepStreamKey(context));
  const isOriginLost = (health ? originStreamKeys(health) : []).some((key) => view.memory.get(key)?.owed != null);
  if (!backup || messages === 0 || step.arguments.newer === "keep" || isOriginLost) return false;
  return firstSequence > backup.lastSeq || Date.parse(firstTime ?? "") <= Date.parse(backup.takenAt);
}
