// What happened on one day (UTC), in a form that outlives the snapshots. See docs/design/history.md.
//
// Records of the same day are merged by union, and the union is idempotent. So writers need no lock, a snapshot may be
// added twice, and a copy may hold records of its source beside its own.
import { isDeepStrictEqual } from "node:util";
import { dayMs } from "../../time/duration.ts";
import type { FileTargets, Targets } from "../reports/targets.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import type { AuditEvidence } from "../snapshots/loss-record.ts";

export interface StreamName {
  readonly account: string;
  readonly stream: string;
}

/** What a run says about one stream. */
export const RunState = {
  backedUp: "b",
  /** It exists, and the run has not backed it up. */
  skipped: "s",
  /** It is deleted, or not listed. */
  absent: "-",
} as const;
export type RunState = (typeof RunState)[keyof typeof RunState];

/** One snapshot. Times are in ms since 1970. */
export interface RecordedRun {
  readonly id: string;
  readonly started: number;
  readonly finished: number;
  /** As in the snapshot. It tells a time without backups from one whose snapshots were deleted unrecorded. */
  readonly previous?: string | null | undefined;
  /** One `RunState` for each of the record's `streams`. It may be shorter: the rest are absent. */
  readonly states: string;
}

/** A loss, or a finding that is a warning. Times are RFC 3339. */
export interface Accident extends StreamName {
  /** With the stream, it identifies the accident: the last backup before it. */
  readonly backupAt: string;
  /** Set if a consumer has skipped messages. */
  readonly consumer?: string | undefined;
  readonly isWarning?: true | undefined;
  readonly seenAt: string;
  /** The newest snapshot in which it was still open. */
  readonly openAt: string;
  /** A sentence without a full stop. */
  readonly text: string;
  readonly audit?: AuditEvidence | undefined;
}

/** One update of a copy. Times are in ms since 1970. */
export interface CopyPoint {
  /** The id of the destination repository. */
  readonly repository: string;
  /** Its name in the configuration file, if the caller knew it. */
  readonly name?: string | undefined;
  readonly address: string;
  readonly at: number;
  /** The newest backup that the copy had afterwards. */
  readonly newest: number;
}

/** A time in which continuous backup kept a stream current. Times are in ms since 1970. */
export interface FollowedSpan extends StreamName {
  readonly from: number;
  readonly until: number;
  /** The most that a disaster could have lost in that time. */
  readonly maxLagMs: number;
  /** The follower saw it end. Otherwise it may have gone on for up to `followedRecordMs`. */
  readonly isClosed?: true | undefined;
}

/** A follower stores its spans this often. */
export const followedRecordMs = 5 * 60_000;

export interface DatedTargets<Content = Targets> {
  /** From when they applied, in ms since 1970. */
  readonly since: number;
  readonly targets: Content;
}

export interface DailyRecord {
  readonly streams: readonly StreamName[];
  /** Oldest first. */
  readonly runs: readonly RecordedRun[];
  readonly accidents: readonly Accident[];
  readonly copies: readonly CopyPoint[];
  readonly followed: readonly FollowedSpan[];
  /** The agent's targets that applied on this day. */
  readonly targets: readonly DatedTargets[];
  /** Those of the configuration file, from the day's first backup on the command line, and from each that had others. */
  readonly fileTargets?: readonly DatedTargets<FileTargets>[] | undefined;
}

/** Counts days since 1970. */
export const dayOf = (time: Date | number): number => Math.floor(Number(time) / dayMs);

const accidentKey = (accident: Accident): string => `${keyOf(accident)} ${accident.backupAt} ${accident.consumer}`;

/** One element for each accident: with its first sighting, its last one, and the text that names its cause. Pure. */
export function mergeAccidents(accidents: readonly Accident[]): readonly Accident[] {
  return [...Map.groupBy(accidents, accidentKey).values()].map((sightings) => {
    const inOrder = sightings.toSorted((a, b) => a.openAt.localeCompare(b.openAt));
    const newest = inOrder.at(-1) as Accident;
    const [seenAt = ""] = inOrder.map((sighting) => sighting.seenAt).sort();
    return { ...(inOrder.findLast(({ audit }) => audit) ?? newest), seenAt, openAt: newest.openAt };
  });
}

/** Keeps the last element with each key. */
const distinct = <Item>(items: readonly Item[], keyOfItem: (item: Item) => unknown): Item[] => [
  ...new Map(items.map((item) => [keyOfItem(item), item])).values(),
];

/** A span is recorded again as it grows, so the longest version counts. Oldest first. Pure. */
export const mergeSpans = (spans: readonly FollowedSpan[]): readonly FollowedSpan[] =>
  distinct(
    spans.toSorted((a, b) => a.from - b.from || a.until - b.until || Number(a.isClosed ?? 0) - Number(b.isClosed ?? 0)),
    (span) => `${keyOf(span)} ${span.from}`,
  );

/** Oldest first, without those that repeat the one before. Pure. */
export const changesOnly = <Content>(dated: readonly DatedTargets<Content>[]): readonly DatedTargets<Content>[] =>
  dated
    .toSorted((a, b) => a.since - b.since)
    .filter(({ targets }, index, all) => !isDeepStrictEqual(targets, all[index - 1]?.targets));

/** The union. Of two runs with the same id, the first counts. Pure. */
export function mergeRecords(records: readonly Partial<DailyRecord>[]): DailyRecord {
  const streams: StreamName[] = [];
  const positions = new Map<string, number>();
  const runs = new Map<string, RecordedRun>();
  for (const record of records) {
    const own = (record.streams ?? []).map(({ account, stream }) =>
      positions.getOrInsertComputed(keyOf({ account, stream }), () => streams.push({ account, stream }) - 1),
    );
    const isAligned = own.every((position, index) => position === index);
    const align = (states: string): string => {
      const aligned: string[] = new Array(streams.length).fill(RunState.absent);
      for (const [index, position] of own.entries()) aligned[position] = states[index] ?? RunState.absent;
      return aligned.join("");
    };
    for (const run of record.runs ?? [])
      if (!runs.has(run.id)) runs.set(run.id, isAligned ? run : { ...run, states: align(run.states) });
  }
  return {
    streams,
    runs: [...runs.values()].sort((a, b) => a.finished - b.finished),
    accidents: mergeAccidents(records.flatMap(({ accidents = [] }) => accidents)),
    copies: distinct(
      records.flatMap(({ copies = [] }) => copies),
      ({ repository, at }) => `${repository} ${at}`,
    ),
    fileTargets: changesOnly(records.flatMap(({ fileTargets = [] }) => fileTargets)),
    followed: mergeSpans(records.flatMap(({ followed = [] }) => followed)),
    targets: distinct(
      records.flatMap(({ targets = [] }) => targets),
      ({ since }) => since,
    ),
  };
}
