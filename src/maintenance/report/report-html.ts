// One self-contained file: no script, and nothing that a browser would fetch. Everything here is pure.
import type { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { visibleText } from "../../text/visible-text.ts";
import { dayMs, hourMs } from "../../time/duration.ts";
import { entryText } from "../history/history-entries.ts";
import type { Check, Interval, PeriodReport, StreamReport, Verdict } from "./period-report.ts";
import { reportStyle } from "./report-style.ts";
import {
  affectedText,
  checksText,
  copyCells,
  daysMetText,
  headline,
  lengthText,
  minuteText,
  notices,
  outcomeText,
  sharedGaps,
} from "./report-words.ts";

interface Markup {
  readonly markup: string;
}
type Content = Markup | string | undefined | false | readonly Content[];

function toMarkup(content: Content): string {
  if (!content) return "";
  if (typeof content === "string")
    return visibleText(content).replace(/[&<>"']/g, (sign) => `&#${sign.charCodeAt(0)};`);
  return "markup" in content ? content.markup : content.map(toMarkup).join("");
}

/** Escapes every string, because clients choose the names of streams, users and connections. */
const html = (parts: TemplateStringsArray, ...values: readonly Content[]): Markup => ({
  markup: String.raw({ raw: parts }, ...values.map(toMarkup)),
});

const verdictMarkup = (verdict: Verdict): Markup => html`<span class="verdict ${verdict}">${verdict}</span>`;
const timeMarkup = (ms: number): Markup => html`<time>${minuteText(ms)}</time>`;

/** `wide`: the index of the column that takes long text. */
function table(titles: readonly string[], rows: readonly (readonly Content[])[], wide: number): Markup {
  const cell = (content: Content, index: number): Markup =>
    index === wide ? html`<td>${content}</td>` : html`<td class="short">${content}</td>`;
  return html`<table><thead><tr>${titles.map((title) => html`<th scope="col">${title}</th>`)}</tr></thead>
<tbody>${rows.map((row) => html`<tr>${row.map(cell)}</tr>\n`)}</tbody></table>`;
}

export function renderReportHtml(
  report: PeriodReport,
  { names, tool }: { readonly names: AccountNames; readonly tool: string },
): string {
  const { address, site, from, until, createdAt, verdict, streams, unreadable } = report;
  const shared = { period: report, axis: axisMarkup(report), drillsByKey: new Map() };
  const named = (text: string): string => names.inText(text);
  return html`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="content-security-policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Backup report, ${minuteText(from).slice(0, 10)} to ${minuteText(until).slice(0, 10)}</title>
<style>${{ markup: reportStyle }}</style>
<main>
<h1>Backup report</h1>
<dl><dt>Period<dd>${timeMarkup(from)} to ${timeMarkup(until)}. All times are in UTC.
<dt>Repository<dd>${address}${site && ` (site ${site})`}
<dt>Created<dd>${timeMarkup(createdAt)} by ${tool}</dl>
<p class="result verdict ${verdict}">${headline(report)}</p>
${notices(report).map((notice) => html`<p>${notice}</p>`)}
${unreadable.length > 0 && html`<p>These records cannot be read, so the report is incomplete: ${unreadable.join(", ")}</p>`}
${streams.length > 0 && [gapsMarkup(streams, named), accidentsMarkup(streams, named)]}
${copiesMarkup(report)}
<h2>Streams</h2>
<p class="legend"><span><i class="met"></i> within RPO</span> <span><i class="missed"></i> RPO missed</span>
<span><i class="unknown"></i> unknown</span> <span><i></i> did not exist, or excluded</span> <span><b class="bad">▼</b> accident</span>
<span><b>●</b> restore test passed</span> <span><b class="bad">✕</b> restore test failed</span></p>
${streams.map((stream) => streamMarkup(stream, named(keyOf(stream)), shared))}
${verificationsMarkup(report)}
<h2>Method</h2>
<p>The recovery point objective (RPO) is the maximum age of a stream's last backup. It is <b>met</b> while a recorded backup is young
enough, and <b>missed</b> if the records prove that there was none. Any other time is <b>unknown</b>. A day has its worst verdict.
The recovery time objective (RTO) limits the time from an accident to its restore.</p>
<p>A restore test restores a backup into a temporary server and compares the result. A verification checks that the data of all
snapshots exists, and reads some or all of it. The lag of a copy is the time that a backup waited to be copied.</p>
<p>This report is based on records in the repository. Anybody with a key and write access could have changed them.</p>
</main>
</html>
`.markup;
}

type Naming = (text: string) => string;

function gapsMarkup(streams: readonly StreamReport[], named: Naming): Markup {
  const rows = sharedGaps(streams).map((gap) => [
    timeMarkup(gap.from),
    timeMarkup(gap.until),
    lengthText(gap.until - gap.from),
    verdictMarkup(gap.verdict),
    named(affectedText(gap, streams.length)),
  ]);
  const content =
    rows.length > 0
      ? table(["From", "Until", "Length", "RPO", "Streams"], rows, 4)
      : html`<p>Every stream was within its RPO throughout.</p>`;
  return html`<h2>Gaps</h2>${content}\n`;
}

function accidentsMarkup(streams: readonly StreamReport[], named: Naming): Markup {
  const rows = streams
    .flatMap(({ accidents }) => accidents)
    .sort((a, b) => a.entry.at.localeCompare(b.entry.at))
    .map((accident) => [
      timeMarkup(Date.parse(accident.entry.at)),
      named(entryText(accident.entry)),
      outcomeText(accident),
    ]);
  const content =
    rows.length > 0
      ? table(["Time", "Accident", "Outcome"], rows, 1)
      : html`<p>No recorded backup detected an accident.</p>`;
  return html`<h2>Accidents</h2>${content}\n`;
}

function copiesMarkup({ copies }: PeriodReport): Markup {
  const rows = copies.map((copy) => [
    copy.name ? html`${copy.name}<br><span class="soft">${copy.address}</span>` : copy.address,
    ...copyCells(copy).slice(0, -1),
    copy.verdict && verdictMarkup(copy.verdict),
  ]);
  const titles = ["Copy", "Updates", "Last update", "Longest lag", "Target", "Result"];
  return html`<h2>Copies</h2>${rows.length > 0 ? table(titles, rows, 0) : html`<p>No copy is recorded.</p>`}`;
}

const maxListedChecks = 100;

function verificationsMarkup({ verifications }: PeriodReport): Markup {
  const { checks } = verifications;
  const listed = checks.length > maxListedChecks ? checks.filter(({ hasPassed }) => !hasPassed) : checks;
  const rows = listed.map(({ at, hasPassed, text }) => [timeMarkup(at), hasPassed ? "passed" : "failed", text]);
  return html`<h2>Verifications</h2><p>${checksText(verifications)}.</p>
${rows.length > 0 && table(["Time", "Result", "Details"], rows, 2)}`;
}

const percent = (ms: number, { from, until }: Interval): string => `${((100 * ms) / (until - from || 1)).toFixed(2)}%`;
const positionOf = (time: number, period: Interval): string => percent(Math.max(0, time - period.from), period);

const maxTicks = 6;

function axisMarkup(period: Interval): Markup {
  const { from, until } = period;
  const unitMs = until - from > 3 * dayMs ? dayMs : hourMs;
  const stepMs = unitMs * Math.max(1, Math.ceil((until - from) / maxTicks / unitMs));
  const ticks: Markup[] = [];
  // A label near the end would leave the page.
  for (let time = Math.ceil(from / unitMs) * unitMs; time < from + 0.9 * (until - from); time += stepMs) {
    const label = unitMs === dayMs ? minuteText(time).slice(5, 10) : minuteText(time).slice(11);
    ticks.push(html`<span style="left:${positionOf(time, period)}">${label}</span>`);
  }
  return html`<div class="axis" aria-hidden="true">${ticks}</div>`;
}

/** What the sections of all streams have in common. */
interface Shared {
  readonly period: Interval;
  readonly axis: Markup;
  /** Many streams have the same drills. */
  readonly drillsByKey: Map<string, { readonly marks: Markup; readonly list: Content }>;
}

const markMarkup = (time: number, period: Interval, sign: string, title: string): Markup =>
  html`<b class="${sign === "●" ? "" : "bad"}" style="left:${positionOf(time, period)}" title="${title}">${sign}</b>`;

function drillsMarkup(checks: readonly Check[], { period, drillsByKey }: Shared) {
  const key = checks.map(({ at, backupAt, hasPassed }) => `${at} ${backupAt} ${hasPassed}`).join();
  return drillsByKey.getOrInsertComputed(key, () => {
    const marks = checks.map((check) => markMarkup(check.at, period, check.hasPassed ? "●" : "✕", drillText(check)));
    const tested = checks
      .slice(-maxListedChecks)
      .map(({ at, backupAt = at, hasPassed }, index) => [
        index > 0 && ", ",
        timeMarkup(backupAt),
        !hasPassed && " (failed)",
      ]);
    return { marks: html`${marks}`, list: tested.length > 0 && html`<p class="soft">Tested backups: ${tested}</p>` };
  });
}

function streamMarkup(stream: StreamReport, name: string, shared: Shared): Markup {
  const { period, axis } = shared;
  const { verdict, rpoMs, rtoMs, days, timeline, accidents, drills } = stream;
  const bars = timeline.map(({ from, until, verdict: ofInterval }) => {
    const title = `${minuteText(from)} to ${minuteText(until)}: ${ofInterval}`;
    return html`<i class="${ofInterval}" style="left:${positionOf(from, period)};width:${percent(until - from, period)}" title="${title}"></i>`;
  });
  const tested = drillsMarkup(drills.checks, shared);
  const marks = [
    tested.marks,
    accidents.map((accident) => markMarkup(Date.parse(accident.entry.at), period, "▼", outcomeText(accident))),
  ];
  const notMet = (["missed", "unknown"] as const).flatMap((kind) =>
    days[kind].length > 0 ? `, ${kind} on ${days[kind].length}` : [],
  );
  const rpoText = `RPO ${lengthText(rpoMs)}: met on ${daysMetText(stream)} days${notMet.join("")}.`;
  return html`<section><header><h3>${name}</h3>${verdictMarkup(verdict)}</header>
<div class="marks" aria-hidden="true">${marks}</div><div class="timeline" role="img" aria-label="${rpoText}">${bars}</div>${axis}
<p>${rpoText}${rtoMs !== null && ` RTO ${lengthText(rtoMs)}.`}${accidents.length > 0 && ` Accidents: ${accidents.length}.`}
Restore tests: ${checksText(drills)}.</p>
${tested.list}</section>\n`;
}

const drillText = ({ at, hasPassed, backupAt }: Check): string =>
  `${minuteText(at)}, ${hasPassed ? "passed" : "failed"}${backupAt === undefined ? "" : ` with the backup of ${minuteText(backupAt)}`}`;
