/** The same creation time can differ by some ms between servers and archives. */
export const sameMomentMs = 1_000;

/** Whether a creation time is one of these. */
export const isAmong = (time: string, times: readonly string[]): boolean =>
  times.some((one) => one === time || Math.abs(Date.parse(one) - Date.parse(time)) <= sameMomentMs);
