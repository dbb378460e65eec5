import type { ArchiveOverview } from "../../archive/read/archive-overview.ts";
import { type Gap, type GapReason, gapReasons, type ReasonCounts } from "../../archive/read/gaps.ts";
import type { StoredStream } from "../../archive/read-backup.ts";
import { isoTime } from "../../formats/directory/archive-facts.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { countText, formatBytes, groupDigits } from "../../text/text.ts";
import { configRows, type Row, renderSections } from "./stream-details.ts";

const shownSubjects = 20;

/** The content of an archive as text. */
export function renderOverview(
  stored: StoredStream,
  config: StreamConfig,
  overview: ArchiveOverview,
  allSubjects: boolean,
): string {
  const { report, subjects, gaps } = overview;
  const { live } = report;
  const shown = [...subjects.most(allSubjects ? undefined : shownSubjects)];
  const archive: Row[] = [
    ["File", stored.archive],
    ["Format", report.format],
    ["Size", `${formatBytes(stored.archiveBytes)}, ${formatBytes(report.decodedBytes)} uncompressed`],
    ...(stored.manifest?.server ? ([["Created by", `nats-server ${stored.manifest.server.version}`]] as Row[]) : []),
    ["Manifest", stored.manifest ? `written by ${stored.manifest.tool} at ${stored.manifest.verified.at}` : "none"],
  ];
  const content: Row[] = [
    ["Messages", groupDigits(live.messages)],
    ...(live.messages > 0
      ? ([
          ["First Sequence", `${groupDigits(live.firstSequence)} @ ${isoTime(live.firstTime)}`],
          ["Last Message", `${groupDigits(live.lastSequence)} @ ${isoTime(live.lastTime)}`],
        ] as Row[])
      : []),
    ["Last Sequence", groupDigits(report.lastSequence)],
    ...(live.bytes === undefined ? [] : ([["Bytes", formatBytes(live.bytes)]] as Row[])),
    ...(report.ttlMessages > 0 ? ([["Messages with a TTL", groupDigits(report.ttlMessages)]] as Row[]) : []),
    ["Subjects", groupDigits(subjects.size)],
    [
      "Gaps",
      gaps.count === 0 ? "none" : `${groupDigits(gaps.count)} (${countText(gaps.sequences, "sequence number")})`,
    ],
  ];
  const sections: [string, readonly Row[]][] = [
    ["Archive", archive],
    ["Configuration", configRows(config)],
    ["Content", content],
  ];
  if (gaps.count > 0) {
    const more = gaps.count - gaps.largest.length;
    sections.push([more > 0 ? `Largest gaps (top ${gaps.largest.length})` : "Gaps", gaps.largest.map(gapRow)]);
    if (gaps.count > 1) sections.push(["All Gaps", reasonRows(gaps.reasons)]);
  }
  if (subjects.size > 0) {
    sections.push([
      shown.length < subjects.size ? `Subjects by message count (top ${shown.length})` : "Subjects",
      shown.map(({ subject, messages }): Row => [subject, countText(messages, "message")]),
    ]);
  }
  if (report.consumers.length > 0) {
    sections.push([
      "Consumers",
      report.consumers.map(
        ({ name, state }): Row => [
          name,
          state
            ? `last delivered sequence ${groupDigits(state.delivered.stream)}, ack floor ${groupDigits(state.ackFloor.stream)}, ` +
              `${groupDigits(state.pending.length)} unacknowledged`
            : "no deliveries yet (deliver policy applies)",
        ],
      ),
    ]);
  }
  const problems = report.problems.map(({ severity, message }) => `  ${severity === "fatal" ? "✗" : "•"} ${message}`);
  return (
    renderSections(`Backup of Stream ${config.name}`, sections) +
    (problems.length > 0 ? `\nProblems:\n\n${problems.join("\n")}\n` : "")
  );
}

/** Why a sequence has no message. */
const reasonTexts: Readonly<Record<GapReason, string>> = {
  lost: "lost (listed in the index, but missing from the server's snapshot)",
  deleted: "deleted, purged or acknowledged",
  erased: "erased or skipped",
  removed: "removed by a limit, a purge or a delete",
  absent: "in blocks that were removed before the backup",
  unknown: "absent (v2 archives do not record why)",
};

function gapRow({ first, last, reasons }: Gap): Row {
  const found = gapReasons.filter((reason) => reasons[reason] !== undefined);
  const countOf = (reason: GapReason): number => (found.length === 1 ? last - first + 1 : (reasons[reason] ?? 0));
  const text = found.map((reason) => `${countText(countOf(reason), "message")} ${reasonTexts[reason]}`).join("; ");
  return [first === last ? `Sequence ${first}` : `Sequences ${first}-${last}`, text];
}

function reasonRows(reasons: ReasonCounts): Row[] {
  return gapReasons
    .filter((reason) => reasons[reason] !== undefined)
    .map((reason): Row => [countText(reasons[reason] ?? 0, "message"), reasonTexts[reason]]);
}
