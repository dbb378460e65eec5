import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import { type Rollup, rollupsOf } from "../../repository/snapshots/segment-outline.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { countBetween, markersOf, type StreamChange, strictest } from "./stream-change.ts";

/** A lower bound for what was lost, and how many of those there were: messages, subjects or objects. */
export interface Shortfall {
  readonly lost: number;
  readonly of: number;
}

/**
 * Finds what new messages cannot have replaced, by `max_msgs_per_subject`, by rollups, or as objects of an object
 * store. `evicted`: how many of the oldest gone messages the other limits explain.
 */
export function notReplaced(change: StreamChange, evicted: number): readonly Shortfall[] {
  const { known, info, live, gone } = change;
  const perSubject = strictest(change, "max_msgs_per_subject");
  const allowsRollups = [known, info].some(({ config }) => config.allow_rollup_hdrs);
  const since = known.exactThrough ?? known.through;
  const { rollups, unknown } = allowsRollups ? newRollups(change, since) : { rollups: [], unknown: 0 };
  const hasObjects = rollups.length + unknown > 0 || known.segments.some((one) => one.rollups !== undefined);
  if (allowsRollups && known.stream.startsWith("OBJ_") && hasObjects) {
    return lostObjects(change, evicted, { rollups, unknown });
  }
  const mayRollAll = unknown > 0 && gone.count === known.live.count && !Number.isFinite(perSubject);
  if (mayRollAll || rollups.some(({ isAll }) => isAll)) return [];
  // `nats kv compact` purges the subjects of deleted keys. Of those that went lately, it leaves the marker.
  const { all = 0, fresh = 0 } = change.markers ?? {};
  const purged = change.markers ? Math.max(0, markersOf(known) - (all - fresh)) : 0;
  const compacted = Number.isFinite(perSubject) ? purged * perSubject + all * (perSubject - 1) : purged;
  const subjects = lostSubjects(change, evicted + purged);
  // A lower limit removes messages of all subjects, but leaves each one some.
  if (perSubject < limitOf(known.config.max_msgs_per_subject)) return subjects;
  const rolledUp = rollups.length + unknown > 0 ? (rollups.length + unknown) * (perSubject - 1) : 0;
  // Each message that was replaced has a successor, and the last successor is still there.
  const successors = change.exactThrough === undefined ? change.added - change.unseen : change.added;
  const hasFullSubject = rolledUp > 0 || live.count - (info.state.num_subjects ?? 1) >= perSubject - 1;
  const overwritten = hasFullSubject || evicted > 0 ? successors + known.through - since : 0;
  const replaced = compacted + rolledUp + (Number.isFinite(perSubject) ? overwritten : 0);
  return [{ lost: gone.count - evicted - replaced, of: known.live.count }, ...(replaced > 0 ? subjects : [])];
}

interface NewRollups {
  readonly rollups: readonly Rollup[];
  /** New messages that may be rollups: their segments do not say, or they were not read. */
  readonly unknown: number;
}

function newRollups({ segments = [], live, added, unseen, exactThrough }: StreamChange, since: number): NewRollups {
  const fresh = live.above(since);
  const outlined = segments.filter(({ last, largest }) => last > since && largest !== undefined);
  const covered = outlined.reduce((sum, { first, last }) => sum + countBetween(fresh, first, last), 0);
  const unread = exactThrough === undefined ? 0 : Math.min(added, unseen);
  return { rollups: rollupsAmong(outlined, fresh), unknown: fresh.count - covered + unread };
}

const rollupsAmong = (segments: readonly Segment[], live: SequenceRanges): readonly Rollup[] =>
  segments.flatMap(rollupsOf).filter(({ sequence }) => live.has(sequence));

/** A subject that gets a new message never vanishes by that. `explained`: how many others can have. */
function lostSubjects({ known, info, live }: StreamChange, explained: number): readonly Shortfall[] {
  const before = known.state.num_subjects;
  const now = info.state.num_subjects;
  const areOfThen = known.state.last_seq === known.through && info.state.messages === live.count;
  return before === undefined || now === undefined || !areOfThen
    ? []
    : [{ lost: before - now - explained, of: before }];
}

