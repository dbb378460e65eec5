import { inTurns, type Turns } from "../../system/in-parallel.ts";
import type { StreamInfo } from "../api-types.ts";
import { type ApiAddress, messageGetBytes } from "../link-limit.ts";

/**
 * Answers have no flow control. Each waits behind the earlier ones of its connection while its timeout runs, and a
 * server closes a connection with more than `max_pending` bytes waiting.
 */
const bytesInFlight = 4 * 1024 * 1024;

const budgets = new WeakMap<object, Turns>();

export const averageMessageBytes = ({ state }: StreamInfo): number => state.bytes / Math.max(1, state.messages);

/** How many messages of this size fit into the budget of a connection. At least one. Pure. */
export const messagesInBudget = (messageBytes: number): number =>
  Math.max(1, Math.floor(bytesInFlight / messageGetBytes(messageBytes)));

/** Sends the request for a message of about this size once the connection has room for its answer. */
export function withinBudget<Answer>(
  { connection }: ApiAddress,
  messageBytes: number,
  request: () => Promise<Answer>,
): Promise<Answer> {
  const budget = budgets.get(connection) ?? inTurns(bytesInFlight);
  budgets.set(connection, budget);
  return budget(request, messageGetBytes(messageBytes));
}
