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
      ? `Its objects are deleted${versions ? ", but stay as old versions" : ""}.`
      : `${left === null ? "Objects may be" : countText(left, "object")} left in ${folder}/, for a later prune.`;
  const kind = `Store: ${store}${versions === undefined ? "" : versions ? ", with versions" : ", without versions"}`;
  const heading = "This report names no bucket, host or user. You can paste it into a bug:";
  return ["", heading, "", "```", reportTool(), kind, ...lines, cleaned, "```", ""].join("\n");
}
