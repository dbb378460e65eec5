/** A password as a person sees it: without the blanks, line ends and byte-order mark around it. New keys get this. */
export const seenPassword = (given: string): string => given.trim() || given;

/** What editors and shells left at the end of a password, and earlier releases kept. */
const unseenEnds = ["\n", " ", "\r\n", "\r"];

/** The passwords that a key may have if this one is meant, the likeliest first. */
export function spellingsOf(given: string): readonly string[] {
  const seen = seenPassword(given);
  return [...new Set([given, seen, ...unseenEnds.map((end) => seen + end)])];
}
