import { isRelightError } from "../../errors.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { pause } from "../../system/until.ts";

export interface ConsumerWait {
  readonly stream: string;
  readonly names: readonly string[];
  /** The wait ends if no consumer gets ready for so long. */
  readonly withinMs: number;
  /** Gets each answer, and how long its consumer has been asked, in ms. */
  readonly isReady: (info: ConsumerInfo, waitedMs: number) => boolean | Promise<boolean>;
}

const concurrency = 16;
const longestPauseMs = 250;

/**
 * Asks for each consumer of a cluster until it is ready. Returns those that did not get ready, without those that the
 * user may not ask for and those that do not exist at the end. Throws CANCELLED, and what `isReady` throws.
 */
export async function awaitConsumers(
  context: Context,
  api: JetStreamApi,
  { stream, names, withinMs, isReady }: ConsumerWait,
): Promise<string[]> {
  const clock = clockOf(context);
  let end = clock.monotonic() + withinMs;
  const late: string[] = [];
  await inParallel(names, concurrency, async (name) => {
    const began = clock.monotonic();
    const waitedMs = (): number => clock.monotonic() - began;
    let answer: unknown;
    for (let pauseMs = 5; clock.monotonic() < end; pauseMs = Math.min(longestPauseMs, pauseMs * 1.5)) {
      // During an election nobody answers.
      const timeoutMs = 100 + waitedMs() / 2;
      answer = await api.request(`CONSUMER.INFO.${stream}.${name}`, undefined, { timeoutMs }).catch((error) => error);
      if (isRelightError(answer, "PERMISSION_DENIED")) return;
      if (!(answer instanceof Error) && (await isReady(answer as ConsumerInfo, waitedMs()))) {
        end = clock.monotonic() + withinMs;
        return;
      }
      await pause(context, pauseMs);
    }
    if (!isRelightError(answer) || answer.context.errCode !== ApiErrorCode.consumerNotFound) late.push(name);
  });
  return late;
}
