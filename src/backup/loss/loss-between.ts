import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { compareStates, type LossKind } from "./compare-states.ts";
import { hasResetCreation, hasSameCreation, type StreamEvidence } from "./creation-time.ts";
import { isRefilledQueue } from "./refilled-queue.ts";
import { type CurrentStream, deletionsAfter, type Markers, markersOf } from "./stream-change.ts";

/** A stream at a later moment: live, or in a later backup. */
export interface LaterStream extends StreamEvidence, Partial<Pick<StreamRecord, "segments" | "exactThrough">> {
  /** A restore has made it, which can give it a new creation time. */
  readonly isRestored: boolean;
  /** It applies only to the backup for which it was read. */
  readonly expired?: CurrentStream["expired"];
  /** Of a key-value bucket. `since`: the last sequence of the backup that it is compared with. */
  readonly markers?: ((since: number) => Markers | undefined) | undefined;
}

/** A stream as a backup has it. Pure. */
export function laterIn(record: StreamRecord): LaterStream {
  const { stream, config, created, state, live, segments, exactThrough, takenAt, consumers, serverId } = record;
  const markers = (since: number): Markers | undefined =>
    stream.startsWith("KV_") ? { all: markersOf(record), fresh: deletionsAfter(segments, live, since) } : undefined;
  return {
    info: { config, created, state },
    live,
    // Without their outlines, any new message of an object store may have replaced an old object.
    segments,
    exactThrough,
    consumers,
    server: { id: serverId },
    at: takenAt,
    isRestored: false,
    markers,
  };
}

/**
 * What a stream has lost since a backup, as far as states show it. `evenSmall`: also a few messages, which a backup
 * takes for the work of a program. The messages of a queue need the counter rule instead. Pure.
 */
export function lossBetween(known: StreamRecord, later: LaterStream, evenSmall = false): LossKind | undefined {
  const { info, live, segments, exactThrough, expired, at, isRestored } = later;
  const { state } = info;
  // A stream that was recreated after an empty backup has no messages from before that backup. A restored one has.
  const knownUntil = known.live.count > 0 ? known.state.last_ts : (known.serverTime ?? known.takenAt);
  const hasOldMessages = state.messages > 0 && Date.parse(state.first_ts) <= Date.parse(knownUntil);
  if (known.live.count === 0 && known.consumers.length === 0) return undefined;
  const messages = live && {
    stream: {
      info,
      live,
      ...(segments && { segments }),
      exactThrough,
      expired,
      markers: later.markers?.(known.through),
    },
    times: { now: () => at },
    evenSmall,
  };
  const isOther = !hasSameCreation(known, info) && !isRestored && !hasOldMessages && !hasResetCreation(known, later);
  const hasDiverged = !isRestored && isRefilledQueue(known, info);
  return compareStates(
    { lastSeq: known.state.last_seq, record: known },
    { isOther, hasDiverged, lastSeq: state.last_seq, messages },
  );
}
