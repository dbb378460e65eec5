import type { DifferingMirror } from "../diagnose/differing-mirrors.ts";
import type { MonitoringPort } from "../observe/describe-servers.ts";
import type { UsableBackup } from "../plan/plan-request.ts";
import { type ClusterState, type ObservedStream, streamIn } from "../state/cluster-state.ts";
import type { Ledger } from "../state/ledger.ts";
import type { VerifiedStream } from "../verify/verified-stream.ts";

/** What some checks need besides a cluster state. Undefined: it was not given. */
export interface Background {
  /** RFC 3339. */
  readonly now: string;
  /** What Relight knew before this probe. */
  readonly ledger?: Ledger | undefined;
  readonly backups?: readonly UsableBackup[] | undefined;
  /** What the replicas were found to hold. */
  readonly verified?: readonly VerifiedStream[] | undefined;
  /** Mirrors that were found to differ from their origins. Default: those that the counters show. */
  readonly mirrors?: readonly DifferingMirror[] | undefined;
  /** Where the servers listen for monitoring over HTTP. */
  readonly monitoring?: readonly MonitoringPort[] | undefined;
}

/** A fault, or a risk that becomes one when something else fails. */
export interface Finding {
  /** The number of the check: "D6". It never changes, so it can be filtered and searched for. @pattern ^D[0-9]+$ */
  readonly id: string;
  readonly severity: Severity;
  /** One sentence for a person. */
  readonly title: string;
  /** What was seen, one fact a line. Never empty. @minItems 1 */
  readonly evidence: readonly string[];
  /** What to do about it. */
  readonly hint: string;
}

/** critical: data or service is lost, or nearly so; warning: fix it soon; info: good to know. */
export type Severity = "critical" | "warning" | "info";

/** One check. Pure. */
export interface Check {
  readonly id: string;
  /** What it checks: "members of the meta group". */
  readonly title: string;
  /** What it needs. If that is missing, the check is reported as skipped. */
  readonly needs: readonly Need[];
  readonly examine: (clusterState: ClusterState, background: Background) => readonly Finding[];
}

export type Need = "system-account" | "two-looks" | "ledger" | "backups" | "content" | "monitoring";

/** One finding if there is evidence, otherwise none. */
export function finding(
  id: string,
  severity: Severity,
  { title, evidence, hint }: { readonly title: string; readonly evidence: readonly string[]; readonly hint: string },
): readonly Finding[] {
  return evidence.length === 0 ? [] : [{ id, severity, title, evidence, hint }];
}

/** How evidence names a stream: "APP > ORDERS", as the servers do. */
export function streamLabel({ account, name }: Pick<ObservedStream, "account" | "name">): string {
  return `${account} > ${name}`;
}

/** The same stream in the earlier probe. */
export function inEarlier({ earlier }: ClusterState, stream: ObservedStream): ObservedStream | undefined {
  return streamIn(earlier, stream.account, stream.name);
}
