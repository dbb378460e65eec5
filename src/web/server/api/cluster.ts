import type { ClusterStep } from "./changes.ts";
import type { PageState } from "./site.ts";

/** What one look at a cluster shows. */
export interface ClusterPicture {
  readonly servers: readonly ServerRow[];
  /** Worst first. */
  readonly streams?: readonly ReplicaRow[];
  /** How many are left out. */
  readonly moreStreams?: number;
}

/** The latest probe, which all viewers share. */
export interface LiveClusterPicture extends ClusterPicture {
  /** The time since the probe began. */
  readonly ageMs: number;
  /** Changes when plans should be created again: with the health of a server or stream, and once a minute. */
  readonly revision: number;
}

export interface ReplicaRow {
  /** "ACCOUNT/STREAM". */
  readonly name: string;
  readonly state: PageState;
  readonly text: string;
  readonly replicas: readonly { readonly server: string; readonly role: "leader" | "replica" | "behind" | "down" }[];
}

export interface ClusterDocument extends ClusterPicture {
  /** Worst first. */
  readonly findings: readonly ClusterFinding[];
  /** What `relight cluster apply` would do. */
  readonly steps: readonly ClusterStep[];
  readonly summary: string;
  /** What a person should do next; absent: nothing. */
  readonly advice?: ClusterAdvice;
  /** The same on the command line. */
  readonly command: string;
  /** The order has to repeat it. It stays the same while the plan does. null: there is nothing to do. */
  readonly plan: string | null;
  /** What has to be typed: the names of servers that are given up, or the cluster's. */
  readonly confirm: readonly string[];
}

export interface ClusterAdvice {
  readonly cause: string;
  readonly losses: readonly string[];
  /** What a person has to do outside the page, in order. */
  readonly steps: readonly string[];
  /** What the recovery that is offered does; null: none is offered. */
  readonly work: string | null;
  /** A way that only the command line has. */
  readonly otherwise: { readonly text: string; readonly command: string } | null;
}

export interface ClusterFinding {
  readonly severity: PageState;
  readonly text: string;
  /** What it was seen by. */
  readonly evidence: string;
  readonly cure: string;
}

export interface ServerRow {
  readonly name: string;
  readonly state: PageState;
  readonly version: string;
  readonly text: string;
}

export interface RecoverOrder {
  readonly plan: string;
  readonly confirm: readonly string[];
}
