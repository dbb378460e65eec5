import { setTimeout as sleep } from "node:timers/promises";

/** How long one request of a history waits. A request that reaches a stream between two leaders gets no answer. */
export const requestMs = 5_000;

/** Like `eventually`, but gives up after a minute and a half, because other histories wait for this one. */
export async function patiently<Value>(attempt: () => Promise<Value>): Promise<Value> {
  for (const until = Date.now() + 90_000; ; await sleep(100)) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() > until) throw error;
    }
  }
}
