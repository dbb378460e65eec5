import type { ConsumerInfo, StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { Context } from "../../system/context.ts";
import type { SavedStream } from "../journal/safety/saved-stream.ts";
import type { BegunSwap } from "../journal/swap-journal.ts";
import type { Findings } from "../plan/fault.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import type { SequenceReuse } from "./late-acks.ts";
import type { LiveStream } from "./next-step.ts";
import type { Planned } from "./swap-facts.ts";

/**
 * The input of a swap: which live stream to delete, and what to restore under its name.
 *
 * All kinds of restore run the same steps, and differ only in their order:
 * - A merge has `work: "swap"` and `keeps: true`. The new stream includes the live messages.
 * - A replacement has `work: "swap"` and `keeps: false`. The live messages remain only in a safety backup.
 * - A creation has `work: "create"` and no live stream.
 */
export interface SwapOrder extends Pick<Planned, "work" | "keeps" | "isContinued" | "holdsUpTo"> {
  /** The restored stream has a longer `max_age`, so the live one must not lose messages that the plan counts on. */
  readonly pausesExpiry?: boolean | undefined;
  /** The journal entry from which another run can resume the swap after a crash. */
  readonly entry: BegunSwap;
  /** The live stream at planning time. Undefined if it did not exist. */
  readonly live: StreamInfo | undefined;
  /** Provides the stream to restore. Undefined if the live stream is only saved and deleted. */
  readonly content: SwapContent | undefined;
  /** Continue if the server refuses to block publishers, provided that no message arrives. */
  readonly mayGoUnblocked?: boolean | undefined;
  /** Whether the stream needs a safety backup before it is deleted. Default: always. */
  readonly isWorthSaving?: ((blocked: StreamInfo) => boolean) | undefined;
  /** Set if the new stream gives sequences of the live one to other messages, which late acknowledgements must not hit. */
  readonly reuse?: SequenceReuse | undefined;
  /** Replaces a stale order. Throws PLAN_OUTDATED if the operator should review the new plan first. */
  planAgain(current: StreamInfo | undefined, change: Change): Promise<SwapOrder>;
}

/** Why a plan is stale. */
export type Change =
  /** The stream has received more messages than the plan has capacity for. */
  | "growth"
  /** This run or another restore may have changed the stream. */
  | "restore"
  /** Another client has deleted, recreated or reconfigured the stream. */
  | "foreign";

/** A live stream that the swap has blocked and backed up in order to delete it. */
export interface TakenStream {
  readonly info: StreamInfo;
  readonly saved: SavedStream;
  /** The consumers, read after the safety backup. Empty for a replacement. */
  readonly consumers: readonly ConsumerInfo[];
}

/** A stream that another client created during the transfer. The swap has already blocked and saved it. */
export interface Latecomer {
  /** All saved streams, oldest first. The latecomer is the last. */
  readonly taken: readonly TakenStream[];
  /** Deletes the latecomer. The server accepts the end of the archive only if the name is free. */
  readonly remove: () => Promise<void>;
}

/** What the swap knows when it asks for a restore to be prepared. */
export interface Sending {
  /** The saved streams, oldest first: the planned one, then any that other clients created during the swap. */
  readonly taken: readonly TakenStream[];
  /** Whether the stream may be restored closed: with renamed subjects, so that no publisher reaches it unverified. */
  readonly mayClose: boolean;
  /** An interrupted run has completed the transfer, so only the verification remains. */
  readonly isSent?: boolean;
  /** Call this before sending the end of the archive, to include the messages of a {@link Latecomer}. */
  readonly findLatecomer: () => Promise<Latecomer | undefined>;
}

/**
 * The callbacks through which a merge, a replacement or a creation provides the new stream. The swap calls `prepare`
 * and `whileMissing` for each attempt, and `openConfig` after the verification. Errors of the backup sources propagate.
 */
export interface SwapContent {
  /** The server and the account at planning time. */
  readonly target: RestoreTarget;
  /** The time of the newest message in the backups; RFC 3339. */
  readonly lastTime: string | null;
  /**
   * For a rollback: the last sequence of each origin stream that the old stream may resume copying from. Default: the
   * origins that the job restores.
   */
  readonly originals?: ReadonlyMap<string, number> | undefined;
  /** Classifies the stream that currently has the name. Default: by the markers in its configuration. */
  stageOf?(info: StreamInfo): Promise<LiveStream["stage"]>;
  /**
   * Plans the restore before the deletion. The backup must be verified, unless that can be done during the transfer.
   */
  prepare(sending: Sending): Promise<PreparedRestore>;
  /** Adjusts the restore between the deletion and the transfer, while mirrors and sources cannot advance. */
  whileMissing(prepared: PreparedRestore, taken: readonly TakenStream[], isRollback: boolean): Promise<PreparedRestore>;
  /** Reports problems with consumers that an interrupted run restored, before they accept pulls again. Never throws. */
  checkConsumers?(context: Context): Promise<Partial<Findings>>;
  /** The final configuration, which makes the restored stream accept publishes. */
  openConfig(restored: StreamInfo): StreamConfig;
}
