import { RelightError } from "../../errors.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { sequenceRange } from "../../formats/sequence-ranges.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { isCopy } from "../../jetstream/copies/is-copy.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import type { Session } from "../../jetstream/session.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { align } from "../../source/merge/align.ts";
import { copiedAgain } from "../../source/merge/copied-again.ts";
import { type Extended, extendByMirrors, type MirrorOptions } from "../../source/merge/extend-by-mirrors.ts";
import { followOrigin } from "../../source/merge/follow-origin.ts";
import { renumberedMirror, renumberedSources } from "../../source/merge/follow-renumbering.ts";
import { firstFrom, type History, openHistory } from "../../source/merge/history.ts";
import { applyMerge, findMerge, type Merge, type MergeOptions } from "../../source/merge/merge-histories.ts";
import type { Renumbering } from "../../source/merge/renumbering.ts";
import type { Shifts } from "../../source/merge/shifts.ts";
import { backupTimeNs, RepositorySource } from "../../source/repository-source.ts";
import { systemClock } from "../../system/clock.ts";
import { countText } from "../../text/text.ts";
import { ignoreUnlessCancelled } from "../plan/live-copies.ts";
import { localOriginOf } from "../plan/mirror-ahead.ts";
import { highestSeen } from "../plan/plan-copies.ts";
import type { LiveHistory } from "./live-history.ts";
import {
  highestBackedUp,
  mirroredSubjects,
  mirrorInputs,
  openOrigin,
  originLastSequence,
  type Relatives,
} from "./relatives.ts";

export interface MergeStepsOptions {
  readonly config: StreamConfig;
  readonly live: LiveHistory | undefined;
  readonly relatives: Relatives;
  readonly version: ServerVersion;
  /** The undo of a consumer takes no message from a backup, and renumbers none. */
  readonly isConsumerUndo: boolean;
  /** The stream was restored or merged after its first backup, so its copies may have new sequences already. */
  readonly isRestoredSince: boolean;
  /** A sequence means the same message in all backups, also if a cluster has changed the stream's creation time. */
  readonly isOneHistory: boolean;
  /** See `AlignOptions`. */
  readonly hasOtherMerge: boolean;
  /** The moment that is restored; nanoseconds since 1970. Undefined: all that was lost comes back. */
  readonly until: bigint | undefined;
  /** The consumers that an unfinished merge has planned. */
  readonly consumers?: ReadonlySet<string> | undefined;
  /** See `MergeOptions`. Of several with one name, the last counts. */
  readonly currentConsumers?: History["consumers"] | undefined;
  readonly keepOrder?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * The newer side of a step. The steps run in this order:
 * - `backup`: the next backup.
 * - `saved`: the safety backup of an interrupted merge.
 * - `last`: the live stream, or an empty history if the stream is missing.
 */
export type Step = "backup" | "saved" | "last";

/**
 * Merges the histories of one stream, oldest first. A history is the content of a backup or of the live stream, and
 * each step merges the result so far (`older`) with the next one (`newer`).
 *
 * If both use the same sequences for different messages, the newer messages are renumbered. For example, a backup has 1
 * to 100 and the recreated stream has 1 to 5, which become 101 to 105: a shift of 100. The result must stay consistent
 * with the stream's "relatives": its origins, and the copies that mirror or source it.
 *
 * The public fields accumulate over the steps. The methods throw RESTORE_REFUSED, and the errors of the sources.
 */
export class MergeSteps {
  /** Set if the messages that the stream's copies have seen get other sequences. */
  renumbering: Renumbering | undefined;
  /** The lost messages that were found in a mirror or origin instead of a backup. */
  readonly taken: Extended["taken"][number][] = [];
  /** The last sequence of the first backup that has messages which the next one lacks. */
  endBeforeLoss: number | undefined;
  /** The sequence before the first one that a mirror has skipped, if it has supplied later ones. */
  endBeforeMirrorGap: number | undefined;
  /** The creation time in the first backup. */
  firstCreated: string | undefined;
  readonly warnings: string[] = [];
  /** The backups as they were opened, oldest first. */
  readonly backups: History[] = [];
  /** How many messages the steps have left out, because the request excludes them or a source has copied them again. */
  readonly omitted = { excluded: 0, copied: 0 };
  /** How many second copies of a message were removed from the histories of a mirror. */
  secondCopies = 0;
  /** A step has recognised messages by their content, because a restore has changed their times. */
  isByContent = false;
  /** False: the stream is still copying what its backup has, so the plan is outdated once it has copied more. */
  isSettled = true;
  /** An earlier step has shifted the sequences of either side. */
  #hasRenumbered = false;
  /** All steps so far were between backups, and one of them has renumbered messages. */
  #hasRenumberedBackup = false;
  /** How the steps so far have renumbered the last backup. */
  #backupRenumbering: Renumbering | undefined;
  /** The last backup and its shifts, if a step has renumbered the messages of a backup. */
  #lastBackup: { readonly history: History; readonly shifts: Shifts } | undefined;
  /** The histories of a mirror so far, with the sequences of its origin. */
  readonly #followed: History[] = [];
  #origin: Promise<History | undefined> | undefined;
  readonly #session: Session;
  readonly #options: MergeStepsOptions;

