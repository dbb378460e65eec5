import { Flag } from "../../hints/flag.ts";
import { entryText } from "../../maintenance/history/history-entries.ts";
import type { PeriodReport, StreamReport } from "../../maintenance/report/period-report.ts";
import {
  affectedText,
  checkCounts,
  checksText,
  copyCells,
  daysMetText,
  headline,
  lengthText,
  minuteText,
  notices,
  outcomeText,
  sharedGaps,
} from "../../maintenance/report/report-words.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { countText } from "../../text/text.ts";
import { visibleText } from "../../text/visible-text.ts";
import { renderTable } from "./table.ts";

const maxRows = 15;

const omitted = (all: readonly unknown[], noun: string): string =>
  all.length > maxRows
    ? `${countText(all.length - maxRows, `more ${noun}`)} not shown. Use ${Flag.stream}, ${Flag.html} or ${Flag.json}.\n`
    : "";

/** The short form of a report. Pure, apart from the terminal's width. */
export function renderPeriodReport(report: PeriodReport): string {
  const { address, site, from, until, streams, verifications } = report;
  const head = [
    `Repository: ${address}${site ? ` (site ${site})` : ""}`,
    `Period:     ${minuteText(from)} to ${minuteText(until)} UTC`,
    `Result:     ${headline(report)}`,
    notices(report),
  ];
  const sections = [
    `${head.flat().join("\n")}\n`,
    renderStreams(streams),
    renderGaps(streams),
    renderAccidents(streams),
    renderCopies(report),
    `Verifications: ${checksText(verifications)}\n`,
  ];
  return sections.filter(Boolean).join("\n");
}

function renderStreams(streams: readonly StreamReport[]): string {
  if (streams.length === 0) return "";
  const rank = ({ verdict, accidents }: StreamReport): number =>
    2 * ["missed", "unknown", "met"].indexOf(verdict) + Number(accidents.length === 0);
  const rows = streams
    .toSorted((a, b) => rank(a) - rank(b))
    .slice(0, maxRows)
    .map((stream) => {
      const { verdict, rpoMs, accidents, drills } = stream;
      const isOverdue = drills.verdict === "missed" && drills.checks.every(({ hasPassed }) => hasPassed);
      const tests = checkCounts(drills) + (isOverdue ? ", overdue" : "");
      return [keyOf(stream), verdict, lengthText(rpoMs), daysMetText(stream), String(accidents.length), tests];
    });
  return renderTable(["Stream", "Result", "RPO", "Days Met", "Accidents", "Drills"], rows) + omitted(streams, "stream");
}

function renderGaps(streams: readonly StreamReport[]): string {
  const gaps = sharedGaps(streams);
  if (gaps.length === 0) return "";
  const longest = new Set(gaps.toSorted((a, b) => b.until - b.from - (a.until - a.from)).slice(0, maxRows));
  const rows = gaps
    .filter((gap) => longest.has(gap))
    .map((gap) => [
      minuteText(gap.from),
      minuteText(gap.until),
      lengthText(gap.until - gap.from),
      gap.verdict,
      affectedText(gap, streams.length),
    ]);
  return renderTable(["Gap From (UTC)", "Until", "Length", "RPO", "Streams"], rows) + omitted(gaps, "gap");
}

function renderAccidents(streams: readonly StreamReport[]): string {
  const accidents = streams.flatMap((stream) => stream.accidents).sort((a, b) => a.entry.at.localeCompare(b.entry.at));
  if (accidents.length === 0) return "";
  const rows = accidents
    .slice(-maxRows)
    .map((accident) => [
      minuteText(Date.parse(accident.entry.at)),
      visibleText(`${entryText(accident.entry)}. ${outcomeText(accident)}.`),
    ]);
  return renderTable(["Accident (UTC)", "Details"], rows) + omitted(accidents, "accident");
}

function renderCopies({ copies }: PeriodReport): string {
  if (copies.length === 0) return "";
  const rows = copies.map((copy) => [copy.name ?? copy.address, ...copyCells(copy)]);
  return renderTable(["Copy", { title: "Updates", dropOrder: 1 }, "Last Update", "Max Lag", "Target", "Result"], rows);
}
