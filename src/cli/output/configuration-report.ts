import type { ConfigurationRestoreResult } from "../../restore/update/restore-configuration.ts";
import type { UpdateResult } from "../../restore/update/update-streams.ts";
import { configurationResultJson } from "../../results/restore-result-json.ts";
import { countText } from "../../text.ts";
import { reportError } from "../report-error.ts";
import { printJson } from "../run-command.ts";
import { printText } from "./print-text.ts";

/** Prints a stream whose configuration was restored or updated. */
export function reportConfiguration(result: ConfigurationRestoreResult | UpdateResult, json: boolean): void {
  if (json) {
    printJson({ type: "result", ...configurationResultJson(result) });
    return;
  }
  if (result.error) {
    reportError(result.error);
    return;
  }
  const messages = result.messages === undefined ? "" : ` (${countText(result.messages, "message")})`;
  printText(`${result.status.padEnd(9)}  ${result.stream}${messages}\n`);
  const unchanged = result.status === "planned" && result.changes.length === 0;
  for (const change of unchanged ? ["nothing would change"] : result.changes) printText(`             ${change}\n`);
}
