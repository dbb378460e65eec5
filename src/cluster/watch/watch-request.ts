import type { Repository } from "../../repository/repository.ts";
import type { EventContext } from "../../system/context.ts";
import type { ClusterSession } from "../apply/cluster-session.ts";
import type { RecoveryEvent, RecoveryOutcome } from "../apply/recovery-request.ts";
import type { ClusterStatus } from "../diagnose/cluster-status.ts";
import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import type { Ledger } from "../state/ledger.ts";
import type { Unattended } from "./unattended.ts";
import type { WatchedChange } from "./watched-states.ts";

/** What to watch, and what the watch may do. Durations are in ms. */
export interface WatchRequest {
  /** The first connections. The watch closes them. Without `system`, nothing is planned. */
  readonly first: ClusterSession;
  /** Opens new connections after the old ones were closed for good. Also tries the announced servers. */
  readonly open: (told: readonly string[]) => Promise<ClusterSession>;
  /** The time between the starts of two probes. */
  readonly intervalMs: number;
  /** How long a server must be silent to count as gone, for proposals and for automatic steps. */
  readonly goneAfterMs: number;
  /** Directories of backups from which lost streams may be restored. Read again while something is wrong. */
  readonly backups: readonly string[];
  /** A repository whose last backups count too. */
  readonly repository?: Repository | undefined;
  /** The ledger file. Null: none. */
  readonly ledger: string | null;
  /** Keeps the ledger if there is no file. `read` is called before each probe, and `merge` after it. */
  readonly keeper?: { read(): Promise<Ledger>; merge(clusterState: ClusterState): Promise<Ledger> } | undefined;
  /** Carry out what `mayActUnattended` allows. Needs a ledger and a connection of the system account. */
  readonly auto: boolean;
  readonly audit?: string | undefined;
  readonly tool: string;
}

/** The signal ends the watch. */
export type WatchContext = EventContext<WatchEvent>;

/** A plan, and whether the watch may carry it out by itself. */
export interface Proposal {
  readonly plan: ClusterPlan;
  readonly unasked: Unattended;
}

export type WatchEvent =
  /**
   * Sent after every probe. `proposal` is null without the system account, and until two probes are far enough apart.
   */
  | {
      readonly kind: "probed";
      readonly status: ClusterStatus;
      readonly clusterState: ClusterState;
      /** After this probe. Null without the system account, or if its file cannot be written. */
      readonly ledger: Ledger | null;
      readonly proposal: Proposal | null;
    }
  | { readonly kind: "changed"; readonly at: string; readonly changes: readonly WatchedChange[] }
  /** The proposal changed. Short waits do not count. */
  | { readonly kind: "proposed"; readonly at: string; readonly proposal: Proposal }
  /** Nobody answers any more. The watch tries again. */
  | { readonly kind: "lost"; readonly at: string; readonly reason: string }
  | { readonly kind: "back"; readonly at: string; readonly seconds: number }
  /** The watch begins to carry out its proposal. */
  | { readonly kind: "acting"; readonly at: string; readonly proposal: Proposal }
  | { readonly kind: "recovery"; readonly at: string; readonly event: RecoveryEvent }
  | { readonly kind: "acted"; readonly at: string; readonly outcome: RecoveryOutcome }
  /** The watch does nothing more by itself until it is restarted. */
  | { readonly kind: "stood-down"; readonly at: string; readonly reason: string }
  /** Something other than the cluster is wrong. The watch continues. */
  | { readonly kind: "trouble"; readonly at: string; readonly text: string; readonly hint: string };

/** The result of a watch. */
export interface WatchSummary {
  readonly probes: number;
  readonly seconds: number;
  /** The automatic recoveries, in order. */
  readonly recoveries: readonly RecoveryOutcome[];
  /** The watch was ended during a recovery. The last recovery says what is left. */
  readonly cutOff: boolean;
}

/**
 * Identifies a proposal, to report only new ones. Ignores short waits, such as for a replica that is catching up,
 * because they come and go in every healthy cluster. Also ignores elapsed time. Empty if nothing is proposed. Pure.
 */
export function proposalSignature({ plan, unasked }: Proposal): string {
  const steps = plan.steps.filter(isReportableStep).map(({ id, state, until, blockers }) => {
    return [id, state, until === null ? "" : "timed", ...blockers.map(({ code }) => code)].join(" ");
  });
  if (steps.length === 0) return "";
  // Elapsed time is not reported, since the steps that follow it are.
  const reasons = new Set(unasked.reasons.map(({ code }) => code).filter((code) => code !== "not-silent-enough"));
  return JSON.stringify([steps, [...reasons]]);
}

/** Whether a step is worth reporting: all except waits that end by themselves. */
export function isReportableStep({ kind, reason, blockers }: PlanStep): boolean {
  return (
    kind !== "wait" || blockers.length > 0 || reason === "server" || reason === "starting" || reason === "returned"
  );
}
