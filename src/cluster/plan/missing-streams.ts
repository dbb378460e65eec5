import { shellCommand } from "../../hints/shell-command.ts";
import { streamKey } from "../state/ledger.ts";
import { isRestored, pendingText } from "../state/pending-restores.ts";
import { coverageOf } from "./coverage.ts";
import { lessThanBackups } from "./less-than-backup.ts";
import type { View } from "./view.ts";

/** A stream that is gone, or holds less than it should. */
export interface MissingStream {
  readonly key: string;
  readonly text: string;
  readonly hint: string;
}

/**
 * Decides whether all streams are whole: compares what the ledger remembers and what the backups hold with what is
 * there now. It does not matter why a stream has less, or what was done about it. Empty: all are whole. Pure.
 */
export function findMissingStreams(view: View): readonly MissingStream[] {
  const missing = new Map<string, MissingStream>();
  for (const { kind, account, stream, text } of view.regressions) {
    const key = streamKey(account, stream);
    // With --allow-loss and no backup, the operator has discarded the stream.
    const coverage = coverageOf(view, account, stream);
    const givenUp = coverage.released && coverage.backup === null && view.memory.get(key)?.owed == null;
    if (kind !== "consumer-reset" && !givenUp) missing.set(key, { key, text, hint: missingHint(key) });
  }
  // Check pending restores separately, because an unresponsive placeholder stream shows no regression.
  for (const [key, entry] of view.memory) {
    if (entry.owed == null || missing.has(key)) continue;
    const observed = view.streamsByKey.get(key)?.seen ?? null;
    if (isRestored(entry.owed, observed)) continue;
    missing.set(key, { key, text: pendingText(entry, entry.owed), hint: "Rerun the command." });
  }
  for (const { key, text } of lessThanBackups(view)) {
    if (!missing.has(key)) missing.set(key, { key, text, hint: missingHint(key) });
  }
  return [...missing.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
}

export const missingHint = (key: string): string =>
  `To restore the stream, run cluster apply with ${shellCommand`--restore ${key}`}. ` +
  `To keep its current state, pass ${shellCommand`--accept ${key}`}.`;
