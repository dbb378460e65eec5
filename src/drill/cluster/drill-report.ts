import type { StreamComparison } from "../../maintenance/overview/restore-drill-report.ts";

/** Events of a drill, as they happen. Times are in seconds. */
export type DrillEvent =
  /** A step in finding, downloading or building the nats-server. */
  | { readonly kind: "preparing"; readonly text: string }
  | { readonly kind: "started"; readonly version: string; readonly servers: readonly string[] }
  | {
      readonly kind: "loaded";
      readonly stream: string;
      readonly replicas: number;
      readonly messages: number;
      readonly consumers: number;
      readonly homes: readonly string[];
    }
  | { readonly kind: "spare"; readonly server: string }
  | { readonly kind: "backed-up"; readonly streams: number; readonly bytes: number; readonly seconds: number }
  | { readonly kind: "killed"; readonly server: string; readonly lost: readonly LostReplica[] }
  | { readonly kind: "written"; readonly stream: string; readonly messages: number }
  /** The cluster noticed that the server is down. */
  | { readonly kind: "missed"; readonly server: string; readonly seconds: number }
  /** The server is a healthy member again. `waitMs`: time between the two probes that the recovery begins with. */
  | { readonly kind: "restarted"; readonly server: string; readonly seconds: number; readonly waitMs: number }
  | { readonly kind: "declared-gone"; readonly server: string; readonly waitMs: number }
  | { readonly kind: "step"; readonly step: DrillStep }
  | { readonly kind: "recovered"; readonly seconds: number; readonly whole: boolean; readonly left: readonly string[] }
  | { readonly kind: "compared"; readonly comparison: StreamComparison };

export interface LostReplica {
  readonly stream: string;
  /** Replicas on other servers. */
  readonly left: number;
}

/** A recovery step that was carried out. */
export interface DrillStep {
  readonly id: string;
  readonly kind: string;
  readonly why: string;
  readonly state: "done" | "failed";
  readonly seconds: number;
}

export interface DrillReport {
  readonly version: string;
  readonly servers: readonly string[];
  /** The server that replaced the lost one. Empty if the lost server was started again under its name. */
  readonly spare: string;
  readonly killed: string;
  readonly lost: readonly LostReplica[];
  readonly steps: readonly DrillStep[];
  /** The recovery left nothing to do. */
  readonly whole: boolean;
  /** What the recovery left for a person. */
  readonly left: readonly string[];
  readonly streams: readonly StreamComparison[];
  /** True if no stream differs and nothing is left to do. */
  readonly passed: boolean;
  readonly seconds: DrillTimes;
  /** The directory with the backup, the audit log and the servers' logs. Null if it was removed. */
  readonly directory: string | null;
}

/** In seconds. */
export interface DrillTimes {
  readonly start: number;
  readonly load: number;
  readonly backup: number;
  /** From the kill until the cluster noticed it. */
  readonly missed: number;
  /** From the restart of the lost server, or from declaring it gone, until all replicas are current and verified. */
  readonly recovery: number;
  readonly compare: number;
  readonly total: number;
}
