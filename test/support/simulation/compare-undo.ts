import type { Status } from "./backup-steps.ts";
import { contextFlags } from "./compare-interfaces.ts";
import { expiresQuickly } from "./history.ts";
import type { Installation } from "./installation.ts";

type Named = readonly { readonly account: string | null; readonly stream: string | null }[];
type Listing = Partial<Record<"accidents" | "consumers" | "expired_backlogs" | "other_accounts" | "set_aside", Named>>;

const undoableKinds = ["history", "consumer", "expired-backlog", "removed-messages", "skipped-messages", "set-aside"];

/** After a backup, `undo` and `status` must name the same streams. */
export async function compareUndoWithStatus(installation: Installation, status: Status): Promise<void> {
  const keysOf = (named: Named): string[] =>
    named.flatMap(({ account, stream }) => installation.keyOf(account, stream) ?? []);
  const listed = new Set<string>();
  for (const context of contextFlags(installation)) {
    const { code, summary } = await installation.parts.relight.run<Listing>(["undo", ...context], { isQuiet: true });
    // It says that its list is incomplete.
    if (code !== 0) return;
    const { accidents = [], consumers = [], expired_backlogs = [], other_accounts = [], set_aside = [] } = summary;
    for (const key of keysOf([...accidents, ...consumers, ...expired_backlogs, ...other_accounts, ...set_aside]))
      listed.add(key);
  }
  const shown = new Set(keysOf([...status.alarms.filter(({ kind }) => undoableKinds.includes(kind)), ...status.notes]));
  // An alarm of the cluster stands for those of its streams.
  const hasClusterAlarm = status.alarms.some(({ kind }) => kind === "cluster");
  const explained = new Set(hasClusterAlarm ? keysOf(status.streams.filter(({ state }) => state !== "safe")) : []);
  // Nothing can be restored from the unreadable backup that such a warning is about.
  for (const key of keysOf(status.alarms.filter(({ text }) => text.includes("could not be checked for data loss"))))
    explained.add(key);
  for (const key of listed.symmetricDifference(shown).difference(explained)) {
    // Its messages may have expired between the backup and the listing.
    const spec = installation.ledgers.get(key)?.spec;
    if (spec && expiresQuickly(spec)) continue;
    const text = listed.has(key) ? "undo lists it, but the status does not" : "the status names it, but undo does not";
    installation.report([{ invariant: 7, code: "undo-differs", text }], key);
  }
}
