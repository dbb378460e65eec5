import { followText } from "../backup/follow/follow-text.ts";
import { Follower } from "../backup/follow/follower.ts";
import type { AuditedSnapshots, Beside, ConfirmedStream } from "../backup/follow/follower-options.ts";
import { laneBytes } from "../backup/follow/waiting-snapshots.ts";
import type { Stall } from "../backup/follow/watchdog.ts";
import type { RepositoryBackup } from "../backup/repository/backup-to-repository.ts";
import { asRelightError } from "../errors.ts";
import type { Session } from "../jetstream/session.ts";
import { failureOf } from "../maintenance/overview/alarm.ts";
import { ConfirmationWriter } from "../repository/log/confirmations.ts";
import { mergeLog } from "../repository/log/merge-log.ts";
import { coverage, followedBelowMs, strictestLossMs, targetFinder } from "../repository/reports/targets.ts";
import { keyOf, splitKey } from "../repository/snapshots/latest-entries.ts";
import { newestTime } from "../time/newest-time.ts";
import type { JobContext } from "./job-context.ts";
import { sharedStreamDetails, streamDetails } from "./log-details.ts";
import { targetsOf } from "./named-targets.ts";

/** Backups may come every few seconds, which would leave as many merged objects. */
const mergeEveryMs = 4 * 60_000;
/** A quiet stream is confirmed in the repository when this share of its `rpo` has passed. */
const confirmedAfter = 0.35;
/** While something cannot be followed, the pause between the backups that try to fix it grows. */
const retryMs = { first: 4_000, most: 60_000 };

/** Larger streams get the agent's run for first backups. A further lane would be one run too many at a time. */
const maxSnapshotBytes = laneBytes.medium;

/** What the follower needs of the agent's backups. */
export interface FollowingBackups {
  /** Backs up these streams at once, beside any other backup. */
  readonly backUp: (streams: readonly string[], beside: Beside) => Promise<unknown>;
  readonly audit: AuditedSnapshots | undefined;
  /** Connects again, and tells of accounts and streams that are not followed yet. */
  readonly lookAround: (signal: AbortSignal) => Promise<void>;
}

/** Follows the streams with a strict `rpo` between the agent's backups. */
export class Following {
  readonly #context: JobContext;
  /** Undefined if no stream is followed. */
  readonly #follower: Follower | undefined;
  readonly #confirmations: ConfirmationWriter;
  /** Up to when the repository shows each stream as stored, by "ACCOUNT/STREAM". */
  #shown = new Map<string, string>();
  #isUnconfirmed = false;
  #asked = { reasons: new Set<string>(), pauseMs: 0, againAt: 0 };
  /** The connections that the follower has. */
  #sessions = new Set<Session>();
  #mergedAt: number;
  #merging: Promise<void> | undefined;

  /** Both follow the names of accounts, which each backup may find anew. */
  #isWanted = (_stream: Record<"account" | "stream", string>): boolean => false;
  readonly #expectPurges: string[] = [];
  #rpoOf = (_key: string): number => followedBelowMs;

