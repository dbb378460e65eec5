import { countText, groupDigits } from "../../text/text.ts";

/** "2 of 5 keys", "all 5 keys", "both keys" or "the only key". Pure. */
export function shareText(count: number, total: number, noun: string): string {
  if (count !== total) return `${groupDigits(count)} of ${countText(total, noun)}`;
  if (total === 1) return `the only ${noun}`;
  return total === 2 ? `both ${noun}s` : `all ${countText(total, noun)}`;
}
