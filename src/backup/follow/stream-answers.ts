import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Clock } from "../../system/clock.ts";

type WithState = Pick<StreamInfo, "state">;

/** It runs for every stream of every list, and takes a fraction of the time of `isDeepStrictEqual`. */
export function isSameResponse(one: unknown, other: unknown): boolean {
  if (typeof one !== "object" || typeof other !== "object" || !one || !other) return one === other;
  const a = one as Record<string, unknown>;
  const b = other as Record<string, unknown>;
  let keys = 0;
  for (const key in a) {
    keys++;
    if (a[key] !== b[key] && !isSameResponse(a[key], b[key])) return false;
  }
  return keys === Object.keys(b).length;
}

export const hasSame = (one: WithState, other: WithState, fields: readonly string[]): boolean =>
  fields.every((field) => one.state[field] === other.state[field]);

/** Servers before 2.10 do not tell their time, so this host's stands in. */
const serverMs = ({ ts }: StreamInfo, clock: Clock): number => Date.parse(String(ts)) || clock.now();

/** By the server's clock, the state was not taken before the first of these times, and not after the second. */
export const earliestTime = (info: StreamInfo, askedMs: number, clock: Clock): number =>
  serverMs(info, clock) - (clock.now() - askedMs);
export const latestServerTime = (info: StreamInfo, clock: Clock): number =>
  Math.max(serverMs(info, clock), Date.parse(info.state.last_ts) || 0) + 1;
