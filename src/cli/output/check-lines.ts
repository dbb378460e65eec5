import type { Tried } from "../../agent/try-receivers.ts";
import { type ErrorJson, errorJson } from "../../results/error-json.ts";
import { printText } from "./print-text.ts";

/** `what` is part of the released JSON, so only the text output uses these labels. */
const labels: ReadonlyMap<string, string> = new Map([
  ["place", "repository"],
  ["page", "web UI"],
  ["system creds", "system account"],
  ["system context", "system account"],
  ["verify replicas", "replica verification"],
]);

export function checkLabel(what: string): string {
  const [, prefix = "", name = what] = /^(service, )(.*)$/.exec(what) ?? [];
  return prefix + (labels.get(name) ?? name.replace(/^alarms (?=\d+$)/, "notification channel "));
}

export function printTried({ what, text, warning, error }: Tried): void {
  const passedLabel = warning ? "NOTE  " : "ok    ";
  printText(`${error ? "FAILED" : passedLabel}  ${checkLabel(what)}: ${text}\n`);
  if (error ?? warning) printText(`${(error?.hint ?? warning)?.replace(/^/gm, "        ")}\n`);
}

export const triedJson = ({
  error,
  ...rest
}: Tried): Omit<Tried, "error"> & { readonly error: ErrorJson | undefined } => ({
  ...rest,
  error: error && errorJson(error),
});
