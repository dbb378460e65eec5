import { inTurns, type Turns } from "../system/in-parallel.ts";
import type { StreamInfo } from "./api-types.ts";
import { type ApiAddress, largestPossible, maxPayloadOf, messageGetBytes } from "./link-limit.ts";

/**
 * Answers have no flow control. Each waits behind the earlier ones of its connection while its timeout runs, and a
 * server closes a connection with more than `max_pending` bytes waiting.
 */
const bytesInFlight = 4 * 1024 * 1024;
/** Every message of a server with the default `max_payload` fits into this. */
const bytesPerTimeout = 2 * 1024 * 1024;
/** A server that is gone must be noticed, also with a `max_payload` of 64 MB. */
const mostTimeouts = 6;

/** What to expect of a message before it has arrived. */
export interface MessageSize {
  readonly averageBytes: number;
  /** Default: the average. */
  readonly largestBytes?: number | undefined;
}

interface Budget {
  readonly turns: Turns;
  /** The answers under way that need more than one timeout. */
  readonly large: Set<{ readonly bytes: number }>;
}

const budgets = new WeakMap<object, Budget>();

export const messageSizeOf = (api: ApiAddress, info: StreamInfo): Record<keyof MessageSize, number> => ({
  averageBytes: info.state.bytes / Math.max(1, info.state.messages),
  largestBytes: Math.min(largestPossible(info), maxPayloadOf(api)),
});

/** How many messages of this size fit into the budget of a connection. At least one. Pure. */
export const messagesInBudget = (messageBytes: number): number =>
  Math.max(1, Math.floor(bytesInFlight / messageGetBytes(messageBytes)));

/** Sends the request for a message once the connection has room for its answer. */
export function withinBudget<Answer>(
  { connection }: ApiAddress,
  { averageBytes, largestBytes = averageBytes }: MessageSize,
  request: () => Promise<Answer>,
): Promise<Answer> {
  const budget = budgets.get(connection) ?? { turns: inTurns(bytesInFlight), large: new Set() };
  budgets.set(connection, budget);
  const answer = { bytes: messageGetBytes(largestBytes) };
  return budget.turns(async () => {
    if (answer.bytes > bytesPerTimeout) budget.large.add(answer);
    try {
      return await request();
    } finally {
      budget.large.delete(answer);
    }
  }, messageGetBytes(averageBytes));
}

/** Extends a timeout for a large message, or for a large answer that is under way on the connection. */
export function timeoutFor({ connection }: ApiAddress, timeoutMs: number, messageBytes = 0): number {
  let bytes = Math.max(1, messageBytes);
  for (const answer of budgets.get(connection)?.large ?? []) bytes = Math.max(bytes, answer.bytes);
  return timeoutMs * Math.min(mostTimeouts, Math.ceil(bytes / bytesPerTimeout));
}
