import { countText, groupDigits, shortNameList } from "../../text/text.ts";
import type { RestoreRecord } from "./restore-records.ts";

/** What a restore did, for people: "replaced with 5,000 messages". Pure. */
export function restoreText(record: RestoreRecord): string {
  const { action, returned, after, source, isElsewhere, stream, movedConsumers = [] } = record;
  const moved = shortNameList(movedConsumers.map((name) => `"${name}"`));
  if (moved && returned === 0)
    return `${movedConsumers.length === 1 ? `consumer ${moved} was` : `consumers ${moved} were`} put back`;
  const noun = action !== "keys" ? "message" : stream.startsWith("OBJ_") ? "object" : "key";
  const what = {
    create: `created with ${countText(returned, noun)}`,
    replace: `replaced with ${countText(returned, noun)}`,
    merge: `${countText(returned, noun)} came back, of ${groupDigits(after.messages)} in all`,
    append: `${countText(returned, noun)} appended`,
    keys: `${countText(returned, noun)} written back`,
  }[action];
  return `${what}${source ? `, from ${source}` : ""}${isElsewhere ? ", on other servers than those backed up" : ""}`;
}
