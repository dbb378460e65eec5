import type { Hold } from "../../repository/retention/holds.ts";
import { countText, groupDigits, shortCommaList, timeText } from "../../text/text.ts";
import { renderTable } from "./table.ts";

function describeHold({ streams, until, isExtended }: Hold): string {
  if (!streams || !until) return "manual: all streams, until released";
  const end = isExtended ? "the restore finishes" : timeText(until);
  return `safety: ${shortCommaList(streams, 3)}, until ${end}`;
}

export function renderHolds(holds: readonly Hold[], width: number): string {
  return renderTable(
    ["Held Snapshot", "Hold"],
    holds.map((hold) => [hold.snapshot, describeHold(hold)]),
    width,
  );
}

/** "3 held snapshots (1 manual, 2 safety)." */
export function summarizeHolds(holds: readonly Hold[]): string {
  const manual = holds.filter(({ streams }) => !streams).length;
  const counts = Object.entries({ manual, safety: holds.length - manual }).filter(([, count]) => count > 0);
  const kinds = counts.map(([kind, count]) => `${groupDigits(count)} ${kind}`).join(", ");
  return `${countText(holds.length, "held snapshot")} (${kinds}).`;
}
