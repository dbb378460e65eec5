import { asRelightError, RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Context } from "../../system/context.ts";
import type { BegunSwap } from "../journal/swap-journal.ts";
import { Swap, type Swapped } from "./swap.ts";
import { outdatedSwapError } from "./swap-errors.ts";
import type { SwapJob } from "./swap-job.ts";
import type { SwapOrder } from "./swap-order.ts";

export interface Leaving extends Pick<SwapOrder, "isContinued" | "mayGoUnblocked" | "isWorthSaving" | "reuse"> {
  /** What the journal gets, so that a later swap finds the stream as a killed one would have left it. */
  readonly entry: BegunSwap;
  readonly live: StreamInfo;
}

export type Deleted = Swapped & Pick<Swap, "rollBack">;

/** Blocks, saves and deletes a stream. Throws what {@link Swap} throws; the stream is open again then. */
export async function saveAndDeleteStream(context: Context, job: SwapJob, leaving: Leaving): Promise<Deleted> {
  const order: SwapOrder = {
    ...leaving,
    work: "swap",
    keeps: true,
    content: undefined,
    planAgain: () => Promise.reject(outdatedSwapError(leaving.live.config.name)),
  };
  const swap = new Swap({ signal: context.signal, clock: context.clock }, job, order);
  return { ...(await swap.takeAway()), rollBack: (error, content) => swap.rollBack(error, content) };
}

/** The same for a copy that must be gone during its origin's swap. Its errors are the origin's, so they name it. */
export async function saveAndDeleteCopy(context: Context, job: SwapJob, leaving: Leaving): Promise<Deleted> {
  try {
    return await saveAndDeleteStream(context, job, leaving);
  } catch (error) {
    const { code, message, hint } = asRelightError(error);
    throw new RelightError(
      code,
      `failed to temporarily remove downstream stream "${leaving.live.config.name}" before rebuilding its origin stream: ${message}`,
      {
        cause: error,
        hint,
      },
    );
  }
}