  constructor(session: Session, options: MergeStepsOptions) {
    this.#session = session;
    this.#options = options;
  }

  /**
   * Gives a history of a copy the sequences that its origins have after the run. Returns the same object if it has them.
   * Call it for the oldest history first.
   */
  async following(copy: History): Promise<History> {
    const { config, relatives } = this.#options;
    const moved = new Map(
      [...relatives.origins].flatMap(([name, { renumbering }]) => (renumbering ? [[name, renumbering]] : [])),
    );
    if (config.mirror) return await this.#followingOrigin(copy, moved.values().next().value);
    return moved.size > 0 ? renumberedSources(copy, moved) : copy;
  }

  async #followingOrigin(mirror: History, renumbering: Renumbering | undefined): Promise<History> {
    const { config, relatives, isConsumerUndo, signal } = this.#options;
    if (isConsumerUndo) return mirror;
    const name = localOriginOf(config);
    if (name !== undefined) this.#origin ??= openOrigin(this.#session, name, relatives, signal);
    const origin = await this.#origin;
    // A restore by publishing changes the times, and so the identities, of an origin's messages.
    const { memorySnapshots } = versionRules(this.#options.version);
    const isRepublished = renumbering && origin?.description.config.storage === "memory" && !memorySnapshots;
    if (!origin || isRepublished) return renumbering ? await renumberedMirror(mirror, renumbering) : mirror;

    const earlier = this.#followed;
    // The plan of a busy origin ends before the mirror does. The mirror is planned again after the origin's swap.
    const isPlanned = relatives.origins.get(name ?? "")?.merged !== undefined;
    const originEnd = isPlanned ? await originLastSequence(this.#session, config, relatives) : undefined;
    const followed = await followOrigin(mirror, { ...mirroredSubjects(config), origin, originEnd, earlier, signal });
    if (!followed) throw mirrorRenumberingError(config, relatives);
    const { history, secondCopies } = followed;
    this.#followed.push(history);
    this.secondCopies += secondCopies;
    if (secondCopies > 0 && !this.backups.includes(mirror)) {
      this.warnings.push(
        `the mirror has stored ${countText(secondCopies, "message")} twice since "${name}" was renumbered. One copy of each will be removed`,
      );
    }
    return history;
  }

  /**
   * All messages of several backups, oldest first, each once. A backup from after a restore by publishing has the
   * restored messages with new timestamps.
   */
  async mergeAll(
    sources: readonly BackupSource[],
    isPublished: (history: History) => boolean,
  ): Promise<History | undefined> {
    let merged: History | undefined;
    for (const source of sources) {
      const backup = await openHistory(source, this.#options.signal);
      this.backups.push(backup);
      const newer = await this.following(backup);
      this.firstCreated ??= newer.description.created;
      const mayHaveNewTimes = this.#options.isRestoredSince && isPublished(newer);
      const backedUpAt = merged && (await readBackupTime(source));
      const options = { mayHaveNewTimes, backedUpAt, isRestored: this.#options.isOneHistory };
      merged = merged ? applyMerge(await this.find(merged, newer, "backup", options), newer) : newer;
    }
    return merged;
  }

  /** Runs one step: finds what `mergedSoFar` has and `newer` lacks, and the sequences of both in the result. */
  async find(
    mergedSoFar: History,
    newer: History,
    step: Step,
    options: MergeOptions & Pick<MirrorOptions, "backedUpAt"> = {},
  ): Promise<Merge> {
    const { config, relatives, until, consumers, currentConsumers, keepOrder, hasOtherMerge, signal } = this.#options;
    // A mirror, or the origin of a mirror, may have lost messages that no backup has. It is usable only until a step
    // renumbers messages, because it keeps the original sequences.
    const mirrors = mirrorInputs(this.#session, { config, older: mergedSoFar, newer }, relatives, signal);
    const { history: older, taken } = await extendByMirrors(mergedSoFar, newer, this.#hasRenumbered ? [] : mirrors, {
      signal,
      ...options,
      until,
      staysWithin: step !== "last",
    });
    this.taken.push(...taken);
    const skipped = sequenceRange(mergedSoFar.lastSequence + 1, older.lastSequence).difference(older.sequences);
    if (skipped.count > 0) this.endBeforeMirrorGap ??= skipped.first - 1;

    const inherited = await this.#inheritedShifts(newer, options);
    const after = await this.#lastReservedSequence(older, newer, step, { ...options, inherited });
    const hasCopies = isCopy(config) || isCopied(relatives);
    const ofConsumers = { consumers, currentConsumers, keepOrder };
    const merging = { ...options, ...ofConsumers, hasOtherMerge, hasCopies, inherited, signal, after };
    const merge = await this.#withoutDuplicates(await findMerge(older, newer, merging), newer, merging);
    this.omitted.excluded += merge.excluded;
    this.isByContent ||= merge.isByContent === true;
    const olderShift = merge.alignment.older.last;
    const newerShift = merge.alignment.newer.last;
    const renumbersNewer = renumbersMessages(merge, newer);
    if (config.mirror && this.#renumbersResult(step, renumbersNewer)) throw mirrorRenumberingError(config, relatives);
    // A mirror that is behind its backup can catch up at any time, and what it copies must not be renumbered.
    if (config.mirror && step === "last" && newerShift > 0) this.isSettled = false;

    await this.#noteRenumbering(merge, newer, step);
    this.#hasRenumberedBackup = step === "backup" && (this.#hasRenumberedBackup || renumbersNewer);
    this.#lastBackup = this.#hasRenumberedBackup ? { history: newer, shifts: merge.alignment.newer } : undefined;
    this.#hasRenumbered ||= newerShift + olderShift > 0;
    if (step === "backup" && merge.returning.count > 0) this.endBeforeLoss ??= older.lastSequence;

    if (step !== "last") return merge;

    // After a rollback, new messages must not reuse sequences that a copy has seen. A shift has skipped those already.
    const mayBeBehindCopies = !config.mirror && newerShift === 0;
    const continuesAfter = mayBeBehindCopies ? highestSeen(relatives.copies, undefined) : undefined;
    // Like a restore, an earlier rollback has changed positions and counters without a trace in these backups.
    const isRestoredSince = this.#options.isRestoredSince || (await followsRollback(this.backups[0]?.source));
    return { ...merge, continuesAfter, isRestoredSince, createdSince: await this.#consumersSinceFirstBackup() };
  }

  async #consumersSinceFirstBackup(): Promise<ReadonlySet<string>> {
    const [first] = this.backups;
    const consumers = this.#options.live?.reported ?? [];
    if (!first || consumers.length === 0) return new Set();
    // Only a repository records the time of a backup. That of its last message is a lower bound.
    const backedUpAt = (await readBackupTime(first.source)) ?? parseRfc3339(first.description.facts.lastTime ?? "");
    const isYounger = (created: string): boolean => (parseRfc3339(created) ?? 0n) >= (backedUpAt ?? 0n);
    return new Set(consumers.filter(({ created }) => isYounger(created)).map(({ name }) => name));
  }

  /**
   * Copies follow one shift. After a purge, `newer` shares no message with the last backup that could show it, and would
   * get a shift of its own.
   */
  async #inheritedShifts(newer: History, options: MergeOptions): Promise<Shifts | undefined> {
    const { config, relatives, isRestoredSince } = this.#options;
    const last = this.#lastBackup;
    if (!last || config.mirror || isRestoredSince || !isCopied(relatives)) return undefined;
    return (await isContinuedBy(last.history, newer, options)) ? last.shifts : undefined;
  }

  /** If the stream was deleted or purged after its last backup, its copies still have the sequences of that backup. */
  async #noteRenumbering(merge: Merge, newer: History, step: Step): Promise<void> {
    const { live, isRestoredSince } = this.#options;
    const ofBackups = this.#backupRenumbering;
    const by = merge.alignment.newer.last;
    // A backup from just after a rollback has the shift, but no message that dates it. Then this step has to.
    const isDatedHere = !this.#hasRenumberedBackup && renumbersMessages(merge, newer);
    const isUnchanged = (step === "last" && !live) || (by === ofBackups?.by && !isDatedHere);
    const renumbering = isUnchanged ? ofBackups : by > 0 && (await renumberingOf(merge, newer));
    this.#backupRenumbering = (step === "backup" && !isRestoredSince && renumbering) || undefined;
    if (step !== "backup" && renumbering) this.renumbering ??= renumbering;
  }

  /**
   * Whether the restored stream would have renumbered messages, which a mirror must not. A renumbering between backups
   * is provisional, because the live or saved stream may have the messages at the new sequences already.
   */
  #renumbersResult(step: Step, renumbersNewer: boolean): boolean {
    if (step === "backup") return false;
    const isStreamMissing = step === "last" && !this.#options.live;
    return isStreamMissing ? this.#hasRenumberedBackup : renumbersNewer;
  }

  /**
   * The sequence after which renumbered messages go: the highest that a copy has seen, or can see until the swap.
   * Undefined if they can directly follow `older`, or if nothing is renumbered.
   */
  async #lastReservedSequence(
    older: History,
    newer: History,
    step: Step,
    options: MergeOptions,
  ): Promise<number | undefined> {
    const { config, live, relatives, isRestoredSince, signal } = this.#options;
    if (config.mirror || !isCopied(relatives)) return undefined;
    // `fork` is the first sequence of `newer` after the messages that both sides share.
    const { relation, fork } = await align(older, newer, options);
    if (relation === "continued") return undefined;
    if (live && step !== "last") {
      // The live stream may be the result of an earlier merge of these two histories. That merge's sequences then
      // apply, however far the copies have advanced since.
      const newerInLive = await align(newer, live).catch(ignoreUnlessCancelled);
      const earlierShifts = newerInLive?.older;
      if (earlierShifts && earlierShifts.last > 0) return earlierShifts.place(fork) - 1;
      // A stream that a purge or max_age has emptied up to there seems to continue any backup, which shows no merge.
      const mayBeMerged = isRestoredSince || live.sequences.upTo(older.lastSequence).count > 0;
      if (mayBeMerged && (await isContinuedBy(older, live))) return undefined;
      // Both checks above match messages by timestamp. If that merge gave them new timestamps, the first live message
      // after `older` is taken to be the first renumbered one.
      const liveAfterOlder = live.sequences.above(older.lastSequence);
      if (options.mayHaveNewTimes && liveAfterOlder.count > 0 && (await isContinuedBy(older, live, options))) {
        const gapAtFork = newer.sequences.above(fork - 1).first - fork;
        return liveAfterOlder.first - 1 - gapAtFork;
      }
    }
    const lasts = [older.lastSequence, newer.lastSequence, live?.lastSequence ?? 0];
    const seen = Math.max(
      ...lasts,
      highestSeen(relatives.copies, undefined),
      await highestBackedUp(config.name, relatives, signal),
    );
    // A copy may still have the messages of a recreated stream from before `fork`, so reserve sequences for those too.
    return relation === "created-anew" ? seen + fork - 1 : seen;
  }

