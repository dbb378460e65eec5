import type { Holder } from "../../jetstream/name-holder.ts";

/** All that decides what a merge does to one stream. */
export interface MergeSituation {
  readonly holder: Holder;
  /** There is a stream whose messages count. One that a restore has not filled does not. */
  readonly isLive: boolean;
  /** What the journal says of a merge that has not ended. */
  readonly note:
    | {
        readonly hasSaved: boolean;
        /** That merge has proven the live stream. */
        readonly hasProven: boolean;
      }
    | undefined;
  /** The live stream is the one that the last recorded restore made. */
  readonly isRestored: boolean;
  /** A backup has messages that the next one lacks. */
  readonly backupsShowLoss: boolean;
  /** A loss is recorded or proven, the operator has named a time, or an append has begun. */
  readonly isLossTold: boolean;
  /** How many messages and consumers the backups have, and the stream lacks. */
  readonly lacking: { readonly messages: number; readonly consumers: number };
  /** The last sequence of the live stream is not below that of the backups. */
  readonly reachesBackups: boolean;
  /** The stream is a queue, and the counters do not prove that the messages that it lacks were purged. */
  readonly seemsConsumed: boolean;
  /** Its messages have to follow the new sequences of an origin. */
  readonly followsOrigin: boolean;
  /** It is set aside, and would take no message if it were opened. */
  readonly isDeaf: boolean;
  /** Consumers have to be put back to positions of their own, and only a swap can do that. */
  readonly movesConsumers?: boolean | undefined;
  /** It is a bucket with writes of its own, which clients may watch. */
  readonly isBucket: boolean;
}

export interface MergeDecision {
  /**
   * `lost`: what the stream lacks comes back. `lost-with-gap`: the same, and its sequences then skip some. Nothing comes
   * back if a killed merge has made the stream `complete`, or if what it lacks was `consumed`.
   */
  readonly outcome: "lost" | "lost-with-gap" | "complete" | "consumed";
  /** `open`: a killed merge has left a complete stream that takes no messages. */
  readonly work: "none" | "open" | "swap";
}

/** Whether the consumers of a queue may explain what it lacks. Pure. */
export function mayBeConsumed(situation: Omit<MergeSituation, "seemsConsumed">): boolean {
  const { holder, isLive, note, isRestored, backupsShowLoss, isLossTold, lacking } = situation;
  // A restore that was cut off has left the stream without its consumers.
  if (holder.stage === "restored" && lacking.consumers > 0) return false;
  // A blocked stream shows that a killed merge found a loss. Later deliveries must not hide it.
  // And no consumer of the live stream can have had what was gone before a later backup.
  const wasLossFound = note ? holder.stage === "blocked" : backupsShowLoss && !isRestored;
  return isLive && !note?.hasSaved && !isLossTold && !wasLossFound;
}

/** Pure. */
export function decideMerge(situation: MergeSituation): MergeDecision {
  const { holder, isLive, lacking, followsOrigin, isDeaf } = situation;
  const outcome = outcomeOf(situation);
  const isReturning = outcome !== "complete" && outcome !== "consumed" && lacking.messages + lacking.consumers > 0;
  const isMoving = outcome !== "complete" && situation.movesConsumers === true;
  if (!isLive || isReturning || isMoving || followsOrigin || isDeaf) return { outcome, work: "swap" };
  return { outcome, work: holder.stage ? "open" : "none" };
}

function outcomeOf(situation: MergeSituation): MergeDecision["outcome"] {
  const { holder, isLive, note, lacking, reachesBackups, seemsConsumed, isBucket } = situation;
  if (!isLive) return isBucket && !note?.hasSaved ? "lost-with-gap" : "lost";
  if (seemsConsumed && mayBeConsumed(situation)) return "consumed";
  // A server that has lost its client during a restore may have all messages, but not the consumers.
  const isMerged = note?.hasProven || (holder.stage === "restored" && lacking.consumers === 0);
  return isMerged && reachesBackups ? "complete" : "lost";
}
