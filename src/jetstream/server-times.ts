import { isRelightError } from "../errors.ts";
import type { JetStreamApi } from "./jetstream-api.ts";
/** The same creation time can differ by some ms between servers and archives. */
export const sameMomentMs = 1_000;

/** Whether a creation time is one of these. */
export const isAmong = (time: string, times: readonly string[]): boolean =>
  times.some((one) => one === time || Math.abs(Date.parse(one) - Date.parse(time)) <= sameMomentMs);

/**
 * Reads the server's clock from its list of streams. Servers before 2.10 only tell the time of the newest message.
 * Returns undefined if the account has no streams, or the server does not answer.
 */
export async function serverTime(api: JetStreamApi): Promise<Date | undefined> {
  try {
    const { streams } = await api.streams();
    const times = streams.map(({ ts, state }) => Date.parse(String(ts ?? state.last_ts)) || 0);
    return times.length === 0 ? undefined : new Date(times.reduce((a, b) => Math.max(a, b)));
  } catch (error) {
    if (isRelightError(error)) return undefined;
    throw error;
  }
}

/** How far at least a clock is ahead that gave `time` between request and answer. A time in between is no skew. */
export const aheadMs = (time: number, askedAt: number, answeredAt: number): number =>
  time > answeredAt ? time - answeredAt : Math.min(0, time - askedAt);