  /** A recreated stream copies from its sources again. This omits those messages from the ones to restore. */
  async #withoutDuplicates(merge: Merge, newer: History, options: MergeOptions): Promise<Merge> {
    const { config, relatives, signal } = this.#options;
    const { older, returning, alignment } = merge;
    if (!config.sources?.length || returning.count === 0) return merge;
    const again = await copiedAgain(older, newer, {
      signal,
      returning: alignment.older.placedIn(returning, older.sequences),
      openOrigin: (name) => openOrigin(this.#session, name, relatives, signal),
    });
    this.isSettled &&= again.isSettled || alignment.relation === "continued";
    for (const [origin, count] of again.between) {
      this.warnings.push(
        `up to ${countText(count, "message")} sourced from "${origin}" between the backup and the data loss will not be restored or sourced again`,
      );
    }
    if (again.sequences.count === 0) return merge;
    this.omitted.copied += again.sequences.count;
    return await findMerge({ ...older, sequences: older.sequences.difference(again.sequences) }, newer, options);
  }
}

/** A stream that is only behind its backup has a shift too, but no message that the shift applies to. Pure. */
export const renumbersMessages = ({ alignment }: Merge, newer: History): boolean =>
  newer.sequences.count > 0 && newer.sequences.last >= alignment.newer.firstMoved;

const isCopied = ({ copies, backedUp }: Relatives): boolean => copies.length + backedUp.length > 0;

async function readBackupTime(backup: BackupSource): Promise<bigint | undefined> {
  if (!(backup instanceof RepositorySource)) return undefined;
  return backupTimeNs(await backup.repository.readRecord(backup.state.entry.record));
}

/** A recreation counts too, because restarts change the creation time that would tell the two apart on older servers. */
async function followsRollback(backup: BackupSource | undefined): Promise<boolean> {
  if (!(backup instanceof RepositorySource)) return false;
  const { before } = await backup.repository.readRecord(backup.state.entry.record);
  return before.some(({ isContinued, isRestart, restoredAt }) => !isContinued && !isRestart && !restoredAt);
}

async function isContinuedBy(older: History, live: History, options: MergeOptions = {}): Promise<boolean> {
  const alignment = await align(older, live, options).catch(ignoreUnlessCancelled);
  return alignment?.relation === "continued";
}

/** Describes a shift for the copies: sequences `first` to `last`, if stored at `since` or later, increase by `by`. */
async function renumberingOf({ alignment, older }: Merge, newer: History): Promise<Renumbering> {
  const { firstMoved, last: by } = alignment.newer;
  const isWhole = alignment.relation === "created-anew" || firstMoved === 0;
  const first = isWhole ? 1 : firstMoved;
  const created = isWhole ? parseRfc3339(newer.description.created ?? "") : undefined;
  const firstTime = (await firstFrom(newer, first))?.time;
  // Before nats-server 2.14, restarts can move the creation time past the stream's own messages.
  const isCreatedLate = created !== undefined && firstTime !== undefined && firstTime < created;
  const isDatedByMessage = isCreatedLate && firstTime > ((await firstFrom(older, older.sequences.last))?.time ?? 0n);
  const since = (isDatedByMessage ? firstTime : created) ?? firstTime ?? BigInt(systemClock.now()) * 1_000_000n;
  return { first, last: by + first - 1, by, since };
}

/** A mirror must have the sequences of its origin. */
function mirrorRenumberingError({ name, mirror }: StreamConfig, { origins }: Relatives): RelightError {
  const origin = mirror?.name ?? "";
  const both = shellCommand`relight restore latest ${origin} ${name} --if-exists merge`;
  const beside = `Restore the backup under a different name (restore command, ${Flag.ifExists} side-by-side), then accept the loss: ${shellCommand`relight release ${name}`}`;
  // If the origin is in this run already, the command for both would fail in the same way.
  const canMergeTogether = !mirror?.external && !origins.has(origin);
  const text = `mirror "${name}" and its backup have different messages at the same sequence numbers because "${origin}" was recreated or rolled back`;
  return new RelightError("RESTORE_REFUSED", `${text}; a mirror cannot be renumbered on its own`, {
    context: { stream: name },
    hint: canMergeTogether ? `Merge the mirror and its origin stream together: ${both}` : beside,
  });
}
