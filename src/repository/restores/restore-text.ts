import { countText, groupDigits } from "../../text/text.ts";
import type { RestoreRecord } from "./restore-records.ts";

/** What a restore did, for people: "replaced with 5,000 messages". Pure. */
export function restoreText({ action, returned, after, source, isElsewhere, stream }: RestoreRecord): string {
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
