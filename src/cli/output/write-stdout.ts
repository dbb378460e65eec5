import { once } from "node:events";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { keepHeapSmall } from "../keep-heap-small.ts";
import { terminalText } from "./terminal-text.ts";

/** Waits for a slow reader of stdout. Bytes are data, and stay as they are. JSON has to come from `visibleJson`. */
export async function writeStdout(text: string | Uint8Array, width?: number): Promise<void> {
  if (!process.stdout.write(typeof text === "string" ? terminalText(text, width) : text))
    await once(process.stdout, "drain");
}

/** Writes many short texts in fewer pieces. */
export async function writeEach(texts: Iterable<string>): Promise<void> {
  const nudge = new GarbageNudge();
  keepHeapSmall();
  let text = "";
  for (const next of texts) {
    text += next;
    if (text.length < 64 * 1024) continue;
    await writeStdout(text);
    nudge.used(text.length);
    text = "";
  }
  await writeStdout(text);
}
