import { setTimeout as sleep } from "node:timers/promises";
import { isRelightError } from "../../errors.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { inParallel } from "../../system/in-parallel.ts";

export interface ConsumerWait {
  /** The wait ends if no consumer gets ready for so many ms. */
  readonly ms: number;
  /** Gets each answer, and how long its consumer has been asked, in ms. */
  readonly isReady: (info: ConsumerInfo, waitedMs: number) => boolean | Promise<boolean>;
}

const atOnce = 16;
const longestPauseMs = 250;

/**
 * Asks for each consumer of a cluster until it is ready. Returns those that did not get ready, without those that the
 * user may not ask for and those that do not exist at the end. Throws only what `isReady` throws.
 */
export async function awaitConsumers(
  api: JetStreamApi,
  stream: string,
  names: readonly string[],
  { ms, isReady }: ConsumerWait,
): Promise<string[]> {
  let until = Date.now() + ms;
  const late: string[] = [];
  await inParallel(names, atOnce, async (name) => {
    const began = Date.now();
    let answer: unknown;
    for (let pauseMs = 5; Date.now() < until; await sleep(pauseMs), pauseMs = Math.min(longestPauseMs, pauseMs * 1.5)) {
      // During an election nobody answers.
      const timeoutMs = 100 + (Date.now() - began) / 2;
      answer = await api.request(`CONSUMER.INFO.${stream}.${name}`, undefined, { timeoutMs }).catch((error) => error);
      if (isRelightError(answer, "PERMISSION_DENIED")) return;
      if (answer instanceof Error || !(await isReady(answer as ConsumerInfo, Date.now() - began))) continue;
      until = Date.now() + ms;
      return;
    }
    if (!isRelightError(answer) || answer.context.errCode !== ApiErrorCode.consumerNotFound) late.push(name);
  });
  return late;
}
