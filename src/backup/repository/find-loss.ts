import type { StreamInfo } from "../../jetstream/api-types.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import type { Unexpected } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { countText, groupDigits } from "../../text/text.ts";
import { compareStates } from "../loss/compare-states.ts";
import { countKeys } from "../loss/count-keys.ts";
import type { RunClock } from "../loss/evicted.ts";
import { unlessCancelled } from "../loss/live-matches.ts";
import type { CurrentStream } from "../loss/stream-change.ts";
import type { StoreContext } from "./store-context.ts";
import { lacksSubjects } from "./vanished-subjects.ts";

/** A loss as a backup run reports it. */
export type Loss = Pick<Unexpected, "code" | "text" | "backupAt" | "audit">;

/** The loss of a stream that does not continue its last backup. `text` gives the evidence. */
export function divergenceLoss(lastRecord: StreamRecord, { created }: StreamInfo, text: string): Loss | undefined {
  const code = compareStates({}, { isOther: created !== lastRecord.created, hasDiverged: true });
  return code && { code, text };
}

/** The loss of a stream that continues its last backup, unless the user expects its purges. */
export function findLoss(
  lastRecord: StreamRecord,
  stream: CurrentStream,
  { expectPurges, ...times }: RunClock & { readonly expectPurges: readonly string[] },
): Loss | undefined {
  if (streamMatcher(expectPurges)(lastRecord)) return undefined;
  const code = compareStates({ record: lastRecord }, { messages: { stream, times } });
  return code && describeLoss(code, lastRecord, stream);
}

function describeLoss(code: Loss["code"], lastRecord: StreamRecord, stream: CurrentStream): Loss {
  const count = `${groupDigits(lastRecord.live.difference(stream.live).count)} of ${countText(lastRecord.live.count, "message")}`;
  return { code, text: `the stream lost ${count} since the last backup. Its limits do not explain the loss` };
}

/**
 * Like `findLoss`, but also asks the server whether subjects are gone, and a bucket whether only deleted keys were
 * removed. Throws only CANCELLED.
 */
export async function findLossOfMessages(
  context: RunClock & Pick<StoreContext, "repository" | "session" | "signal" | "expectPurges">,
  lastRecord: StreamRecord,
  stream: CurrentStream,
): Promise<Loss | undefined> {
  const loss = findLoss(lastRecord, stream, context);
  if (!loss) {
    const isExpected = streamMatcher(context.expectPurges)(lastRecord);
    const isLost = !isExpected && (await lacksSubjects(context, lastRecord, stream).catch(unlessCancelled(context)));
    return isLost ? describeLoss("messages-lost", lastRecord, stream) : undefined;
  }
  if (!lastRecord.stream.startsWith("KV_")) return loss;
  const count = await countKeys(context, context.session, lastRecord, { ...stream, isExact: true }).catch(
    unlessCancelled(context),
  );
  return findLoss(lastRecord, { ...stream, markers: count?.markers }, context);
}
