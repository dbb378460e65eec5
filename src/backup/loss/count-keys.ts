import { bucketKind } from "../../archive/read/bucket-content.ts";
import { headerFields, isKeyMarker } from "../../formats/header-block.ts";
import type { PassingMessage } from "../../formats/message-batches.ts";
import { subjectText } from "../../formats/subjects/subject-text.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { captureHeaders } from "../../jetstream/capture/capture-stream.ts";
import { passingTo } from "../../jetstream/capture/passing-to.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { Context } from "../../system/context.ts";
import { momentsBefore } from "./deletion-moments.ts";
import { type CurrentStream, deletionsAfter, type Markers, markersOf } from "./stream-change.ts";

/** The keys or objects of a bucket at one moment. */
export interface KeyCount {
  readonly keys: number;
  /** The last sequence at that moment, which can be later than the backup's. The deletions are counted up to it too. */
  readonly through: number;
  readonly markers: Markers;
  /** At most how many of them clients have deleted since the last backup. */
  readonly deletions: number;
  /** By how many keys the count may be off. 0: the server was asked. */
  readonly error: number;
  /** Of those deletions. Only if the count has read their markers. */
  readonly moments?: readonly string[] | undefined;
}

type Reader = Pick<Session, "api" | "dedicate">;

/** A larger bucket is read only once its count may be off by this share, so that a backup costs what has changed. */
const smallMessages = 2_000;
const maxError = 0.05;

/** Whether its keys are counted. A mirror only follows its origin. Pure. */
export const hasKeys = ({ config }: Pick<StreamInfo, "config">): boolean =>
  !config.mirror && bucketKind(config) !== undefined;

/**
 * Counts the keys of a bucket that continues `known`. Without `segments`, or with `isExact`, it always asks the server.
 * Throws what reading a stream throws.
 */
export async function countKeys(
  context: Context,
  session: Reader,
  known: StreamRecord | undefined,
  { info, live, segments, isExact }: Pick<CurrentStream, "info" | "segments"> & Partial<CurrentStream> & Exactness,
): Promise<KeyCount> {
  const { config, state } = info;
  const since = known?.through ?? 0;
  const subjects = state.num_subjects ?? 0;
  const before = known ? markersOf(known) : 0;
  const fresh = segments && live && deletionsAfter(segments, live, since);
  const through = Math.max(state.last_seq, live?.last ?? 0);
  if (bucketKind(config) === "objects") {
    const { keys, state: now } = await countObjects(session.api, config.name);
    // An object has a subject for its chunks, and one for its description. A deleted one keeps the second.
    const all = Math.max(0, (now.num_subjects ?? 0) - 2 * keys);
    const later = Math.max(0, now.last_seq - through);
    const deletions = Math.max(fresh ?? 0, Math.min(all - before, (fresh ?? all) + later));
    return { keys, through: through + later, markers: { all, fresh: fresh ?? 0 }, deletions, error: 0 };
  }
  if (fresh !== undefined && !isExact) {
    // A new value or a limit may have removed an old marker.
    const changed = state.last_seq - since + Math.max(0, (known?.state.num_subjects ?? 0) - subjects);
    const error = (known?.keyLevel?.error ?? before) + fresh + Math.min(before, changed);
    const all = Math.min(subjects, before + fresh);
    const estimate = { keys: subjects - all, through, markers: { all, fresh }, deletions: fresh, error };
    if (error === 0 || (state.messages > smallMessages && error < maxError * estimate.keys)) return estimate;
  }
  // A backup that has read on has deletions that `info` does not show.
  const counted = through > state.last_seq ? await session.api.streamInfo(config.name) : info;
  return tallyMarkers([...(await readMarkers(context, session, counted)).values()], counted.state, since);
}

/** The exact count, from the markers that are the last messages of their subjects. Pure. */
export function tallyMarkers(found: readonly Marker[], state: StreamInfo["state"], since: number): KeyCount {
  const recent = found.filter(({ sequence }) => sequence > since);
  const times = recent.flatMap(({ isOfClient, timeMs }) => (isOfClient ? timeMs : []));
  return {
    moments: momentsBefore(times),
    keys: Math.max(0, (state.num_subjects ?? 0) - found.length),
    through: state.last_seq,
    markers: { all: found.length, fresh: recent.length },
    deletions: times.length,
    error: 0,
  };
}

interface Exactness {
  readonly isExact?: boolean | undefined;
}

/** The number of objects, and the stream's state at the same moment. */
async function countObjects(
  api: JetStreamApi,
  stream: string,
): Promise<Pick<KeyCount, "keys"> & Pick<StreamInfo, "state">> {
  // An offset behind the last subject leaves only their number.
  const request = { subjects_filter: `$O.${stream.slice("OBJ_".length)}.C.>`, offset: 2 ** 30 };
  const { total = 0, state } = await api.request<StreamInfo & { readonly total?: number }>(
    `STREAM.INFO.${stream}`,
    request,
  );
  return { keys: total, state };
}

export interface Marker {
  readonly sequence: number;
  readonly timeMs: number;
  /** Otherwise the server has written it, for a key that has expired. */
  readonly isOfClient: boolean;
}

const sizeOnlyBytes = "NATS/1.0\r\nNats-Msg-Size: 12345678\r\n\r\n".length;
const mayMark = (headers: Uint8Array): boolean => headers.length > sizeOnlyBytes;

/** The subjects whose last message marks a deletion. It reads the headers of the whole bucket. */
async function readMarkers(
  { signal }: Context,
  { api, dedicate }: Reader,
  info: StreamInfo,
): Promise<Map<string, Marker>> {
  const markers = new Map<string, Marker>();
  const look = ({ sequence, time, subject, headers }: PassingMessage): void => {
    // Most messages have only the header with their size, and parsing that for a million keys takes seconds.
    const fields = mayMark(headers) ? headerFields(headers) : [];
    const isOfClient = fields.some(({ name }) => name === "KV-Operation");
    if (isKeyMarker(fields))
      markers.set(subjectText(subject), { sequence, isOfClient, timeMs: Number(time / 1_000_000n) });
    else if (markers.size > 0) markers.delete(subjectText(subject));
  };
  const { messages, last_seq: through } = info.state;
  if (messages > 0)
    await captureHeaders(api, info, {
      ...passingTo(look, info, dedicate),
      signal,
      through,
      inboxPrefix: api.inboxPrefix,
    });
  return markers;
}
