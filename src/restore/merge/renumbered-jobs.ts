import { SequenceRanges, sequenceRange } from "../../formats/sequence-ranges.ts";
import { Flag } from "../../hints/flag.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { timings } from "../../jetstream/timings.ts";
import { Shifts } from "../../source/merge/shifts.ts";
import { formatConsumerNames } from "../plan/consumer-names.ts";
import { jobsInFlight, type SequenceReuse, skipsWork } from "../swap/late-acks.ts";
import type { PlannedMerge } from "./planned-merge.ts";

const hint = (): string =>
  `Retry when the workers have finished. If they are stopped, pass ${Flag.noAppend} to the restore or undo command to skip this check.`;

/** The worst case, for a stream that is deleted before its merge is planned. */
export const anySequenceReused: SequenceReuse = {
  findReused: (sequences) => sequences,
  unprocessed: ({ delivered }) => sequenceRange(1, delivered.stream_seq),
  hint,
};

/** What the swap must protect from late acknowledgements. Undefined: nothing, or the operator accepts the risk. Pure. */
export const guardedSequences = (planned: PlannedMerge): SequenceReuse | undefined =>
  planned.acceptsLateAcks ? undefined : sequenceReuse(planned);

/** Undefined if every live message keeps its sequence. */
function sequenceReuse({
  live,
  merge,
  merged,
  config,
  followsOrigin,
  moved,
}: PlannedMerge): SequenceReuse<SequenceRanges> | undefined {
  // A mirror is renumbered before it is aligned, so its shift is unknown. The smallest one is the worst case.
  const isRenumberedMirror = followsOrigin && Boolean(config.mirror);
  const shifts = isRenumberedMirror ? new Shifts([[0, 1]]) : merge.alignment.newer;
  if (!live || shifts.last === 0) return undefined;
  return {
    findReused: (sequences) => sequences.above(shifts.firstMoved - 1),
    unprocessed: ({ name, ack_floor, delivered }) => {
      // A work queue can delete the acknowledged message even if it is for another consumer.
      const isQueue = config.retention === "workqueue";
      const isMoved = moved?.moves.some((move) => move.name === name);
      const restored = isQueue ? merge.returning : (merge.unacknowledged.get(name) ?? merge.returning);
      const first = isQueue || isMoved ? 1 : ack_floor.stream_seq + 1;
      const renumbered = shifts.placeAll(sequenceRange(first, delivered.stream_seq));
      return restored.union(renumbered).union(isMoved ? merged.sequences : new SequenceRanges());
    },
    hint,
  };
}

/** What the plan of a swap says about late acknowledgements. Pure. */
export function lateAckWarnings(planned: PlannedMerge): string[] {
  const { live, merge, acceptsLateAcks, config, prepared } = planned;
  const reuse = sequenceReuse(planned);
  if (!live || !reuse) return [];
  const stop = "stop consumer applications first. Messages will be renumbered, so a late acknowledgement";
  const deletesOnAck = config.retention === "workqueue" || config.retention === "interest";
  const warning = `${stop} would ${deletesOnAck ? "delete an unprocessed" : "acknowledge the wrong"} message`;
  if (acceptsLateAcks)
    return deletesOnAck || live.reported.some(({ num_ack_pending }) => num_ack_pending > 0) ? [warning] : [];

  const isAtRisk = (consumer: ConsumerInfo, jobs: SequenceRanges): boolean => {
    const reused = reuse.findReused(jobs);
    return skipsWork(consumer, { reused, unprocessed: reuse.unprocessed(consumer) }, prepared.target.version);
  };
  // Once one of two workers has acknowledged a job, the server no longer shows that the other one holds it.
  const hasRedelivered = ({ num_redelivered, delivered }: ConsumerInfo): boolean =>
    num_redelivered > 0 ||
    (merge.alignment.relation === "created-anew" && delivered.consumer_seq > delivered.stream_seq);
  const mayAckTwice = live.reported.some(
    (consumer) => hasRedelivered(consumer) && isAtRisk(consumer, sequenceRange(1, consumer.delivered.stream_seq)),
  );
  const busy = live.reported.filter((consumer) => isAtRisk(consumer, jobsInFlight(consumer)));
  const wait = `the merge will wait up to ${timings.jobsEnd.withinMs / 1000} s for acknowledgements on ${formatConsumerNames(busy)}, and change nothing if some are missing`;
  return [...(mayAckTwice ? [warning] : []), ...(busy.length > 0 ? [wait] : [])];
}
