import { countText, groupDigits, shortNameList, timeText } from "../../text/text.ts";
import type { RestoreRecord } from "./restore-records.ts";
import type { RestoredTail } from "./restored-tails.ts";

/** Describes a restore: "replaced with 5,000 messages". Pure. */
export function restoreText(record: RestoreRecord): string {
  const { action, returned, after, source, isElsewhere, stream, movedConsumers = [] } = record;
  const moved = shortNameList(movedConsumers.map((name) => `"${name}"`));
  if (moved && returned === 0)
    return `restored the position of ${movedConsumers.length === 1 ? "consumer" : "consumers"} ${moved}`;
  const bucketNoun = stream.startsWith("OBJ_") ? "object" : "key";
  const noun = action === "keys" ? bucketNoun : "message";
  const summary = {
    create: `created with ${countText(returned, noun)}`,
    replace: `replaced with ${countText(returned, noun)}`,
    merge: `${countText(returned, noun)} merged`,
    append: `${countText(returned, noun)} appended`,
    keys: `${countText(returned, noun)} restored`,
  }[action];
  // Stored records describe a stream's own backup as "its state".
  const origin = source?.replace(/^its state as of /, "the backup as of ");
  const total = action === "merge" ? ` (${groupDigits(after.messages)} in the stream afterwards)` : "";
  return `${summary}${origin ? ` from ${origin}` : ""}${total}${isElsewhere ? " (on different servers than the backup source)" : ""}`;
}

/** Describes what is missing after only the newest messages of a stream were restored. Pure. */
export function tailText({ missing, firstSequence, backups }: RestoredTail): string {
  const amount =
    missing === null ? "older messages are" : `${countText(missing, "older message")} ${missing === 1 ? "is" : "are"}`;
  const backup = timeText(backups.at(-1) ?? "");
  return `the stream was restored starting at sequence ${groupDigits(firstSequence)}, so ${amount} only in the backup from ${backup}`;
}
