import { compareStates, type LossKind } from "../../backup/loss/compare-states.ts";
import { deletionsAfter, type Markers, markersOf } from "../../backup/loss/stream-change.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo, StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { filtersOf } from "../../jetstream/consumer-filters.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { hasPassedItsBacklog, unseenAfter, wereConsumed } from "../merge/were-consumed.ts";

/** A stream at a later moment: live, or in a later backup. */
export interface LaterStream {
  readonly info: StreamInfo;
  /** Undefined if the server does not list them. */
  readonly live: SequenceRanges | undefined;
  readonly consumers: readonly ConsumerInfo[];
  /** They were read before the messages, as a backup does. */
  readonly isEarly?: boolean | undefined;
  /** RFC 3339. */
  readonly at: string;
  /** A restore has made it, which can give it a new creation time. */
  readonly isRestored: boolean;
  /** Of a key-value bucket. `since`: the last sequence of the backup that it is compared with. */
  readonly markers?: ((since: number) => Markers | undefined) | undefined;
}

/** A stream as a backup has it. Pure. */
export function laterIn(record: StreamRecord): LaterStream {
  const { stream, config, created, state, live, segments, consumers, takenAt } = record;
  const markers = (since: number): Markers | undefined =>
    stream.startsWith("KV_") ? { all: markersOf(record), fresh: deletionsAfter(segments, live, since) } : undefined;
  return { info: { config, created, state }, live, consumers, isEarly: true, at: takenAt, isRestored: false, markers };
}

/**
 * Whether messages left a queue after a backup had read its consumers. Only a later look shows whether those got them.
 * Pure.
 */
export function isOvertaken({
  config,
  consumers,
  live,
  through,
}: Pick<StreamRecord, "config" | "consumers" | "live" | "through">): boolean {
  const hasLeft = ({ config: own, delivered: { stream_seq: position }, num_pending }: ConsumerInfo): boolean => {
    // New messages can make up for those that left. Without a filter, the sequences still show them.
    const expected = filtersOf(own).length === 0 ? Math.max(num_pending, through - position) : num_pending;
    return expected > live.above(position).count;
  };
  return removesAcknowledged(config) && consumers.some(hasLeft);
}

/**
 * What a stream has lost since a backup, as far as states show it. `evenSmall`: also a few messages, which a backup
 * takes for the work of a program. Pure.
 */
export function lossBetween(known: StreamRecord, later: LaterStream, evenSmall = false): LossKind | undefined {
  const { info, live, at, isRestored } = later;
  const { state, created } = info;
  const hasOldMessages = state.messages > 0 && Date.parse(state.first_ts) <= Date.parse(known.state.last_ts);
  if (known.live.count === 0 && known.consumers.length === 0) return undefined;
  const messages = live && {
    stream: { info, live, markers: later.markers?.(known.through) },
    times: { now: () => at },
    evenSmall,
    wereConsumed: (gone: SequenceRanges, unseen: number) => consumersExplain(known, { ...later, live }, gone, unseen),
  };
  const isOther = created !== known.created && !isRestored && !hasOldMessages;
  return compareStates(
    { lastSeq: known.state.last_seq, record: known },
    { isOther, lastSeq: state.last_seq, messages },
  );
}

/** Limits remove pending messages too, and only the messages would tell whose those were. */
function isUnlimited({ max_age, max_msgs, max_bytes, max_msgs_per_subject }: StreamConfig): boolean {
  return [max_age, max_msgs, max_bytes, max_msgs_per_subject].every((limit) => !(Number(limit) > 0));
}

/** Whether one consumer of an interest stream shows a purge. New messages and deleted consumers cannot hide that. Pure. */
export const showsPurge = (known: StreamRecord, { info: { config }, consumers }: LaterStream): boolean =>
  config.retention === "interest" &&
  isUnlimited(config) &&
  !config.allow_msg_ttl &&
  hasPassedItsBacklog(known, consumers);

function consumersExplain(
  known: StreamRecord,
  later: LaterStream & { readonly live: SequenceRanges },
  gone: SequenceRanges,
  cameAndWent: number,
): boolean {
  if (showsPurge(known, later)) return false;
  const { info, live, consumers, isEarly } = later;
  const before = known.consumers.map(({ name, delivered, num_ack_pending: pending }) => ({
    name,
    state: { delivered, pending },
  }));
  // Messages may have come and gone since the consumers were read.
  const reached = consumers.reduce((last, one) => Math.max(last, one.delivered.stream_seq), known.state.last_seq);
  const unseen = Math.max(0, cameAndWent - (isEarly ? unseenAfter(reached, live, info.state.last_seq) : 0));
  const pendingNow = new Map(consumers.map(({ name, num_pending }) => [name, num_pending]));
  const owed = new Map(
    known.consumers.map(({ name, num_pending }) => [
      name,
      Math.min(gone.count, num_pending - (pendingNow.get(name) ?? 0)),
    ]),
  );
  return wereConsumed({
    config: info.config,
    gone,
    unseen,
    before,
    after: consumers,
    owed: isUnlimited(info.config) ? owed : undefined,
    isEarly,
  });
}
