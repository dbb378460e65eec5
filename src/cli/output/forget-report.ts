import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { type SuggestedCommand, suggested } from "../../hints/shell-command.ts";
import { describeRules } from "../../maintenance/retention/describe-rules.ts";
import type { LongerRules } from "../../maintenance/retention/longer-rules.ts";
import type { StreamSummary } from "../../maintenance/retention/summarize-streams.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { ForgetJson } from "../../results/retention-json.ts";
import { sum } from "../../system/sum.ts";
import { countText, groupDigits, shortNameList } from "../../text/text.ts";
import { printNotice, printWarning } from "./print-text.ts";
import { suggest } from "./suggest.ts";
import { renderTable } from "./table.ts";

/** What `forget` has done in one site, or would do. */
export interface ForgetReport {
  /** Set if the output names sites. */
  readonly site: string | undefined;
  readonly snapshots: ForgetJson["snapshots"];
  /** Undefined if the policy keeps or deletes whole snapshots. */
  readonly streams: readonly StreamSummary[] | undefined;
  /** The keys of the deleted and the excluded streams. */
  readonly goneStreams?: ReadonlySet<string> | undefined;
  /** After a preview of the configured policy: how to apply it. */
  readonly applyHint?: string | undefined;
  readonly policy?: ForgetJson["policy"];
  readonly hasConflict?: boolean;
  /** Configured rules that keep more than the flags, and still apply. */
  readonly protectedRules: readonly LongerRules[];
  /** Configured rules that keep more than the flags, which `--stream` overrides. */
  readonly overriddenRules: readonly LongerRules[];
}

const maxRows = 25;
const maxNotices = 5;

export function renderForgetReport({ snapshots, streams, goneStreams }: ForgetReport, dryRun: boolean): string {
  if (streams === undefined) {
    const forgotten = dryRun ? "would be removed" : "removed";
    const rows = snapshots.map(({ id, kept, reasons }) => [
      id,
      kept ? "kept" : forgotten,
      reasons.map(reasonLabel).join(", "),
    ]);
    return renderTable(["Snapshot", "", "Reason"], rows);
  }
  const affected = streams.filter(({ removed }) => removed > 0);
  const backups = countText(sum(affected.map(({ removed }) => removed)), "backup");
  const ofStreams = affected.length > 0 ? ` of ${countText(affected.length, "stream")}` : "";
  const deleted = countText(snapshots.filter(({ kept }) => !kept).length, "snapshot");
  const locked = snapshots.filter(({ reasons }) => reasons.includes("locked by the store")).length;
  return [
    renderStreams(streams, dryRun),
    dryRun
      ? `Would remove ${backups}${ofStreams} and delete ${deleted}.\n`
      : `Removed ${backups}${ofStreams} and deleted ${deleted}.\n`,
    locked > 0 ? `Failed to delete ${countText(locked, "snapshot")} (locked or permission denied).\n` : "",
    ...explainExtraBackups(streams, goneStreams),
  ].join("");
}

const listStreams = (streams: readonly StreamSummary[]): string => shortNameList(streams.map(keyOf), 2);

/** The reasons are released JSON values, so only their labels can change. */
const reasonLabel = (reason: string): string => (reason === "followed moments" ? "point-in-time recovery" : reason);

function reasonsText({ reasons, beyondPolicy }: StreamSummary): string {
  // Every stream has a last backup, which is worth naming only if no rule keeps it.
  const isShown = (reason: string): boolean => reason !== "last backup of a stream" || beyondPolicy.has(reason);
  const shown = Object.entries(reasons).filter(([reason]) => isShown(reason));
  return shown.map(([reason, count]) => `${reasonLabel(reason)} (${groupDigits(count)})`).join(", ");
}

