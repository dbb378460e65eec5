import { bucketKind, objectDescription } from "../../archive/read/bucket-content.ts";
import { headerFields, isKeyMarker } from "../../formats/header-block.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { subjectText } from "../../formats/subjects/subject-text.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { CaptureSink } from "../../jetstream/capture/capture-sink.ts";
import { captureHeaders } from "../../jetstream/capture/capture-stream.ts";
import { getMessage } from "../../jetstream/capture/read-by-message-get.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { rollupsOf } from "../../repository/snapshots/segment-outline.ts";
import type { Segment, StreamRecord, UsualDeletions } from "../../repository/snapshots/stream-record.ts";
import type { Context } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { dayMs } from "../../time/duration.ts";
import { countBetween } from "./stream-change.ts";

/** Keys or objects of a backup that clients have deleted since. */
export interface MassDeletion {
  readonly deleted: number;
  /** How many there were. */
  readonly of: number;
}

/** A mass deletion takes this share of the keys and at least so many, or all of a few. */
const least = { share: 0.2, keys: 10, ofAll: 3 };
/** It is also this many times the most that the bucket has deleted between two backups lately. */
const timesUsual = 2;
/** Longer than a month, so that a monthly job is remembered. */
const rememberedMs = 35 * dayMs;

/** Whether so many deletions are worth a look at the bucket. Pure. */
export const isUnusual = (deletions: number, { usualDeletions }: Pick<StreamRecord, "usualDeletions">): boolean =>
  deletions >= least.ofAll && deletions > timesUsual * (usualDeletions?.count ?? 0);

/** At most how many of the messages after a sequence mark a deletion. Pure. */
export const deletionsAfter = (segments: readonly Segment[], live: SequenceRanges, sequence: number): number =>
  segments.reduce((sum, { first, last, largest, deletions = 0 }) => {
    const fresh = last > sequence ? countBetween(live, Math.max(first, sequence + 1), last) : 0;
    // A segment without an outline does not say.
    return sum + (largest === undefined ? fresh : Math.min(fresh, deletions));
  }, 0);

/** The bucket's habit, with the deletions of a backup that were no loss. `known`: the backup before it. Pure. */
export function habitOf(
  known: StreamRecord | undefined,
  { segments, takenAt: at }: Pick<StreamRecord, "segments" | "takenAt">,
): UsualDeletions | undefined {
  const sum = (some: readonly Segment[]): number => some.reduce((all, { deletions = 0 }) => all + deletions, 0);
  // A first backup shows those of the last day. Older ones have piled up for any time.
  const fresh = segments.filter(({ last, firstTime }) =>
    known ? last > known.through : Date.parse(at) - firstTime * 1_000 < dayMs,
  );
  // A small last segment is written again together with the new messages.
  const count = sum(fresh) - sum(known?.segments.filter(({ first }) => first >= (fresh[0]?.first ?? Number.NaN)) ?? []);
  const usual = known?.usualDeletions;
  const isKept = usual !== undefined && usual.count > count && Date.parse(at) - Date.parse(usual.at) < rememberedMs;
  return isKept ? usual : count > 0 ? { count, at } : undefined;
}

/**
 * Asks the server whether the keys or objects of a backup were deleted in bulk. Reads the headers of the new messages.
 * If many are deletions, it reads those of the whole bucket too. Throws what reading a stream throws.
 */
export async function findMassDeletion(
  context: Context,
  api: JetStreamApi,
  known: StreamRecord,
  info: StreamInfo,
): Promise<MassDeletion | undefined> {
  const { config, state } = info;
  const kind = config.mirror ? undefined : bucketKind(config);
  if (!kind || !isUnusual(Math.min(state.messages, state.last_seq - known.through), known)) return undefined;
  const isObjects = kind === "objects";
  const filter = isObjects ? `$O.${config.name.slice("OBJ_".length)}.M.>` : undefined;
  const fresh = await lastEntries(context, api, info, { from: known.through + 1, filter });
  const isDeleted = async ({ sequence, mark }: Entry): Promise<boolean> => {
    if (!isObjects) return mark === "deleted";
    const stored = await getMessage(api, config.name, { seq: sequence });
    return objectDescription({ payload: Buffer.from(stored?.data ?? "", "base64") })?.deleted === true;
  };
  let marked = 0;
  await inParallel([...fresh.values()], 64, async (entry) => {
    if (await isDeleted(entry)) marked++;
  });
  if (!isUnusual(marked, known)) return undefined;

  const all = [...(await lastEntries(context, api, info, { from: 1 }))];
  // An object that is there has a subject for its chunks.
  const present = all.filter(([subject, { mark }]) => (isObjects ? subject.split(".")[2] === "C" : !mark)).length;
  // Keys that came and went since the backup were not in it. The marker of a key keeps its subject.
  const names = isObjects ? all.length - present : all.length;
  const before = isObjects ? descriptionsOf(known) : (known.state.num_subjects ?? names);
  const deleted = marked - Math.max(0, names - before);
  const of = present + deleted;
  const isMany = present === 0 || (deleted >= least.keys && deleted >= least.share * of);
  return isMany && isUnusual(deleted, known) ? { deleted, of } : undefined;
}

const descriptionsOf = ({ segments, live }: StreamRecord): number =>
  segments.flatMap(rollupsOf).filter(({ sequence }) => live.has(sequence)).length;

interface Entry {
  readonly sequence: number;
  /** `expired`: the server has written the marker. */
  readonly mark: "deleted" | "expired" | undefined;
}

async function lastEntries(
  { signal }: Context,
  api: JetStreamApi,
  info: StreamInfo,
  { from, filter }: { readonly from: number; readonly filter?: string | undefined },
): Promise<ReadonlyMap<string, Entry>> {
  const entries = new Map<string, Entry>();
  const take: CaptureSink["take"] = (sequence, _time, subject, headers) => {
    const fields = headerFields(headers);
    const isOfClient = fields.some(({ name }) => name === "KV-Operation");
    entries.set(subjectText(subject), {
      sequence,
      mark: !isKeyMarker(fields) ? undefined : isOfClient ? "deleted" : "expired",
    });
  };
  const rest = { ...info, state: { ...info.state, first_seq: Math.max(from, info.state.first_seq) } };
  const sink = { take, room: async () => {} };
  await captureHeaders(api, rest, { sink, signal, filter, through: info.state.last_seq, inboxPrefix: api.inboxPrefix });
  return entries;
}
