import type { SalvageDamage, SalvageReport } from "../../formats/salvage/salvage-report.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { countText, formatBytes, groupDigits } from "../../text/text.ts";

const shownRanges = 10;
const shownDamages = 5;

/** What a damaged archive has lost, and where, as text. */
export function salvageLines(report: SalvageReport): string[] {
  const { damages, notes } = report;
  const shown = damages.length > shownDamages + 1 ? damages.slice(0, shownDamages) : damages;
  const more = damages.length - shown.length;
  return [
    lossLine(report),
    ...shown.map(damageLine),
    ...(more > 0 ? [`and ${countText(more, "more damaged section")}`] : []),
    ...notes,
  ];
}

/** The same, for the notes of a backup that is made from the rest. */
export function salvageNotes(report: SalvageReport): string[] {
  return salvageLines(report).map((line) => `salvage: ${line}`);
}

function lossLine({ lost, lostIsExact, openEnd }: SalvageReport): string {
  const end = "messages after the last readable message";
  if (lost.count === 0) return openEnd ? `any ${end} were lost` : "no messages were lost";
  const deleted = lostIsExact ? "" : ". Some may have been deleted before the backup";
  const sequences = `${lost.count === 1 ? "sequence" : "sequences"} ${rangesText(lost)}`;
  return `${countText(lost.count, "message")} ${lost.count === 1 ? "was" : "were"} lost (${sequences})${deleted}${openEnd ? `. Any ${end} were also lost` : ""}`;
}

function rangesText(ranges: SequenceRanges): string {
  const shown: string[] = [];
  for (const [first, last] of ranges) {
    if (shown.length === shownRanges) {
      return `${shown.join(", ")} and ${groupDigits(ranges.runs - shownRanges)} more ranges`;
    }
    shown.push(first === last ? `${first}` : `${first}-${last}`);
  }
  return shown.join(", ");
}

function damageLine({ what, entry, offset, encodedOffset, bytes }: SalvageDamage): string {
  const where = [
    ...(offset === undefined ? [] : [`byte ${offset} of the decompressed archive`]),
    ...(encodedOffset === undefined ? [] : [`byte ${encodedOffset} of the file`]),
    ...(bytes === undefined ? [] : [`${formatBytes(bytes)} lost`]),
  ];
  return `${entry === undefined ? "" : `${entry}: `}${what}${where.length > 0 ? ` (${where.join(", ")})` : ""}`;
}
