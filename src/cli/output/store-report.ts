import type { StoreReport } from "../../maintenance/check/try-store.ts";
import { countText } from "../../text/text.ts";
import { tool } from "../version.ts";
import { wrapText } from "./wrap-text.ts";

/** What the report was made with. */
export const reportTool = (): string => `${tool}, node ${process.versions.node}, ${process.platform} ${process.arch}`;

/** A block of Markdown. Pure. */
export function storeReportText({ store, versions, trials, folder, left }: StoreReport): string {
  const lines = trials.flatMap(({ name, ok, ms, trait, code, text }) => {
    const detail = ok ? trait : `${code}: ${text}`;
    const line = `${ok ? "ok    " : "FAILED"}  ${name.padEnd(52)}${String(ms).padStart(7)} ms`;
    return [
      line,
      ...(detail
        ? wrapText(detail, 70)
            .split("\n")
            .map((part) => `        ${part}`)
        : []),
    ];
  });
  const cleaned =
    left === 0
      ? `Test objects were deleted${versions ? ", but remain as noncurrent versions" : ""}.`
      : `${left === null ? "Test objects may be" : countText(left, "test object")} left in ${folder}/ until a later prune.`;
  const versioning = `, versioning ${versions ? "enabled" : "disabled"}`;
  const kind = `Store: ${store}${versions === undefined ? "" : versioning}`;
  const heading = "Safe to paste into a bug report (contains no bucket, host or user names):";
  return ["", heading, "", "```", reportTool(), kind, ...lines, cleaned, "```", ""].join("\n");
}
