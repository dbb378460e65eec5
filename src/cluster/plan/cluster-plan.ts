import type { GivenUpStream } from "../state/pending-restores.ts";
import type { VersionHazard } from "../state/version-hazards.ts";

/**
 * The steps that recover a cluster, in order: plain JSON data. A plan is true only for the moment for which it was
 * made. Before each step, look and plan again; do the step only if the new plan has it too, as `ready`.
 */
export interface ClusterPlan {
  readonly format: "relight-cluster-plan";
  readonly formatVersion: 1;
  /** When the cluster was looked at. RFC 3339, like all times here. */
  readonly takenAt: string;
  readonly plannedAt: string;
  readonly outlook: Outlook;
  /** One sentence for a person. */
  readonly summary: string;
  /** True if nothing is left for a person. */
  readonly complete: boolean;
  readonly versions: readonly string[];
  readonly hazards: readonly VersionHazard[];
  readonly steps: readonly PlanStep[];
  /** What a person should know besides. */
  readonly notes: readonly string[];
}

export type Outlook =
  /** Nothing to do. */
  | "whole"
  /** There are steps that can be done now. */
  | "act"
  /** There is nothing to do now but wait. */
  | "wait"
  /** Nothing must be done: there is a partition, there may be two leaders, or Relight sees too little. */
  | "hold"
  /** A person has to do something first. */
  | "blocked";

export type StepKind =
  | "wait"
  /** A person looks, decides or repairs: Relight has no safe way. */
  | "ask"
  | "add-node"
  | "back-up-first"
  | "salvage"
  | "peer-remove"
  | "scale-down"
  | "scale-up"
  | "step-down"
  | "move"
  | "cancel-move"
  | "evacuate"
  | "meta-rescue"
  | "delete-stub"
  | "restore"
  /** Restores the positions that consumers have lost with their server. */
  | "restore-consumers";

/** What a wait or a review is about, for those that are treated differently from the rest of their kind. */
export type StepReason = "server" | "starting" | "returned" | "move" | "restore" | "healed" | "lost" | "consumer";

/** What a step changes or waits for. Fields that do not apply are null. */
export interface StepTarget {
  readonly server: string | null;
  /** The Raft peer id of the server. */
  readonly peer: string | null;
  readonly account: string | null;
  readonly stream: string | null;
  readonly consumer: string | null;
}

export type StepState =
  /** The step can be done now. */
  | "ready"
  /** Other steps come first. */
  | "later"
  /** Time has to pass, or the cluster has to change first: see `until`. */
  | "waiting"
  /** Only a person can change what stands in the way: see `blockers`. */
  | "blocked";

export interface PlanStep {
  /** The same in every plan for the same trouble: "peer-remove:n2", "restore:APP/ORDERS". */
  readonly id: string;
  readonly kind: StepKind;
  readonly reason?: StepReason | undefined;
  readonly target: StepTarget;
  readonly by: "relight" | "operator";
  readonly why: string;
  /** What it may cost. */
  readonly risk: string;
  /** What must be true at the moment of the step. */
  readonly precondition: readonly Condition[];
  /** Ids of the steps that must be done first. */
  readonly after: readonly string[];
  readonly verify: Verification;
  /** How to undo the step; null: it cannot be undone. */
  readonly undo: string | null;
  /** The step may be done without asking a person. */
  readonly safe: boolean;
  readonly state: StepState;
  /** When the step can be done, if known. */
  readonly until: string | null;
  readonly blockers: readonly Blocker[];
  /** The facts behind the step. */
  readonly evidence: readonly string[];
  readonly arguments: StepArguments;
  /**
   * Streams that lose their last replica by this step. Before it, the ledger notes the backup that each comes back
   * from.
   */
  readonly givesUp: readonly GivenUpStream[];
}

/** Details for carrying out the step. Fields that do not apply are null. */
export interface StepArguments {
  /** scale-down, scale-up: the new number. */
  readonly replicas: number | null;
  /** meta-rescue: the new quorum. */
  readonly quorumNeeded: number | null;
  /** restore: the backup's directory. */
  readonly backup: string | null;
  /** restore: when the backed-up stream was created, if the backup says so. */
  readonly created: string | null;
  /** restore: when the backup was taken. */
  readonly takenAt: string | null;
  /**
   * What happens to messages that arrived under the name after the loss. They are always backed up first. "follow":
   * they are merged with the restored ones. A restore says so if the stream exists, and is merged in place. "keep":
   * they are a mirror's, and only stay in that backup.
   */
  readonly newer: "follow" | "keep" | null;
  /** move: the new server. step-down: the new leader. */
  readonly preferred: string | null;
  /** The last sequence that the stream must reach. */
  readonly lastSeq: number | null;
  /** add-node: some or all streams can go on without the server if the operator accepts fewer replicas. */
  readonly fewerWillDo: boolean | null;
}

export interface Verification {
  /** For a person: how Relight sees that the step is done. */
  readonly text: string;
  readonly done:
    | "leader-stable"
    | "member-current"
    | "member-gone-and-healed"
    | "replicas-current"
    | "survivor-leads"
    | "peer-dropped"
    | "server-empty"
    | "offline-flagged"
    | "one-meta-leader"
    | "backup-proven"
    | "stream-gone"
    | "content-equal"
    | "person";
  /** @minimum 1 */
  readonly pollMs: number;
  /** The step has failed after this long without progress. @minimum 1 */
  readonly giveUpMs: number;
}

export interface Condition {
  readonly code: ConditionCode;
  readonly text: string;
}

export type ConditionCode =
  | "one-meta-leader"
  | "no-meta-leader"
  | "meta-quorum"
  | "server-silent"
  | "server-answers"
  | "offline-flagged"
  | "no-change-in-flight"
  | "streams-at-quorum"
  | "survivor-has-data"
  | "r1-covered"
  | "candidates"
  | "stub-empty"
  | "inventory-complete"
  | "fenced";

/** Why a step cannot be done, and what a person can do about it. */
export interface Blocker {
  readonly code: string;
  readonly text: string;
  readonly hint: string;
}
