import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { countText, formatBytes } from "../../text/text.ts";
import type { KeptProgress } from "./kept-progress.ts";

/** One line for a log. Pure. */
export function keptText({ finished, parts }: KeptProgress, nameOf = keyOf): string {
  const [first] = parts;
  const bytes = formatBytes(parts.reduce((sum, part) => sum + part.bytes, 0));
  const kept = [
    ...(first ? [`${bytes} of ${parts.length === 1 ? nameOf(first) : countText(parts.length, "stream")}`] : []),
    ...(finished > 0 ? [countText(finished, "completed stream")] : []),
  ];
  return `progress saved for the next backup: ${kept.join(" and ")}`;
}
