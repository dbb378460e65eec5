import type { Installation } from "./installation.ts";
import { listIds } from "./oracle/stream-ledger.ts";
import type { Ran } from "./relight.ts";

type Entries = readonly { readonly stream: string; readonly count?: number; readonly during_swap?: boolean }[];

/** Invariant 4: a command that restores a stream must not report "Unrecoverable: none" if unsaved messages were lost. */
export function checkUnrecoverable(
  installation: Installation,
  { args, code, summary }: Ran,
  planned: Iterable<string>,
): void {
  const report = (summary as { loss_report?: { back: Entries; in_no_backup: Entries } }).loss_report;
  // An agent takes backups that the ledgers do not know of.
  if (!report || (code !== 0 && code !== 3) || installation.parts.agent) return;
  for (const key of planned) {
    const ledger = installation.ledgers.get(key);
    if (!ledger || !report.back.some(({ stream, count }) => stream === ledger.spec.name && count)) continue;
    const lost = ledger.takeUnsavedLosses();
    // A mirror may have them, also those that the filter of a partial merge leaves out.
    if (JSON.stringify(summary).includes('"fromCopies":[{') && args.includes("--subject")) continue;
    const isListed = report.in_no_backup.some((entry) => entry.stream === ledger.spec.name && !entry.during_swap);
    if (lost.length === 0 || isListed) continue;
    const text = `the report lists nothing as unrecoverable, but no backup has ${listIds(lost)} lost messages`;
    installation.report([{ invariant: 4, code: "unrecoverable-unreported", text }], key);
  }
}
