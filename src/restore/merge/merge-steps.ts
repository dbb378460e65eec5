import { RelightError } from "../../errors.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { align } from "../../source/merge/align.ts";
import { copiedAgain } from "../../source/merge/copied-again.ts";
import { type Extended, extendByTwins } from "../../source/merge/extend-by-twins.ts";
import { renumberedMirror, renumberedSources } from "../../source/merge/follow-renumbering.ts";
import { firstFrom, type History, openHistory } from "../../source/merge/history.ts";
import { applyMerge, findMerge, type Merge, type MergeOptions } from "../../source/merge/merge-histories.ts";
import type { Renumbering } from "../../source/merge/renumbering.ts";
import { systemClock } from "../../system/clock.ts";
import { countText } from "../../text/text.ts";
import { ignoreUnlessCancelled } from "../plan/live-copies.ts";
import { highestSeen } from "../plan/plan-copies.ts";
import type { LiveHistory } from "./live-history.ts";
import { highestBackedUp, openOrigin, type Relatives, twinsOf } from "./relatives.ts";

export interface MergeStepsOptions {
  readonly config: StreamConfig;
  readonly live: LiveHistory | undefined;
  readonly relatives: Relatives;
  /** The moment that is restored; nanoseconds since 1970. Undefined: all that was lost comes back. */
  readonly until: bigint | undefined;
  /** The consumers that an unfinished merge has planned. */
  readonly consumers?: ReadonlySet<string> | undefined;
  readonly keepOrder?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** What the newer history of a step is. `last`: the live stream, or the lack of one. */
export type Step = "backup" | "saved" | "last";

/**
 * Merges the histories of one stream, oldest first, so that the result fits the streams that it copies and that copy it.
 * Its fields say what it has found so far. Its methods throw RESTORE_REFUSED, and what the sources throw.
 */
export class MergeSteps {
  /** Set if the live stream's messages get other sequences. */
  renumbering: Renumbering | undefined;
  readonly taken: Extended["taken"][number][] = [];
  /** The last sequence of the first backup that has messages which the next one lacks. */
  endBeforeLoss: number | undefined;
  /** The creation time in the first backup. */
  firstCreated: string | undefined;
  readonly warnings: string[] = [];
  /** False: the stream is still copying what its backup has, so the plan is outdated once it has copied more. */
  isSettled = true;
  /** Twins have the sequences of before a step that moved messages. */
  #hasMoved = false;
  #movesBackup = false;
  readonly #session: Session;
  readonly #options: MergeStepsOptions;

  constructor(session: Session, options: MergeStepsOptions) {
    this.#session = session;
    this.#options = options;
  }

  /** A history of a copy, in the sequences that its origins have after their merges. */
  async following(history: History): Promise<History> {
    const { config, relatives } = this.#options;
    const moved = new Map(
      [...relatives.origins].flatMap(([name, { renumbering }]) => (renumbering ? [[name, renumbering]] : [])),
    );
    const [first] = moved.values();
    if (!first) return history;
    return config.mirror ? await renumberedMirror(history, first) : renumberedSources(history, moved);
  }

