import type { LossReport } from "../../restore/plan/loss-report.ts";
import type { Ledger } from "./ledger.ts";

/** The ledger with these reports, by the keys of their streams. Undefined takes a stream's report out. Pure. */
export function withUnreported(ledger: Ledger, reports: Iterable<readonly [string, LossReport | undefined]>): Ledger {
  const all = new Map([...Object.entries(ledger.unreported ?? {}), ...reports]);
  const kept = [...all].filter((one): one is [string, LossReport] => one[1] !== undefined);
  return { ...ledger, unreported: kept.length > 0 ? Object.fromEntries(kept) : undefined };
}
