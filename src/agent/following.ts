import { followText } from "../backup/follow/follow-text.ts";
import { Follower } from "../backup/follow/follower.ts";
import type { RepositoryBackup } from "../backup/repository/backup-to-repository.ts";
import { asRelightError } from "../errors.ts";
import { mergeLog } from "../repository/log/merge-log.ts";
import { isInShard } from "../repository/shard.ts";
import { coverage, strictestLossMs, targetFinder } from "../repository/targets.ts";
import type { JobContext } from "./job-context.ts";

/** A stream is followed if it may lose less than this. */
const followedBelowMs = 60_000;
/** Backups may come every few seconds, which would leave as many merged objects. */
const mergeEveryMs = 5 * 60_000;

/** Follows the streams with a strict `lose at most` between the agent's backups. */
export class Following {
  readonly #context: JobContext;
  readonly #signal: AbortSignal;
  /** Undefined if no stream is followed. */
  readonly #follower: Follower | undefined;
  #asked: ReadonlySet<string> = new Set();
  #mergedAt = performance.now();
  #merging: Promise<void> | undefined;

  constructor(context: JobContext, signal: AbortSignal) {
    const { repository, settings, report } = context;
    this.#context = context;
    this.#signal = signal;
    if (strictestLossMs(settings.targets) >= followedBelowMs) return;
    if (!repository.readsMessages) {
      report("following", "no stream is followed between backups, as the key cannot read messages");
      return;
    }
    const [isCovered, targetOf] = [coverage(settings.targets), targetFinder({ ...settings.targets, accounts: [] })];
    this.#follower = new Follower(repository, {
      isWanted: (stream) =>
        isInShard(stream, settings.shard) && isCovered(stream) && targetOf(stream).loseAtMostMs < followedBelowMs,
      expectPurges: settings.targets.expectPurges,
      onEvent: (event) => report("following", followText(event)),
    });
  }

  /** Ends with the signal. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#follower?.run(signal);
  }

  /** Whether a stream has begun to wait for a backup since the last call. */
  wantsBackup(): boolean {
    const before = this.#asked;
    this.#asked = new Set(this.#follower?.waiting.map(({ key }) => key));
    return [...this.#asked].some((stream) => !before.has(stream));
  }

  /** `began`: before the backup's run, by `performance.now()`. Never rejects: the next backup tries again. */
  async learn(backup: RepositoryBackup, began: number): Promise<void> {
    const { repository, lines } = this.#context;
    if (this.#follower === undefined) return;
    const sessions = lines.flatMap(({ connected }) => connected);
    await this.#follower.learn(backup, sessions, began).catch(this.#say);
    if (this.#merging || performance.now() < this.#mergedAt + mergeEveryMs) return;
    this.#mergedAt = performance.now();
    this.#merging = mergeLog(repository, backup.snapshot, { signal: this.#signal })
      .catch(this.#say)
      .finally(() => {
        this.#merging = undefined;
      });
  }

  readonly #say = (error: unknown): void => {
    const { message, hint } = asRelightError(error);
    if (!this.#signal.aborted) this.#context.report("trouble", `following: ${message}`, hint);
  };
}
