import type { ReportPart } from "../../../restore/losses/loss-report-text.ts";

export interface RestoreRequest {
  readonly account: string;
  readonly stream: string;
  /** More streams of the same account, for the same run. */
  readonly others?: readonly string[] | undefined;
  /** null: all of the newest backup, including the messages that arrived while it ran. */
  readonly at: string | null;
  /** Another name; null: its own. */
  readonly as: string | null;
  /** Replace the stream that is there. */
  readonly replace: boolean;
  /** Add what the stream that is there lacks. It keeps its own messages. */
  readonly merge?: boolean | undefined;
  /** A merge publishes the lost messages at the end, or swaps the stream. Default: the plan chooses. */
  readonly append?: boolean | undefined;
  /** `--keep-order`. Only with `merge`. */
  readonly keepOrder?: boolean | undefined;
  /** `--tail`. */
  readonly tail?: boolean | undefined;
}

/** Asks for the plan to undo a stream's last loss. */
export interface UndoRequest extends Pick<RestoreRequest, "account" | "stream" | "append" | "keepOrder" | "tail"> {
  /** A bucket goes back to this moment instead; RFC 3339. */
  readonly to?: string | undefined;
  /** Only this consumer is put back: to its position at `to`, or else to the one that it has lost. */
  readonly consumer?: string | undefined;
  /** Only this key or object. It is a name, and no pattern. */
  readonly key?: string | undefined;
  /** With `key` and without `to`: the `id` of the message whose value is written. */
  readonly revision?: string | undefined;
}

export interface RestorePlanDocument {
  /** Of an undo: the losses that it has found, the last one first. */
  readonly found?: readonly string[] | undefined;
  /** Of a merge into a live stream that can go both ways: whether this plan appends. */
  readonly appends?: boolean | undefined;
  /** The lines "Target: ...", each after a "Source: ..." if that differs. */
  readonly target?: readonly string[] | undefined;
  /** What will happen, a line each. */
  readonly steps: readonly string[];
  /** Of a revert to a revision: what will be written. `preview` is user data, so times in it must not be converted. */
  readonly revision?: { readonly sequence: number; readonly preview: string } | undefined;
  readonly warnings: readonly string[];
  /** Why it cannot be done; empty: it can. */
  readonly refusals: readonly { readonly text: string; readonly hint: string; readonly code?: string }[];
  /** The same on the command line. */
  readonly command: string;
  /** The order has to repeat it. */
  readonly plan: string;
  /** What has to be typed. */
  readonly confirm: string;
}

/** Names a stream or an incident whose loss was intended. */
export interface ReleaseRequest {
  readonly incident?: string | undefined;
  readonly account?: string | undefined;
  readonly stream?: string | undefined;
}

export interface ReleasedLoss {
  /** "ACCOUNT/STREAM" */
  readonly stream: string;
  readonly text: string;
  /** It is no open loss, but the backup before an earlier loss or restore. The release gives that up too. */
  readonly isClosed?: boolean | undefined;
  /** The last backup before the loss, which retention may then delete. */
  readonly backup?: { readonly at: string; readonly messages: number } | undefined;
}

export interface ReleasePlanDocument {
  /** Everything that the release gives up. */
  readonly losses: readonly ReleasedLoss[];
  /** A digest of `losses`. The order has to repeat it, and is refused if the losses have changed. */
  readonly plan: string;
  /** The stream's name, or "12 streams". */
  readonly confirm: string;
}

export interface ReleaseOrder extends ReleaseRequest, RestoreOrder {}

export interface RestoreOrder {
  readonly plan: string;
  readonly confirm: string;
}

export interface ClusterStep {
  readonly text: string;
  readonly state: "planned" | "running" | "done" | "failed" | "blocked";
  readonly note: string;
}

export interface JobDocument {
  readonly id: string;
  readonly what: string;
  /** Who started it. */
  readonly user: string;
  readonly startedAt: string;
  readonly state: "running" | "done" | "failed";
  readonly steps: readonly ClusterStep[];
  /** The result, or what went wrong. */
  readonly text: string;
  readonly hint: string;
  /** At the end of a restore or a recovery: what is back, what is only in a backup, and what is in no backup. */
  readonly summary?: readonly ReportPart[] | undefined;
  /** Of a restore: the `target` of its plan. */
  readonly target?: readonly string[] | undefined;
}

export interface JobsDocument {
  /** One job runs at a time. */
  readonly running: Pick<JobDocument, "id" | "what" | "user" | "startedAt"> | null;
  /** The ID of the last cluster recovery that succeeded since Relight started. */
  readonly lastRecovery?: string | undefined;
}
