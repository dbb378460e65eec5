/** Formats an integer as "1,204,331". Intl is avoided because loading it delays every command. */
export function groupDigits(integer: number): string {
  return String(integer).replace(/\B(?=(?:\d{3})+$)/g, ",");
}

/** "1 stream", "1,200 streams". */
export const countText = (count: number, one: string): string =>
  `${groupDigits(count)} ${one}${count === 1 ? "" : "s"}`;

/** Formats a number of bytes with binary units: "1.2 MiB". */
export function formatBytes(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let value = bytes;
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  const fractionDigits = value >= 10 ? 1 : 2;
  const digits = unit === 0 || value >= 100 ? 0 : fractionDigits;
  return `${value.toFixed(digits)} ${units[unit]}`;
}

/** Names in a sentence: "n1", "n1 and n2", "n1, n2 and n3". */
export function nameList(names: readonly string[]): string {
  return names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
}

/** The first names, and how many more there are. */
export function shortNameList(names: readonly string[], shown = 5): string {
  return countedNameList(names.slice(0, shown), names.length);
}

/** All these names, and how many of `total` have none. */
export function countedNameList(names: readonly string[], total: number): string {
  const more = total - names.length;
  return nameList(more > 0 ? [...names, `${groupDigits(more)} more`] : names);
}

/** Up to this many faults with one cause are each told in full. */
const fewFaults = 3;

/** Keeps the order, but the first of many faults with one cause stands for the `same`. Undefined is no known cause. */
export function foldByCause<Fault>(
  faults: readonly Fault[],
  causeOf: (fault: Fault) => string | undefined,
): readonly { readonly fault: Fault; readonly same: readonly Fault[] }[] {
  const groups = Map.groupBy(faults, causeOf);
  return faults.flatMap((fault) => {
    const cause = causeOf(fault);
    const group = cause === undefined ? [] : (groups.get(cause) ?? []);
    if (group.length <= fewFaults) return { fault, same: [] };
    return group[0] === fault ? { fault, same: group.slice(1) } : [];
  });
}

/** Like {@link shortNameList}, but a whole list has only commas. */
export const shortCommaList = (names: readonly string[], shown = 5): string =>
  names.length > shown ? shortNameList(names, shown) : names.join(", ");

/** The first sentences in one, and how many more there are. */
export function shortTextList(texts: readonly string[], shown: number): string {
  const more = texts.length - shown;
  return texts.slice(0, shown).join("; ") + (more > 0 ? `; and ${more} more` : "");
}

/** "2026-12-18 03:10:00 UTC", of an RFC 3339 time in UTC. */
export const timeText = (time: string): string => `${time.slice(0, 19).replace("T", " ")} UTC`;

/** The text with its times as people read them: "2026-11-26 10:31:12 UTC". */
export function readableTimes(text: string): string {
  return text.replace(/(\d{4}-\d\d-\d\d)T(\d\d:\d\d:\d\d)(?:\.\d+)?Z/g, "$1 $2 UTC");
}

/** The text with a capital first letter. */
export const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);
