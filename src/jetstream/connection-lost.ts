import { RelightError, type RelightErrorOptions } from "../errors.ts";
import type { Wire } from "./wire/wire.ts";

/** Appends the reason for which a connection was closed, as `closed()` reports it, if there is one. Pure. */
export const withCloseReason = (text: string, reason: unknown): string =>
  reason instanceof Error && reason.message !== text ? `${text}: ${reason.message}` : text;

/** The message includes the reason, because results, logs and alarms do not show an error's cause. */
export const connectionLost = (text: string, reason: unknown, context?: RelightErrorOptions["context"]): RelightError =>
  new RelightError("CONNECTION_LOST", withCloseReason(text, reason), {
    cause: reason ?? undefined,
    ...(context && { context }),
  });

/** Resolves when the connection is closed, with a text that says why. */
export const describeClose = async (connection: Pick<Wire, "closed">): Promise<string> =>
  withCloseReason("the connection was closed", await connection.closed());
