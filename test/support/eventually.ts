import { setTimeout as sleep } from "node:timers/promises";

/** The longest time that tests wait for an event, in ms. Only a failure or a very busy machine takes this long, so CI allows more. */
export const waitTimeoutMs = Number(process.env.RELIGHT_TEST_WAIT_MS ?? 60_000);

/** Long waits, as for an election, poll less often. That makes a wait at most a tenth longer. */
const backoffMs = (waitedMs: number): number => Math.min(250, waitedMs / 10);

/**
 * Repeats the attempt until it does not throw, and returns its result. Throws the last error if that takes too long.
 * Use it for all delayed effects of servers, processes and disks, because any fixed pause is too short on some machine.
 *
 * @example await eventually(async () => assert.equal((await api.streamInfo("COPY")).state.messages, 100));
 */
export async function eventually<Value>(attempt: () => Value | Promise<Value>, everyMs = 50): Promise<Value> {
  for (const began = Date.now(); ; await sleep(Math.max(everyMs, backoffMs(Date.now() - began)))) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() - began > waitTimeoutMs) throw error;
    }
  }
}
