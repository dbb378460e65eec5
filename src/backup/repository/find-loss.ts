import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import type { Unexpected } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { groupDigits } from "../../text/text.ts";
import { type CurrentStream, changeOf } from "./find-loss-change.ts";
import { evicted, type RunClock } from "./find-loss-evicted.ts";
import { notReplaced, type Shortfall } from "./find-loss-replaced.ts";

export type Loss = Pick<Unexpected, "code" | "text">;

/** Programs delete single messages every day. A loss is at least this share of the messages, or this many. */
const lossShare = 0.1;
const lossMessages = 1_000;

/** Describes the loss when a stream does not continue its last backup. `text` gives the evidence. */
export const newBranch = (known: StreamRecord, { created }: StreamInfo, text: string): Loss => ({
  code: created === known.created ? "went-back" : "created-anew",
  text,
});

/** Finds out whether more messages of the last backup are gone than the stream's limits explain. */
export function findLoss(
  known: StreamRecord,
  current: CurrentStream,
  {
    expectPurges,
    evenSmall,
    ...clock
  }: RunClock & { readonly expectPurges: readonly string[]; readonly evenSmall?: boolean },
): Loss | undefined {
  const { config } = current.info;
  if (streamMatcher(expectPurges)(known) || [config, known.config].some(leavesNoTrace)) return undefined;
  const change = changeOf(known, current);
  const { gone, live } = change;
  const oldest = evicted(change, clock);
  if (oldest === gone.count) return undefined;
  const mayDelete = !(config.deny_delete && config.deny_purge);
  // Only certain losses are counted, which may be a small part of a purge.
  const isHalved = live.count < known.live.count / 2 && live.countUpTo(known.through) === 0;
  const isLoss = ({ lost, of }: Shortfall): boolean =>
    lost > 0 && (evenSmall || !mayDelete || isHalved || lost >= Math.min(lossMessages, lossShare * of));
  if (!notReplaced(change, oldest).some(isLoss)) return undefined;
  const count = `${groupDigits(gone.count)} of the ${groupDigits(known.live.count)}`;
  return {
    code: "messages-lost",
    text: `it lost ${count} messages of its last backup, which its limits do not explain`,
  };
}

/** Acknowledgements and lifetimes of single messages leave no trace that we could check. */
const leavesNoTrace = ({ retention = "limits", allow_msg_ttl, allow_msg_schedules }: StreamConfig): boolean =>
  retention !== "limits" || Boolean(allow_msg_ttl || allow_msg_schedules);
