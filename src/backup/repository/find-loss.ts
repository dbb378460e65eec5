import { ignoring } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import type { Unexpected } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { throwIfCancelled } from "../../system/context.ts";
import { countText, groupDigits } from "../../text/text.ts";
import { compareStates } from "../loss/compare-states.ts";
import { countKeys } from "../loss/count-keys.ts";
import type { RunClock } from "../loss/evicted.ts";
import type { CurrentStream } from "../loss/stream-change.ts";
import type { StoreContext } from "./store-context.ts";

/** A loss as a backup run reports it. */
export type Loss = Pick<Unexpected, "code" | "text" | "backupAt" | "audit">;

/** The loss of a stream that does not continue its last backup. `text` gives the evidence. */
export function newBranch(known: StreamRecord, { created }: StreamInfo, text: string): Loss | undefined {
  const code = compareStates({}, { isOther: created !== known.created, hasDiverged: true });
  return code && { code, text };
}

/** The loss of a stream that continues its last backup, unless the user expects its purges. */
export function findLoss(
  known: StreamRecord,
  stream: CurrentStream,
  { expectPurges, ...times }: RunClock & { readonly expectPurges: readonly string[] },
): Loss | undefined {
  if (streamMatcher(expectPurges)(known)) return undefined;
  const code = compareStates({ record: known }, { messages: { stream, times } });
  if (!code) return undefined;
  const count = `${groupDigits(known.live.difference(stream.live).count)} of ${countText(known.live.count, "message")}`;
  return { code, text: `the stream lost ${count} since the last backup. Its limits do not explain the loss` };
}

/** The same, but a bucket is asked whether only deleted keys have gone. Never throws, but for CANCELLED. */
export async function findLossOfMessages(
  context: RunClock & Pick<StoreContext, "session" | "signal" | "expectPurges">,
  known: StreamRecord,
  stream: CurrentStream,
): Promise<Loss | undefined> {
  const loss = findLoss(known, stream, context);
  if (!loss || !known.stream.startsWith("KV_")) return loss;
  const count = await countKeys(context, context.session, known, { ...stream, isExact: true }).catch(
    (error: unknown) => {
      throwIfCancelled(context);
      return ignoring()(error);
    },
  );
  return findLoss(known, { ...stream, markers: count?.markers }, context);
}
