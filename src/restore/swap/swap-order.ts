import type { ConsumerInfo, StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { Context } from "../../system/context.ts";
import type { SavedStream } from "../journal/safety/saved-stream.ts";
import type { BegunSwap } from "../journal/swap-journal.ts";
import type { Findings } from "../plan/fault.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import type { LiveStream } from "./next-step.ts";
import type { Planned } from "./swap-facts.ts";

/** What to swap for what. A merge, a replacement and a creation differ only in this. */
export interface SwapOrder extends Pick<Planned, "work" | "keeps" | "isContinued" | "holdsUpTo"> {
  /** What the journal gets. */
  readonly entry: BegunSwap;
  /** The stream that the plan has seen. */
  readonly live: StreamInfo | undefined;
  /** Undefined for a stream that is only taken away. */
  readonly content: SwapContent | undefined;
  /** If the server refuses to block the stream, the swap goes on as long as nobody writes to it. */
  readonly mayGoUnblocked?: boolean | undefined;
  /** Default: every stream is saved. */
  readonly isWorthSaving?: ((blocked: StreamInfo) => boolean) | undefined;
  /** Plans again, as the next run would. Throws PLAN_OUTDATED if a person should see the new plan first. */
  planAgain(found: StreamInfo | undefined, change: Change): Promise<SwapOrder>;
}

/** Why a plan no longer holds. `growth`: it has no room for the newest messages. `restore`: this run or another one has worked on the stream. */
export type Change = "growth" | "restore" | "foreign";

/** A stream that is blocked and saved, and that leaves. */
export interface TakenStream {
  readonly info: StreamInfo;
  readonly saved: SavedStream;
  /** Its consumers after it was saved. Empty if the swap keeps nothing. */
  readonly consumers: readonly ConsumerInfo[];
}

/** A stream that took the name while the archive was sent. It is the last of `taken`. */
export interface Latecomer {
  readonly taken: readonly TakenStream[];
  /** Deletes it, so that the server accepts the end of the archive. */
  readonly remove: () => Promise<void>;
}

export interface Sending {
  /** The streams that have had the name, oldest first. */
  readonly taken: readonly TakenStream[];
  /** Whether the stream may be restored without its subjects, and opened afterwards. */
  readonly mayClose: boolean;
  /** A killed run has sent it, so that it only has to be proven. */
  readonly isSent?: boolean;
  readonly findLatecomer: () => Promise<Latecomer | undefined>;
}

/** What a swap restores. Methods throw what the sources throw. */
export interface SwapContent {
  /** The server and the account, as the plan has seen them. */
  readonly target: RestoreTarget;
  /** The time of the newest message in the backups; RFC 3339. */
  readonly lastTime: string | null;
  /** The origins that a stream may go on copying from if it is put back. Default: those that the job restores. */
  readonly originals?: ReadonlyMap<string, number> | undefined;
  /** Says how far a stream is that has the name. Default: its configuration says so. */
  stageOf?(info: StreamInfo): Promise<LiveStream["stage"]>;
  /** Plans the restore. It is verified, unless that can happen while it is sent. */
  prepare(sending: Sending): Promise<PreparedRestore>;
  /** Called once the name is free, when no copy can move. `isPutBack`: the old stream is what comes. */
  whileMissing(prepared: PreparedRestore, taken: readonly TakenStream[], isPutBack: boolean): Promise<PreparedRestore>;
  /** What is wrong with the consumers that a killed run has restored. Called before the hold ends. Never throws. */
  checkConsumers?(context: Context): Promise<Partial<Findings>>;
  /** The configuration that opens the restored stream. */
  openConfig(restored: StreamInfo): StreamConfig;
}
