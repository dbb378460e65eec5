import { setImmediate } from "node:timers/promises";
import { RelightError } from "../../errors.ts";
import { permissionDenied } from "../../jetstream/permission-denied.ts";
import type { Session } from "../../jetstream/session.ts";
import { onRefusedPublish } from "../../jetstream/wire/wire.ts";

const answerMs = 10_000;

/** Throws CONNECT_FAILED where the answer is no success. */
export async function request(url: string, options: RequestInit = {}): Promise<void> {
  try {
    const response = await fetch(url, { ...options, signal: AbortSignal.timeout(answerMs) });
    await response.body?.cancel();
    if (!response.ok) throw new Error(`status ${response.status}`);
  } catch (error) {
    throw new RelightError("CONNECT_FAILED", reasonOf(error), {
      hint: "Check the address, and that this host can reach it.",
    });
  }
}

/** `fetch` hides the reason in the cause. */
export const reasonOf = (error: unknown): string => {
  const { message, cause } = error as Error;
  return cause instanceof Error ? cause.message || String((cause as NodeJS.ErrnoException).code) : message;
};

/** Resolves when the server has accepted the message. Throws PERMISSION_DENIED, and what the connection throws. */
export async function publishAlarms({ api: { connection } }: Session, subject: string, message: string): Promise<void> {
  const refused = new Set<string>();
  const listening = onRefusedPublish(connection, (one) => refused.add(one));
  try {
    connection.publish(subject, message);
    await connection.flush();
    // A refusal arrives before the answer to the flush, but the client passes it on a little later.
    await setImmediate();
  } finally {
    listening.stop();
  }
  if (refused.has(subject)) throw permissionDenied({ operation: "publish", subject });
}