/**
 * An object is some chunks on a subject of their own, and then a rollup message that describes it. To replace or delete
 * it, a client sends a new description and purges the old chunks. A new name moves only the description.
 */
function lostObjects(change: StreamChange, evicted: number, { rollups, unknown }: NewRollups): readonly Shortfall[] {
  const { known, gone } = change;
  const objects = rollupsAmong(known.segments, known.live);
  const isOutlined = known.segments.every(({ largest }) => largest !== undefined);
  // The last backup may have caught clients between their steps, with chunks that no object owned.
  const subjects = lostSubjects(change, evicted + rollups.length + unknown + (isOutlined ? 8 : 2));
  if (unknown > 0) return subjects;
  const unowned = isOutlined || rollups.length > 0 ? [] : [{ lost: gone.count - evicted, of: known.live.count }];
  const successors = new Map<number, number>();
  for (const { subject } of rollups) successors.set(subject, (successors.get(subject) ?? 0) + 1);
  const described = withChunks(known.live, objects);
  const isReplaced = ({ sequence, subject, isPut }: Described): boolean => {
    const left = gone.has(sequence) ? (successors.get(subject) ?? 0) : 0;
    // A backup that read on may have several versions of an object.
    if (left > 0 && isPut && known.exactThrough === undefined) successors.set(subject, left - 1);
    return left > 0 || (!isPut && gone.has(sequence) && successors.has(subject));
  };
  const touched = described.filter(({ sequence }) => gone.countUpTo(sequence) > evicted);
  const others = touched.filter((one) => !isReplaced(one));
  // The chunks of objects that were put at the same time are mixed, so those of a replaced one may be anywhere.
  const noneReplaced = isOutlined && others.length === touched.length;
  const newNames = [...successors.values()].reduce((sum, count) => sum + count, 0);
  // A renamed object keeps its chunks, if it has any.
  const renamed = gone.count === known.live.count && gone.count > objects.length ? 0 : newNames;
  // The chunks of a replaced object that had been renamed are stored before another description.
  const misplaced = touched.filter(({ isPut }) => !isPut).length - others.filter(({ isPut }) => !isPut).length;
  const goneNames = new Set<number>();
  let withoutChunks = 0;
  let withoutName = 0;
  let messages = 0;
  for (const { sequence, subject, isPut, after, runFirst } of others) {
    const isGone = gone.has(sequence);
    // A backup that read on can have chunks of replaced objects, which also precede a gap.
    const first = isGone || known.exactThrough === undefined ? after + 1 : runFirst;
    const goneChunks = countBetween(gone, first, sequence - 1);
    if (isGone && (isPut || !goneNames.has(subject))) withoutName++;
    if (isGone) goneNames.add(subject);
    const isPurged = isGone && goneChunks === countBetween(known.live, first, sequence - 1);
    if (goneChunks > 0 && (isPurged || noneReplaced)) withoutChunks++;
    if (noneReplaced) messages += goneChunks;
  }
  const lost = Math.max(withoutName - renamed, withoutChunks) - misplaced;
  return [...subjects, ...unowned, { lost, of: objects.length }, { lost: messages, of: known.live.count }];
}

interface Described extends Rollup {
  /** The sequence of the description before it. A rename leaves a gap between the chunks and their description. */
  readonly after: number;
  /** Where the chunks begin that it follows without a gap. */
  readonly runFirst: number;
  /** It follows chunks. One name can have any number of other descriptions: a delete marker and updates. */
  readonly isPut: boolean;
}

function withChunks(live: SequenceRanges, descriptions: readonly Rollup[]): readonly Described[] {
  const run = live.cursor();
  run.next();
  return descriptions.map((one, index) => {
    while (run.last < one.sequence && run.next());
    const after = descriptions[index - 1]?.sequence ?? 0;
    const isPut = countBetween(live, after + 1, one.sequence - 1) > 0;
    return { ...one, after, runFirst: Math.max(run.first, after + 1), isPut };
  });
}
