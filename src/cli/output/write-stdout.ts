import { once } from "node:events";
import { GarbageNudge } from "../../files/garbage-nudge.ts";
import { keepHeapSmall } from "../keep-heap-small.ts";

/** Waits for a slow reader of stdout. */
export async function writeStdout(text: string | Uint8Array): Promise<void> {
  if (!process.stdout.write(text)) await once(process.stdout, "drain");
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
