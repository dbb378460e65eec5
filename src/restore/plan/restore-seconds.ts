import type { Amount } from "../../source/tail/stream-start.ts";

/** Measured on two cores: the fixed cost of a restore, and the messages and bytes that a server takes in a second. */
const rates = {
  standalone: { seconds: 0.3, messages: 600_000, bytes: 140e6 },
  cluster: { seconds: 1.5, messages: 150_000, bytes: 60e6 },
} as const;

/** About how long servers need for so much, if neither the store nor the link is slower. Pure. */
export function restoreSeconds({ messages, bytes }: Amount, isClustered: boolean): number {
  const rate = rates[isClustered ? "cluster" : "standalone"];
  return Math.ceil(rate.seconds + messages / rate.messages + bytes / rate.bytes);
}
