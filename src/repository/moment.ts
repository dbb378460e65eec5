/** Parses a time such as "2026-12-18T03:10:00Z". Returns undefined for other text, including snapshot ids. */
export function timeIn(text: string): Date | undefined {
  const time = new Date(text);
  return /^\d{4}-\d\d-\d\d/.test(text) && !Number.isNaN(time.getTime()) ? time : undefined;
}
