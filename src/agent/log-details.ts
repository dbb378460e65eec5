import type { Clock } from "../system/clock.ts";
import type { EventDetails } from "./job-context.ts";

interface StreamRef {
  readonly account?: string | null | undefined;
  readonly stream?: string | null | undefined;
}

/** `startedAt`: by `clock.monotonic()`. */
export const elapsedMs = (clock: Clock, startedAt: number): number => Math.round(clock.monotonic() - startedAt);

/** The log fields of an account or a stream. The stream "*" stands for the whole account. */
export function streamDetails({ account, stream }: StreamRef): Pick<EventDetails, "account" | "stream"> {
  return { ...(account && { account }), ...(stream && stream !== "*" && { stream }) };
}

/** The log fields that all these streams have in common. */
export function sharedStreamDetails(streams: readonly StreamRef[]): Pick<EventDetails, "account" | "stream"> {
  const [first] = streams;
  if (!first || streams.some(({ account }) => account !== first.account)) return {};
  return streamDetails(streams.length === 1 ? first : { account: first.account });
}
