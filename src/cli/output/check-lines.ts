import type { Tried } from "../../agent/try-receivers.ts";
import { type ErrorJson, errorJson } from "../../results/error-json.ts";
import { printText } from "./print-text.ts";

export function printTried({ what, text, warning, error }: Tried): void {
  const passedLabel = warning ? "NOTE  " : "ok    ";
  printText(`${error ? "FAILED" : passedLabel}  ${what}: ${text}\n`);
  if (error ?? warning) printText(`${(error?.hint ?? warning)?.replace(/^/gm, "        ")}\n`);
}

export const triedJson = ({
  error,
  ...rest
}: Tried): Omit<Tried, "error"> & { readonly error: ErrorJson | undefined } => ({
  ...rest,
  error: error && errorJson(error),
});
