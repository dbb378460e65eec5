const units = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
  ["second", 1_000],
] as const;

/** A span in whole words: "4 minutes", "1 hour". It is never shorter than the real one. */
export function spanWords(ms: number): string {
  const [name, unit] = units.find(([, size]) => ms >= 2 * size) ?? ["second", 1_000];
  const count = Math.max(1, Math.ceil(ms / unit));
  return `${count} ${name}${count === 1 ? "" : "s"}`;
}

/** "today", "yesterday", "3 days ago", by the calendar of this host. */
export function dayWords(time: Date, now: Date): string {
  const midnight = (date: Date): number => new Date(date).setHours(0, 0, 0, 0);
  const days = Math.round((midnight(now) - midnight(time)) / 86_400_000);
  if (days < 1) return "today";
  return days === 1 ? "yesterday" : `${days} days ago`;
}
