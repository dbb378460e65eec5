import { readBackup } from "../../../archive/read-backup.ts";
import { backupStream } from "../../../backup/stream/backup-stream.ts";
import { asRelightError, RelightError } from "../../../errors.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { withoutAside } from "../../../jetstream/aside.ts";
import type { BegunMerge, MergeSafety, SavedStream, UnfinishedMerge } from "../../../restore/merge/merge-safety.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import { directorySources } from "../../../source/directory-source.ts";
import { openHistory } from "../../../source/merge/history.ts";
import { withMeanwhile, withSnapshot } from "../../state/pending-restores.ts";
import { warningMark } from "../recovery-request.ts";
import { accountOf, pendingRestoreOf, placeOf, type StepContext } from "./step-context.ts";

/** A smaller stream is saved once, while it is blocked. That takes less time than two snapshots. */
const largeBytes = 8 * 1024 * 1024;

/**
 * Keeps what one step of a recovery deletes: as a held snapshot, or in a directory if no repository can be written. The
 * stream's pending restore in the ledger names both, and ends with the step.
 */
export class RecoverySafety implements MergeSafety {
  /** What a person should know afterwards, as evidence of the step. */
  readonly evidence: string[] = [];
  readonly #context: StepContext;
  readonly #snapshots: MergeSafety | undefined;
  #isUnwritable = false;

  private constructor(context: StepContext, snapshots: MergeSafety | undefined) {
    this.#context = context;
    this.#snapshots = snapshots;
  }

  /** Throws the repository's read errors. */
  static async open(context: StepContext): Promise<RecoverySafety> {
    return new RecoverySafety(context, await context.snapshots?.());
  }

  /** Throws BACKUP_NOT_FOUND if saved messages are out of reach. */
  async unfinished(stream: string): Promise<UnfinishedMerge | undefined> {
    const pending = pendingRestoreOf(this.#context);
    const noted = await this.#snapshots?.unfinished(stream);
    if (pending?.snapshot !== undefined && !this.#snapshots) {
      throw new RelightError(
        "BACKUP_NOT_FOUND",
        `the newest messages of ${stream} are in snapshot ${pending.snapshot}`,
        {
          hint: "Run the command again with -r and the repository that this recovery began with.",
        },
      );
    }
    if (!pending?.meanwhile?.length) return noted;
    const stored = await Promise.all(pending.meanwhile.map(({ backup }) => readBackup(backup)));
    const saved = await Array.fromAsync(
      [...(noted?.saved ?? []), ...directorySources(stored.flat())],
      async (source) => {
        const { config, facts } = await source.describe();
        return { source, config, time: Date.parse(facts.lastTime ?? "") || 0 };
      },
    );
    saved.sort((a, b) => a.time - b.time);
    const config = withoutAside((saved.at(-1) as (typeof saved)[number]).config);
    return { since: pending.since, config, backups: [], ...noted, saved: saved.map(({ source }) => source) };
  }

  isRestored(info: StreamInfo): boolean {
    return this.#snapshots?.isRestored(info) ?? false;
  }

  async begin(merges: readonly BegunMerge[], live: readonly StreamInfo[]): Promise<void> {
    const large = live.filter(({ state }) => state.bytes > largeBytes);
    await this.#inRepository((snapshots) => snapshots.begin(merges, large));
  }

  async save(info: StreamInfo, merge: BegunMerge): Promise<SavedStream> {
    const saved =
      (await this.#inRepository((snapshots) => snapshots.save(info, merge))) ?? (await this.#inDirectory(info));
    const { place, history } = saved;
    const { target } = this.#context.step;
    const held = { messages: history.sequences.count, lastSeq: history.lastSequence, firstTime: info.state.first_ts };
    // A mirror must keep the sequences of its origin, and copies the newer messages from there again.
    if (!info.config.mirror) {
      await this.#context.note((ledger) =>
        "snapshot" in place
          ? withSnapshot(ledger, target, place.snapshot)
          : withMeanwhile(ledger, target, { backup: place.directory, ...held }),
      );
    }
    this.evidence.push(`the ${held.messages} messages that it held were saved to ${placeText(saved)}`);
    return saved;
  }

  async end(stream: string): Promise<void> {
    await this.#snapshots?.end(stream);
  }

  async close(): Promise<void> {
    await this.#snapshots?.close();
  }

  /** Undefined if there is no repository, or it fails: that is no reason to leave a stream down. */
  async #inRepository<Result>(write: (snapshots: MergeSafety) => Promise<Result>): Promise<Result | undefined> {
    if (!this.#snapshots || this.#isUnwritable) return undefined;
    try {
      return await write(this.#snapshots);
    } catch (error) {
      this.#context.signal?.throwIfAborted();
      this.#isUnwritable = true;
      this.evidence.push(`${warningMark}the repository has no safety backup of it: ${asRelightError(error).message}`);
      return undefined;
    }
  }

  async #inDirectory({ config: { name: stream } }: StreamInfo): Promise<SavedStream> {
    const { tool } = this.#context;
    const directory = placeOf(this.#context, "meanwhile");
    await backupStream(accountOf(this.#context), { unlistedConsumers: true, stream, directory, tool });
    const [source] = directorySources(await readBackup(directory));
    return { history: await openHistory(source as BackupSource), place: { directory } };
  }
}

const placeText = ({ place }: SavedStream): string =>
  "snapshot" in place ? `the held snapshot ${place.snapshot}` : place.directory;
