import type { Holder } from "../../jetstream/name-holder.ts";

/** The input of `decideMerge`: what a run has observed of one stream, its backups and its journal entry. */
export interface MergeSituation {
  /**
   * What has the stream's name. `stage` is set while a swap keeps publishers out: `blocked` for the original stream,
   * and `restored` for the rebuilt one until it is opened.
   */
  readonly holder: Holder;
  /** A stream exists and its messages must be kept. A half-restored stream does not count. */
  readonly isLive: boolean;
  /** The journal entry of an interrupted merge. */
  readonly note:
    | {
        /** That merge has saved the original stream, and may have deleted it. */
        readonly hasSaved: boolean;
        /** That merge has restored the live stream and verified it. */
        readonly hasProven: boolean;
      }
    | undefined;
  /** The live stream is the one that the last recorded restore made. */
  readonly isRestored: boolean;
  /** A backup has messages that the next one lacks. */
  readonly backupsShowLoss: boolean;
  /** A loss is recorded or proven, the operator has named a time, or an append has begun. */
  readonly isLossConfirmed: boolean;
  /** How many messages and consumers the backups have, and the stream lacks. */
  readonly lacking: { readonly messages: number; readonly consumers: number };
  /** The last sequence of the live stream is not below that of the backups. */
  readonly reachesBackups: boolean;
  /** The stream is a queue, and the counters do not prove that the messages that it lacks were purged. */
  readonly seemsConsumed: boolean;
  /** Its messages have to follow the new sequences of an origin. */
  readonly followsOrigin: boolean;
  /** A mirror follows its new sequences, so it needs them even if all its lost messages have expired. */
  readonly leadsMirror?: boolean | undefined;
  /** The cluster does not listen on the stream's subjects, so opening the stream would not be enough. */
  readonly isDeaf: boolean;
  /** Consumers have to be put back to positions of their own, and only a swap can do that. */
  readonly movesConsumers?: boolean | undefined;
  /** The stream is a KV bucket or an object store, and not a mirror of one. Clients may be watching it. */
  readonly isBucket: boolean;
}

export interface MergeDecision {
  /**
   * - `lost`: the missing messages are restored.
   * - `lost-with-gap`: the same, and the stream then skips some sequences so that watchers miss no new write.
   * - `complete`: an interrupted merge has restored everything already.
   * - `consumed`: workers may have finished the missing jobs, so they are not restored.
   */
  readonly outcome: "lost" | "lost-with-gap" | "complete" | "consumed";
  /** `swap` rebuilds the stream. `open` only lets publishers back in, after an interrupted merge has shut them out. */
  readonly work: "none" | "open" | "swap";
}

/** Whether acknowledgements, and not a loss, could explain the messages that a queue lacks. Pure. */
export function mayBeConsumed(situation: Omit<MergeSituation, "seemsConsumed">): boolean {
  const { holder, isLive, note, isRestored, backupsShowLoss, isLossConfirmed, lacking } = situation;
  if (!isLive || isLossConfirmed || note?.hasSaved) return false;
  // An interrupted restore has left the stream without its consumers.
  if (holder.stage === "restored" && lacking.consumers > 0) return false;
  // A blocked stream shows that an interrupted merge found a loss. Later deliveries must not hide that.
  if (note) return holder.stage !== "blocked";
  // If a later backup already lacked the messages, workers cannot have consumed them since,
  // unless a restore put them back.
  return !backupsShowLoss || isRestored;
}

/** Decides whether the stream has lost anything, and whether it has to be rebuilt. Pure. */
export function decideMerge(situation: MergeSituation): MergeDecision {
  const { holder, isLive, lacking, followsOrigin, isDeaf } = situation;
  const outcome = decideOutcome(situation);
  const isLost = outcome !== "complete" && outcome !== "consumed";
  const restoresData = isLost && (lacking.messages + lacking.consumers > 0 || situation.leadsMirror);
  const movesConsumers = outcome !== "complete" && situation.movesConsumers === true;
  if (!isLive || restoresData || movesConsumers || followsOrigin || isDeaf) return { outcome, work: "swap" };
  return { outcome, work: holder.stage ? "open" : "none" };
}

function decideOutcome(situation: MergeSituation): MergeDecision["outcome"] {
  const { holder, isLive, note, lacking, reachesBackups, seemsConsumed, isBucket } = situation;
  // A bucket that an interrupted merge has saved needs no gap, because its last sequence is known.
  if (!isLive) return isBucket && !note?.hasSaved ? "lost-with-gap" : "lost";
  if (seemsConsumed && mayBeConsumed(situation)) return "consumed";
  // A server that has lost its client during a restore may have all messages, but not the consumers.
  const isMerged = note?.hasProven || (holder.stage === "restored" && lacking.consumers === 0);
  return isMerged && reachesBackups ? "complete" : "lost";
}
