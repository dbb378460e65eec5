import { type Alarm, type AlarmKind, isTailRestore } from "../maintenance/overview/alarm.ts";

/** These can wait until the morning. The rules in deploy/prometheus use the same list. */
export const warningKinds: readonly AlarmKind[] = [
  "not-covered",
  "set-aside",
  "slow-restore",
  "no-drill",
  "no-verification",
  "no-copy",
  "no-retention",
  "expired-backlog",
  "removed-messages",
  "skipped-messages",
];

export function severityOf(alarm: Pick<Alarm, "code"> & { readonly kind: AlarmKind | "test" }): "warning" | "critical" {
  if (isTailRestore(alarm)) return "warning";
  return warningKinds.some((kind) => kind === alarm.kind) ? "warning" : "critical";
}
