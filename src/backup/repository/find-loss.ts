import { isBucketName } from "../../archive/read/bucket-content.ts";
import { ignoring } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import type { Unexpected } from "../../repository/snapshots/snapshot.ts";
import type { EarlierStream, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { throwIfCancelled } from "../../system/context.ts";
import { groupDigits } from "../../text/text.ts";
import { compareStates } from "../loss/compare-states.ts";
import type { RunClock } from "../loss/evicted.ts";
import { deletionsAfter, findMassDeletion, isUnusual } from "../loss/mass-deletion.ts";
import type { CurrentStream } from "../loss/stream-change.ts";
import type { StoreContext } from "./store-context.ts";

/** A loss as a backup run reports it. */
export type Loss = Pick<Unexpected, "code" | "text">;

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
  const count = `${groupDigits(known.live.difference(stream.live).count)} of the ${groupDigits(known.live.count)}`;
  return { code, text: `it lost ${count} messages of its last backup, which its limits do not explain` };
}

/** The mass deletion in a bucket that continues its last backup, unless the user expects its purges. Never throws, but for CANCELLED. */
export async function findDeletedKeys(
  context: Pick<StoreContext, "session" | "signal" | "expectPurges">,
  known: StreamRecord,
  { info, live, segments }: CurrentStream,
): Promise<{ readonly loss: Loss; readonly deletion: EarlierStream["deletion"] } | undefined> {
  if (!isBucketName(known.stream) || streamMatcher(context.expectPurges)(known)) return undefined;
  if (segments && !isUnusual(deletionsAfter(segments, live, known.through), known)) return undefined;
  // The backup itself is whole, so a failed look must not fail it.
  const found = await findMassDeletion(context, context.session.api, known, info).catch((error: unknown) => {
    throwIfCancelled(context);
    return ignoring()(error);
  });
  if (!found) return undefined;
  const things = known.stream.startsWith("OBJ_") ? "objects" : "keys";
  const text = `${groupDigits(found.deleted)} of its ${groupDigits(found.of)} ${things} were deleted, far more than is usual for it`;
  return { loss: { code: "messages-lost", text }, deletion: { keys: found.deleted, upTo: info.state.last_seq } };
}