  /** All messages of several backups, oldest first, each once. */
  async mergeAll(sources: readonly BackupSource[]): Promise<History | undefined> {
    let merged: History | undefined;
    for (const source of sources) {
      const newer = await this.following(await openHistory(source, this.#options.signal));
      this.firstCreated ??= newer.description.created;
      merged = merged ? applyMerge(await this.find(merged, newer, "backup"), newer) : newer;
    }
    return merged;
  }

  async find(given: History, newer: History, step: Step, options: MergeOptions = {}): Promise<Merge> {
    const { config, live, relatives, until, consumers, keepOrder, signal } = this.#options;
    const twins = twinsOf(this.#session, { config, older: given, newer }, relatives, signal);
    const { history: older, taken } = await extendByTwins(given, newer, this.#hasMoved ? [] : twins, {
      ...options,
      until,
      staysWithin: step !== "last",
    });
    this.taken.push(...taken);
    const merging = { ...options, consumers, keepOrder, signal, after: await this.#after(older, newer, step, options) };
    const merge = await this.#withoutDoubles(await findMerge(older, newer, merging), newer, merging);
    const olderShift = merge.alignment.older.last;
    const shift = merge.alignment.newer.last;
    // Backups of a mirror may move to where the live one has their messages, but nowhere else.
    const moves =
      step === "last" && !live ? this.#movesBackup : step !== "backup" && newer.sequences.count > 0 && shift > 0;
    if (config.mirror && moves) throw cannotMove(config, merge);
    this.#movesBackup = step === "backup" && (this.#movesBackup || (newer.sequences.count > 0 && shift > 0));
    if (step === "backup" && merge.returning.count > 0) this.endBeforeLoss ??= older.lastSequence;
    this.#hasMoved ||= shift + olderShift > 0;
    if (shift > 0 && (step === "saved" || (step === "last" && live)))
      this.renumbering ??= await renumberingOf(merge, newer);
    // A stream that was set back may still be behind a copy.
    const isAhead = step === "last" && !config.mirror && shift === 0;
    return isAhead ? { ...merge, continuesAfter: highestSeen(relatives.copies, undefined) } : merge;
  }

  /** Where the messages go that need new sequences: after all that a copy has seen, or can see until the swap. */
  async #after(older: History, newer: History, step: Step, options: MergeOptions): Promise<number | undefined> {
    const { config, live, relatives, signal } = this.#options;
    if (config.mirror || relatives.copies.length + relatives.backedUp.length === 0) return undefined;
    const { relation, fork } = await align(older, newer, options);
    if (relation === "continued") return undefined;
    if (live && step !== "last") {
      // An earlier merge has placed them already, and the copies have moved on since.
      const placed = await align(newer, live).catch(ignoreUnlessCancelled);
      if (placed?.older.last) return placed.older.place(fork) - 1;
      if ((await align(older, live).catch(ignoreUnlessCancelled))?.relation === "continued") return undefined;
      // If the restore gave new times, the renumbered messages are known only by their place behind the old ones.
      const behind = live.sequences.above(older.lastSequence);
      const isMerged = async () =>
        (await align(older, live, options).catch(ignoreUnlessCancelled))?.relation === "continued";
      if (options.mayHaveNewTimes && behind.count > 0 && (await isMerged()))
        return behind.first - 1 - (newer.sequences.above(fork - 1).first - fork);
    }
    const lasts = [older.lastSequence, newer.lastSequence, live?.lastSequence ?? 0];
    const seen = Math.max(
      ...lasts,
      highestSeen(relatives.copies, undefined),
      await highestBackedUp(config.name, relatives, signal),
    );
    // A copy may still have the first messages of the new stream, which need room too.
    return relation === "created-anew" ? seen + fork - 1 : seen;
  }

  /** Leaves out of a backup what the stream has copied from its sources again. */
  async #withoutDoubles(merge: Merge, newer: History, options: MergeOptions): Promise<Merge> {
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
    return await findMerge({ ...older, sequences: older.sequences.difference(again.sequences) }, newer, options);
  }
}

async function renumberingOf({ alignment }: Merge, newer: History): Promise<Renumbering> {
  const { firstMoved, last: by } = alignment.newer;
  const isWhole = alignment.relation === "created-anew" || firstMoved === 0;
  const first = isWhole ? 1 : firstMoved;
  const created = isWhole ? parseRfc3339(newer.description.created ?? "") : undefined;
  const since = created ?? (await firstFrom(newer, first))?.time ?? BigInt(systemClock.now()) * 1_000_000n;
  return { first, last: by + first - 1, by, since };
}

/** A mirror must have the sequences of its origin. */
function cannotMove({ name, mirror }: StreamConfig, { alignment }: Merge): RelightError {
  const context = { stream: name };
  if (alignment.relation === "went-back") {
    return new RelightError(
      "RESTORE_REFUSED",
      `mirror "${name}" is still replicating messages that are also in its backup`,
      {
        context,
        hint: "Retry after the mirror has caught up with its origin stream.",
      },
    );
  }
  const origin = mirror?.name ?? "";
  const both = shellCommand`relight restore latest ${origin} ${name} --if-exists merge`;
  const beside = `Restore the backup under a different name: ${Flag.ifExists} side-by-side`;
  const text = `mirror "${name}" and its backup have different messages at the same sequence numbers because "${origin}" was recreated`;
  return new RelightError("RESTORE_REFUSED", `${text}; a mirror cannot be renumbered on its own`, {
    context,
    hint: mirror?.external ? beside : `Merge the mirror and its origin stream together: ${both}`,
  });
}