  constructor(context: JobContext, { backUp, audit, lookAround }: FollowingBackups) {
    const { repository, settings, report } = context;
    this.#context = context;
    this.#mergedAt = context.clock.monotonic();
    this.#confirmations = new ConfirmationWriter(repository);
    if (strictestLossMs(settings.targets) >= followedBelowMs) return;
    this.#follower = new Follower(repository, {
      // A quiet stream counts as safe only up to its last poll.
      pollWithinMs: strictestLossMs(settings.targets) / 2 - 500,
      shard: settings.shard,
      clock: context.clock,
      isWanted: (stream) => this.#isWanted(stream),
      rpoOf: (key) => this.#rpoOf(key),
      expectPurges: this.#expectPurges,
      onEvent: (event) => {
        if (event.kind === "warning") return report("following", followText(event), undefined, { level: "warn" });
        if (event.kind === "recovered") return report("following", followText(event));
        if (event.kind !== "trouble") return report("following", followText(event), undefined, streamDetails(event));
        if (event.error.code === "WRONG_KEY") context.view.outdate();
        report("following", followText(event), event.stall && event.error.hint, {
          ...sharedStreamDetails(event.stall?.streams ?? []),
          failed: true,
        });
      },
      snapshot: backUp,
      audit,
      confirmSite: (session) => context.confirmSite(session),
      maxSnapshotBytes,
      lookAtEnd: lookAround,
      // Its confirmations show that it is alive.
      notes: { identity: ["agent", settings.shard], showsLife: false },
      onConfirmed: (streams) => this.#confirm(streams),
    });
  }

  #readTargets(): void {
    const targets = targetsOf(this.#context);
    const isCovered = coverage(targets);
    const targetOf = targetFinder({ ...targets, accounts: [] });
    this.#isWanted = (stream) => isCovered(stream) && targetOf(stream).loseAtMostMs < followedBelowMs;
    const rpos = new Map<string, number>();
    this.#rpoOf = (key) => rpos.getOrInsertComputed(key, () => targetOf(splitKey(key)).loseAtMostMs);
    this.#expectPurges.splice(0, Number.POSITIVE_INFINITY, ...(targets.expectPurges ?? []));
  }

  /** Ends with the signal. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { view, end, report } = this.#context;
    const follower = this.#follower;
    if (!follower) return;
    view.unmoved = () =>
      new Map(follower.suspects.flatMap(({ streams, cause }) => streams.map((one) => [keyOf(one), failureOf(cause)])));
    // After a reload or a takeover, the next follower goes on at once.
    const unstored = await follower.run(signal, () => end?.signal.aborted === true);
    view.unmoved = undefined;
    if (unstored) report("trouble", `continuous backup error: ${unstored.message}`, unstored.hint);
    if (end?.signal.aborted) end.unstored = unstored;
  }

  /** Undefined if no stream is followed. */
  get follower(): Follower | undefined {
    return this.#follower;
  }

  get stalls(): readonly Stall[] {
    return this.#follower?.stalls ?? [];
  }

  /** Some accounts have connections that no backup has passed on yet. */
  get lacksSessions(): boolean {
    return this.#context.accounts.connected().some(({ session }) => !this.#sessions.has(session));
  }

  /** Call it before a backup, with the ids of the servers that were confirmed as the site. Never rejects. */
  async prepare(confirmed: readonly string[]): Promise<void> {
    if (this.#follower) this.#readTargets();
    await this.#follower?.prepare(this.#context.accounts.connected(), confirmed);
  }

  /**
   * Whether a large stream or an account cannot be followed without a backup, which was not asked for just now. It does not
   * ask again while a backup is running, because that one may be the answer.
   */
  wantsBackup(isRunning: boolean): boolean {
    if (this.#follower === undefined) return false;
    const { accounts } = this.#context;
    const closed = accounts.all.filter(
      (one) => !accounts.connected([one]).some(({ session }) => this.#sessions.has(session)),
    );
    const follower = this.#follower;
    const large = follower.waiting.filter(({ key, bytes }) => bytes > maxSnapshotBytes && !follower.isUnderWay(key));
    const reasons = new Set([...large.map(({ key }) => key), ...closed.map(({ label }) => label)]);
    const before = this.#asked;
    const isNew = [...reasons].some((one) => !before.reasons.has(one));
    const now = this.#context.clock.monotonic();
    const isDue = isNew || (reasons.size > 0 && !isRunning && now >= before.againAt);
    const pauseMs = isNew ? retryMs.first : Math.min(2 * before.pauseMs, retryMs.most);
    this.#asked = isDue ? { reasons, pauseMs, againAt: now + pauseMs } : { ...before, reasons };
    return isDue;
  }

  /** Only what the store has taken counts, so that a quiet stream does not hide a store that is away. */
  async #confirm(streams: readonly ConfirmedStream[]): Promise<void> {
    const { view, settings } = this.#context;
    const shown = new Map(
      streams.map(({ key, changedAt }) => [key, newestTime([changedAt, this.#shown.get(key) ?? ""])]),
    );
    this.#shown = shown;
    view.confirm(shown);
    const leastMs = confirmedAfter * strictestLossMs(settings.targets);
    if (!streams.some(({ key, at }) => Date.parse(at) - Date.parse(shown.get(key) ?? "") >= leastMs)) return;
    try {
      await this.#confirmations.write({ streams, last: this.#follower?.lastStored }, view.now);
      for (const { key, at } of streams) shown.set(key, newestTime([at, shown.get(key) ?? ""]));
      view.confirm(shown);
      this.#isUnconfirmed = false;
    } catch (error) {
      if (!this.#isUnconfirmed) this.#say(error);
      this.#isUnconfirmed = true;
    }
  }

  /** `began`: before the backup's run, by `clock.monotonic()`. Never rejects: the next backup tries again. */
  async learn(backup: RepositoryBackup, began: number): Promise<void> {
    const { repository, accounts } = this.#context;
    if (this.#follower === undefined) return;
    const sessions = accounts.connected();
    for (const entry of backup.snapshot.streams) {
      const shown = this.#shown.get(keyOf(entry));
      if (shown !== undefined && shown < entry.takenAt) this.#shown.set(keyOf(entry), entry.takenAt);
    }
    await this.#follower.learn(backup, sessions, began).then(() => {
      this.#sessions = new Set(sessions.map(({ session }) => session));
    }, this.#say);
    if (this.#merging || this.#context.clock.monotonic() < this.#mergedAt + mergeEveryMs) return;
    this.#mergedAt = this.#context.clock.monotonic();
    this.#merging = mergeLog(repository, backup.snapshot, { signal: this.#context.signal })
      .catch(this.#say)
      .finally(() => {
        this.#merging = undefined;
      });
  }

  readonly #say = (error: unknown): void => {
    const { code, message, hint } = asRelightError(error);
    // The scheduler then reads the repository, and has it opened with the new key.
    if (code === "WRONG_KEY") this.#context.view.outdate();
    if (!this.#context.signal.aborted) this.#context.report("trouble", `continuous backup error: ${message}`, hint);
  };
}
