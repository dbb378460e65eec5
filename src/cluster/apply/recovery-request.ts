import type { NatsConnection } from "@nats-io/nats-core";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Choices } from "../../restore/plan/choices.ts";
import type { LossReport } from "../../restore/plan/loss-report.ts";
import type { EventContext } from "../../system/context.ts";
import type { AccountJwts } from "../observe/find-foreign-origins.ts";
import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import type { OperatorWords, PlanRequest, Thresholds } from "../plan/plan-request.ts";
import type { Probe, UnopenedAccount } from "../state/cluster-state.ts";

/** What a recovery works with. Durations are in ms. */
export interface RecoveryRequest {
  /** A connection of the system account. Without it there can be no plan. */
  readonly system: NatsConnection;
  /** The account whose streams are recovered. Steps of accounts without a session are left to the operator. */
  readonly account: Session | undefined;
  /** Further accounts whose streams are recovered. */
  readonly others?: readonly Session[];
  /** Accounts that should be among them, but could not be connected to. */
  readonly unopened?: readonly UnopenedAccount[] | undefined;
  /** Their imports show which streams copy from other accounts. */
  readonly jwts?: AccountJwts | undefined;
  /** The operator's decisions, such as which servers are gone and which losses are accepted. */
  readonly words: OperatorWords;
  /** Streams ("ACCOUNT/STREAM") whose present state is correct, even if the ledger says otherwise. */
  readonly accept?: readonly string[];
  /** Directories with backups from which lost streams may be restored. */
  readonly backups?: readonly string[];
  /** A repository whose last backups count too. It keeps the pending work, so that any host can finish it. */
  readonly repository?: Repository | undefined;
  /** For the streams that are restored. The plan chooses the rest. */
  readonly choices?: Partial<Choices> | undefined;
  readonly thresholds?: Thresholds;
  /** The file that records what the cluster holds and what was done to it. */
  readonly ledger: string;
  /** The audit log. Default: beside the ledger, see `recoveryPlaces`. */
  readonly audit?: string | undefined;
  /** The directory for backups that the recovery makes. Default: beside the ledger. */
  readonly newBackups?: string;
  /** A probe taken at least 12 s ago. It saves the wait between the first two probes. */
  readonly earlier?: Probe | undefined;
  /** Ids of the steps that may be carried out. Default: all. */
  readonly only?: ReadonlySet<string> | undefined;
  /** Asked once before each step that cannot be undone. Default: yes. */
  readonly confirm?: ((step: PlanStep, plan: ClusterPlan) => Promise<boolean>) | undefined;
  /**
   * Asked before every step, with the current plan and its request. Returns the reason to stop, or null to continue.
   * Default: continue.
   */
  readonly forbid?: (plan: ClusterPlan, planned: PlanRequest) => Promise<LeftOver | null>;
  /** Who started the recovery and why, for the audit log. */
  readonly occasion?: string;
  /** The longest total wait for time to pass and for servers to return. Default: 15 minutes. */
  readonly maxWaitMs?: number;
  /** The tool name in the manifests of backups that the recovery makes. */
  readonly tool: string;
}

/** The signal stops the recovery between two steps. A step in progress is abandoned only if that is safe. */
export type RecoveryOptions = EventContext<RecoveryEvent>;

export type RecoveryEvent =
  /** The recovery waits before it takes the second probe. */
  | { readonly kind: "looking"; readonly waitMs: number }
  /** Backups without proof, such as those of the `nats` CLI, are being read. */
  | { readonly kind: "reading-backups"; readonly count: number; readonly bytes: number }
  /** `missing`: the streams that are gone or hold less than they should, such as "APP/ORDERS". */
  | { readonly kind: "planned"; readonly plan: ClusterPlan; readonly missing?: readonly string[] }
  | { readonly kind: "waiting"; readonly step: PlanStep; readonly giveUpMs: number }
  | { readonly kind: "step-begun"; readonly step: PlanStep }
  /** What a step in progress is still waiting for. */
  | { readonly kind: "progress"; readonly step: PlanStep; readonly text: string; readonly seconds: number }
  /** The cluster lost something during or between steps, so it is observed again. */
  | { readonly kind: "changed"; readonly changes: readonly string[] }
  /** The recovery goes on, but a person should know this. */
  | {
      readonly kind: "warning";
      readonly text: string;
      /** The parts of `text`, if the warning is about one stream. */
      readonly note?: { readonly stream: string; readonly text: string };
      /** It asks nothing of the operator. */
      readonly isDetail?: boolean | undefined;
    }
  /** What the recovery waits for, or has seen, after its last step. */
  | { readonly kind: "notice"; readonly text: string }
  | { readonly kind: "step-ended"; readonly step: StepRecord };

/** The prefix of the lines in a step's `evidence` that are shown to the operator as warnings. */
export const warningMark = "warning: ";

/** One step that was begun: the plan's reasons for it, and its result. */
export interface StepRecord
  extends Pick<PlanStep, "id" | "kind" | "target" | "why" | "risk" | "precondition" | "undo" | "arguments"> {
  /** `done`: carried out and verified. `unknown`: begun, but its result is not known. */
  readonly state: "done" | "failed" | "unknown";
  readonly begunAt: string;
  readonly seconds: number;
  /** The facts behind the step, and the facts seen after it. */
  readonly evidence: readonly string[];
  readonly error: { readonly code: string; readonly message: string; readonly hint: string } | null;
}

/** The result of a recovery: plain JSON data. */
export interface RecoveryOutcome {
  readonly format: "relight-cluster-recovery";
  readonly formatVersion: 1;
  readonly begunAt: string;
  /** The duration of the recovery, in seconds. */
  readonly seconds: number;
  readonly status: /** There was nothing to do. */
    | "whole"
    /** Every step was carried out and verified. */
    | "recovered"
    /** Something is left for a person, or has to wait. */
    | "left"
    /** A step failed. Steps of other streams that do not depend on it were still carried out. */
    | "failed"
    | "cancelled";
  /** One sentence for a person. */
  readonly summary: string;
  readonly steps: readonly StepRecord[];
  /** Ids of the steps that failed and did not succeed on another attempt. */
  readonly failed: readonly string[];
  /** What is left and how to solve it. Empty if everything is done. */
  readonly left: readonly LeftOver[];
  /** The data of the lost streams, also of those that a killed run has restored. */
  readonly lossReport: LossReport;
  /** The last plan. Null if none could be made. */
  readonly plan: ClusterPlan | null;
  readonly ledger: string;
  readonly audit: string;
}

export interface LeftOver {
  /** The account whose credential is missing, if that is the reason. */
  readonly account?: string;
  /** The step's id. Null if the text is not about a step. */
  readonly step: string | null;
  readonly text: string;
  readonly hint: string;
}
