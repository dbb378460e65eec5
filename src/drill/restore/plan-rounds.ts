import type { ServerVersion } from "../../jetstream/server-version.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { checkDrillSpace, type DrillRoom, fitsInto } from "./drill-space.ts";
import { buildDrillPlan, type DrillPlan } from "./plan-drill.ts";
import { isInMemory, type PlannedStream } from "./planned-stream.ts";
import { restoredSize } from "./stream-size.ts";

/** What a server holds for each message and each subject of a stream in memory, besides their bytes. */
const memoryPerEntry = 256;
/** A part could fill any room. But others write there too: the agent's backups, or a nats-server on the same disk. */
const partShare = 0.8;

/**
 * Divides a drill into rounds that fit, each with an empty server. A stream that does not fit on its own gets a round for
 * its newest part. Throws FILE_SYSTEM if not even the newest segment of a stream fits. Pure.
 */
export function planRounds(
  streams: readonly PlannedStream[],
  version: ServerVersion,
  room: DrillRoom,
): readonly DrillPlan[] {
  const whole = buildDrillPlan(streams, version);
  if (fitsInto(whole, room) || streams.length === 0) return [whole];
  const { small = [], large = [] } = Object.groupBy(streams, (stream) =>
    fitsInto(buildDrillPlan([stream], version), room) ? "small" : "large",
  );
  const inHalves = (some: readonly PlannedStream[]): readonly DrillPlan[] => {
    const plan = buildDrillPlan(some, version);
    const half = Math.ceil(some.length / 2);
    return fitsInto(plan, room) ? [plan] : [some.slice(0, half), some.slice(half)].flatMap(inHalves);
  };
  return [...(small.length > 0 ? inHalves(small) : []), ...large.map((stream) => newestPart(stream, version, room))];
}

/** Parts begin with a segment, because the record has the sizes of those. */
function newestPart(stream: PlannedStream, version: ServerVersion, room: DrillRoom): DrillPlan {
  const { state, record, added = [] } = stream;
  const { live, through } = record;
  // A part must have a message, so it must not begin after the drilled moment. Segments have their times in seconds.
  const hasBegun = ({ firstTime }: Segment): boolean =>
    !state.until || (firstTime + 1) * 1_000 <= state.until.getTime();
  const starts = [
    ...record.segments.filter(hasBegun).flatMap(({ first }) => (first > live.first && first <= live.last ? first : [])),
    ...added.filter(hasBegun).map(({ first }) => Math.max(first, through + 1)),
  ];
  const planAt = (index: number): DrillPlan => {
    const part = { ...stream, firstSequence: starts[index] };
    const plan = buildDrillPlan([part], version);
    if (!isInMemory(part) || part.firstSequence === undefined) return plan;
    const { messages } = restoredSize(part);
    const entries = messages + Math.min(messages, record.state.num_subjects ?? 1);
    // A part fills its room, and a server grows to over twice what it holds. So it gets half as much as a whole stream.
    return { ...plan, memoryBytes: 2 * (plan.memoryBytes + entries * memoryPerEntry) };
  };
  let low = 0;
  let high = starts.length - 1;
  checkDrillSpace(planAt(high), room);
  const share = { ...room, free: room.free * partShare, budget: room.budget * partShare };
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (fitsInto(planAt(middle), share)) high = middle;
    else low = middle + 1;
  }
  return planAt(high);
}