/** Many streams are grouped by their outcome. Those that lose the most backups come first. */
function renderStreams(streams: readonly StreamSummary[], dryRun: boolean): string {
  const sorted = streams.toSorted((a, b) => b.removed - a.removed || (keyOf(a) < keyOf(b) ? -1 : 1));
  const outcomeOf = ({ kept, removed, reasons }: StreamSummary): string => JSON.stringify([kept, removed, reasons]);
  const groups = [...Map.groupBy(sorted, streams.length > maxRows ? outcomeOf : keyOf).values()];
  const rows = groups.slice(0, maxRows).map((group) => {
    const summary = group[0] as StreamSummary;
    return [
      shortNameList(group.map(keyOf), 1),
      groupDigits(summary.kept),
      groupDigits(summary.removed),
      reasonsText(summary),
    ];
  });
  const counts = (dryRun ? ["Keep", "Remove"] : ["Kept", "Removed"]).map((title) => ({ title, numbers: true }));
  const omitted = groups.slice(maxRows).flat().length;
  const rest = omitted > 0 ? `... and ${countText(omitted, "more stream")}. Use ${Flag.json} to list all.\n` : "";
  return renderTable(["Stream", ...counts, "Kept by"], rows) + rest;
}

/** A line for each reason that keeps more than the policy, with the way to end it. */
function explainExtraBackups(
  streams: readonly StreamSummary[],
  goneStreams: ForgetReport["goneStreams"],
): readonly string[] {
  const explain = (
    reason: string,
    text: string,
    advice: (example: StreamSummary) => string | undefined,
  ): readonly string[] => {
    const matches = streams.filter(({ beyondPolicy }) => beyondPolicy.has(reason));
    if (matches.length === 0) return [];
    const hint = matches.map(advice).find(Boolean);
    return [`${text} ${listStreams(matches)}.\n`, hint ? `   hint: ${hint}\n` : ""];
  };
  const release = (name: string | undefined): string => suggest(hintWith`${suggested`relight release ${name}`}`);
  return [
    ...explain(
      "held",
      "Snapshots protected by a hold retain additional backups of",
      ({ beyondPolicy }) => `To allow deletion, remove each hold: ${release(beyondPolicy.get("held"))}`,
    ),
    ...explain(
      "before a loss",
      "Unresolved data loss prevents removing an earlier backup of",
      (example) => `Restore the lost data, or accept the loss: ${release(keyOf(example))}`,
    ),
    ...explain("last undamaged backup", "A later backup is damaged, so retention keeps an earlier one of", () =>
      suggest(hintWith`List the damage and the ways to recover: ${suggested`relight verify`}`),
    ),
    ...explain("last backup of a stream", "Retention never removes the last backup of", (example) =>
      goneStreams?.has(keyOf(example))
        ? `If the stream was deleted or excluded on purpose: ${release(keyOf(example))}`
        : undefined,
    ),
    ...explain(
      "followed moments",
      "Point-in-time recovery requires additional backups of",
      () =>
        `Add ${Flag.keepMoments} 0 to discard point-in-time recovery data. The data expires once a later backup covers it.`,
    ),
  ];
}

/** Writes to stderr, so that JSON output has them too. `overrideCommand` applies the typed flags to one stream. */
export function printForgetNotices(
  { protectedRules, overriddenRules }: ForgetReport,
  overrideCommand: (stream: string) => SuggestedCommand,
): void {
  const describe = (longerRules: readonly LongerRules[]): string => {
    const lines = longerRules
      .slice(0, maxNotices)
      .map(({ rules, streams }) => `\n  ${shortNameList(streams, 2)}: ${describeRules(rules)}`);
    const omitted = longerRules.slice(maxNotices).flatMap(({ streams }) => streams).length;
    return lines.join("") + (omitted > 0 ? `\n  ... and ${countText(omitted, "more stream")}` : "");
  };
  const example = protectedRules[0]?.streams[0];
  if (example !== undefined) {
    printNotice({
      text: `the configured retention rules still apply to these streams:${describe(protectedRules)}`,
      hint: hintWith`To override a stream's rules, select the stream explicitly: ${overrideCommand(example)}`,
    });
  }
  if (overriddenRules.length > 0)
    printWarning(`${Flag.stream} overrides these longer retention rules:${describe(overriddenRules)}\n`);
}
