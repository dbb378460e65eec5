import type { Notice } from "../../cluster/status/probe-request.ts";
import { printMessage } from "./print-text.ts";

export function printNotice({ text, hint }: Notice): void {
  printMessage(`relight: ${text}\n`);
  if (hint !== undefined) printMessage(`   hint: ${hint}\n`);
}
