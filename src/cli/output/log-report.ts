import { Flag } from "../../hints/flag.ts";
import {
  actorText,
  entryText,
  errorMeaning,
  type HistoryEntry,
  restoreKinds,
} from "../../maintenance/history/history-entries.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { countText, shortNameList, timeText } from "../../text/text.ts";
import { visibleText } from "../../text/visible-text.ts";
import { printWarning } from "./print-text.ts";

const interfaces = { cli: "command line", agent: "agent", web: "web UI", library: "library" } as const;
const results = { started: "NOT FINISHED", ok: "ok", incomplete: "INCOMPLETE", failed: "FAILED" } as const;

const maxChanges = 3;

type Entry = HistoryEntry & { readonly site: string | undefined };

export interface LogStyle {
  /** Of the repository that was read. Entries from another one say so. */
  readonly repositoryId: string;
  /** Sums up the agent's retention between two other entries, which would hide them. */
  readonly foldsRoutine: boolean;
}

const isRoutine = ({ kind, by, result }: Entry): boolean =>
  (kind === "forget" || kind === "prune") && by?.via === "agent" && result === "ok";

/** A table would leave the details a quarter of 80 columns, so each entry is a heading with lines below it. Pure. */
export function renderLog(entries: readonly Entry[], { repositoryId, foldsRoutine }: LogStyle): string {
  if (entries.length === 0) return "No entries found.\n";
  const groups: Entry[][] = [];
  for (const entry of entries) {
    const last = groups.at(-1);
    if (foldsRoutine && isRoutine(entry) && last?.[0] && isRoutine(last[0])) last.push(entry);
    else groups.push([entry]);
  }
  const blocks = groups.map((group) =>
    group.length > 1 ? routineLines(group) : entryLines(group[0] as Entry, repositoryId),
  );
  const texts = blocks.map(([heading, ...details]) =>
    [heading, ...details.map((line) => `  ${visibleText(line)}`)].join("\n"),
  );
  const hint = groups.length < entries.length ? `\nTo list each retention run, pass ${Flag.kind} forget,prune.\n` : "";
  return `${texts.join("\n\n")}\n${hint}`;
}

function entryLines(entry: Entry, repositoryId: string): readonly string[] {
  const { at, kind, result, by, repository, streams, error, site } = entry;
  const heading = [timeText(at), kind, result && results[result], site && `site ${site}`].filter(Boolean).join("  ");
  const key = by?.key ? `, key ${by.key.name ? `"${by.key.name}"` : by.key.id}` : "";
  const where = repository && repository.id !== repositoryId ? ` in ${repository.address}` : "";
  const actor = by && `By ${actorText(by)} (${interfaces[by.via]}${key})${where}`;
  const changes = restoreKinds.includes(kind) && streams.length > 1 ? streams.slice(0, maxChanges) : [];
  const ofStreams = changes.map((change) => change.text && `${keyOf(change)}: ${change.text}`);
  return [heading, entryText(entry), ...ofStreams, error && `${error}: ${errorMeaning(error)}`, actor].flatMap(
    (line) => line || [],
  );
}

function routineLines(entries: readonly Entry[]): readonly string[] {
  const snapshots = new Set(entries.flatMap((entry) => entry.snapshots));
  const [from = "", until = ""] = [entries[0], entries.at(-1)].map((entry) => timeText(entry?.at ?? ""));
  return [
    `${from}  retention  ok`,
    `From then until ${until}, the agent deleted ${countText(snapshots.size, "snapshot")}`,
  ];
}

export function warnOfUnreadable(names: readonly string[]): void {
  if (names.length === 0) return;
  const problem = `the result is incomplete, because ${countText(names.length, "record")} cannot be read: ${shortNameList(names, 3)}`;
  printWarning(`${problem}. No backup is affected. An off-site copy may have intact records.\n`);
}
