import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { consumerFacts, factsOfSequences } from "../../formats/directory/archive-facts.ts";
import { MessageFilter, type MessageSelection } from "../../formats/edit/message-filter.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { SearchedStream } from "../../jetstream/ack-floor.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { isLongLivedConsumer } from "../../jetstream/held-consumer.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import type { ConsumerMove } from "../../repository/restores/consumer-move.ts";
import { renumberPositions } from "../../repository/snapshots/skipped-positions.ts";
import type { BackupDescription, BackupSource } from "../backup-source.ts";
import { drain } from "../read-edited.ts";
import { type Alignment, type AlignOptions, align } from "./align.ts";
import { firstSince, type History, readOnly } from "./history.ts";
import { type MergedConsumer, mergeConsumers } from "./merge-consumers.ts";
import { withMoves } from "./move-consumers.ts";
import { type Part, readParts } from "./read-parts.ts";
import { Shifts } from "./shifts.ts";
import { unacknowledged } from "./unacknowledged.ts";
import { type RemovedAgain, withinLimits } from "./within-limits.ts";

/** What a merge takes from the older history. It holds while the newer one goes on. */
export interface Merge {
  readonly older: History;
  readonly alignment: Alignment;
  /** The messages that come back. This and all other sets hold merged sequences. */
  readonly returning: SequenceRanges;
  readonly removed: readonly RemovedAgain[];
  readonly leftOut: readonly LeftOut[];
  /** How many lacking messages the request does not select. */
  readonly excluded: number;
  /** See `Match`. */
  readonly elsewhere?: SequenceRanges | undefined;
  readonly isByContent?: boolean | undefined;
  /** Consumers that only the older history has, and that come back. */
  readonly comingBack: ReadonlySet<string>;
  readonly unacknowledged: ReadonlyMap<string, SequenceRanges>;
  /** See `ConsumersCase`. */
  readonly createdSince?: ReadonlySet<string> | undefined;
  readonly isRestoredSince?: boolean | undefined;
  /** Consumers that go back to positions of their own. */
  readonly moves?: readonly ConsumerMove[] | undefined;
  /** New messages come after this sequence, which a copy has seen. */
  readonly continuesAfter?: number | undefined;
  /** The restore can list no message as pending, as when it creates consumers by request. */
  readonly startsAtFloors?: boolean | undefined;
  readonly keepOrder?: boolean | undefined;
}

/** Messages that the newer history lacks, and has not lost. */
export interface LeftOut {
  /** `appended`: the stream has their appended copies, or their originals. `fired`: one-time schedules that are due. */
  /** `gone`: they were appended to a queue, or restored into it, whose workers or a purge have removed them since. */
  readonly why: "appended" | "gone" | "fired";
  /** As the older history numbers them. */
  readonly sequences: SequenceRanges;
}

export interface MergeOptions extends AlignOptions {
  /** Only these messages come back. */
  readonly select?: MessageSelection | undefined;
  /** Only these sequences of the older history come back. */
  readonly only?: SequenceRanges | undefined;
  /** These consumers come back even if the newer history goes on without them. If it is a new stream, ephemeral ones do too. */
  readonly consumers?: ReadonlySet<string> | undefined;
  /**
   * The consumers whose settings the result of all steps will have. Their filters decide which restored messages are
   * owed. A backup in between may have a narrower filter, and a later step would take the rest for acknowledged.
   */
  readonly currentConsumers?: History["consumers"] | undefined;
  /** Consumers go back to the first message that they lack, also where that repeats others. */
  readonly keepOrder?: boolean | undefined;
  readonly leaveOut?: (older: History, lacking: SequenceRanges, alignment: Alignment) => Promise<readonly LeftOut[]>;
  /** Messages come back only as far as these limits leave room, at this time in ms since 1970. */
  readonly limits?: { readonly config: StreamConfig; readonly now: number } | undefined;
}

export interface Merged extends History {
  readonly outcomes: readonly MergedConsumer[];
}

/** Finds what `older` has and `newer` lacks. Throws what {@link align} throws. */
export async function findMerge(older: History, newer: History, options: MergeOptions = {}): Promise<Merge> {
  const { select, limits, signal } = options;
  const { present, appended, elsewhere, isByContent, ...alignment } = await align(older, newer, options);
  const { relation } = alignment;
  const staying = alignment.newer.placeAll(newer.sequences);
  let lacking = older.sequences.difference(present);
  if (options.only) lacking = lacking.intersection(options.only);
  if (select) lacking = await selected(older, lacking, select, signal);
  const excluded = older.sequences.count - present.count - lacking.count;
  const omitted = (await options.leaveOut?.(older, lacking, alignment)) ?? [];
  const leftOut = [{ why: "appended", sequences: appended } as const, ...omitted].filter(
    ({ sequences }) => sequences.count > 0,
  );
  for (const { sequences } of leftOut) lacking = lacking.difference(sequences);
  const all = { older, alignment, returning: alignment.older.placeAll(lacking) };
  const { returning, removed } = limits
    ? await withinLimits({
        ...limits,
        returning: all.returning,
        returningBytes: bytesOf(older, lacking.count),
        timesAscend: !alignment.overlapsInTime && !older.stepsBack,
        isOfSeveralBackups: older.isMerged === true,
        staying,
        stayingBytes: bytesOf(newer, staying.count),
        read: (only, take, select) => drain(readParts(partsOf(all, newer), take, { only, select, signal })),
        firstSince: (time) => firstSince(older, time).then((first) => first && alignment.older.place(first.sequence)),
      })
    : { ...all, removed: [] };
  // A consumer that is gone from a stream that still runs was deleted on purpose.
  const live = new Set(newer.consumers.map(({ name }) => name));
  const isWanted = ({ name, config }: History["consumers"][number]): boolean => {
    const isNamed = options.consumers?.has(name) === true;
    if (relation !== "continued") return isNamed || isLongLivedConsumer(config);
    return (isNamed || older.comingBack?.has(name) === true) && isLongLivedConsumer(config);
  };
  const gone = older.consumers.filter((one) => isWanted(one) && !live.has(one.name));
  const open = await unacknowledged([...newer.consumers, ...gone], {
    older,
    signal,
    currentConsumers: options.currentConsumers,
    returning: alignment.older.placedIn(returning, lacking),
    hasSameSequences: relation === "continued" && alignment.older.last === alignment.newer.last,
  });
  return {
    older,
    alignment,
    returning,
    removed,
    leftOut,
    excluded,
    elsewhere,
    isByContent,
    comingBack: new Set(gone.map(({ name }) => name)),
    startsAtFloors: options.mayHaveNewTimes,
    keepOrder: options.keepOrder,
    unacknowledged: new Map([...open].map(([name, sequences]) => [name, alignment.older.placeAll(sequences)])),
  };
}

/** The merge that brings nothing back into a stream. Pure. */
export const emptyMerge = (stream: History): Merge => ({
  older: stream,
  alignment: {
    relation: "continued",
    older: new Shifts(),
    newer: new Shifts(),
    fork: stream.lastSequence + 1,
    overlapsInTime: false,
  },
  returning: new SequenceRanges(),
  removed: [],
  leftOut: [],
  excluded: 0,
  comingBack: new Set(),
  unacknowledged: new Map(),
});

/**
 * The merged stream, with the configuration of `newer`. That is the history that the merge was found for, or the same
 * stream a little later. Pure.
 */
export function applyMerge(merge: Merge, newer: History): Merged {
  const { older, alignment, returning } = merge;
  const sequences = returning.union(alignment.newer.placeAll(newer.sequences));
  const lastSequence = Math.max(newer.lastSequence + alignment.newer.last, merge.continuesAfter ?? 0);
  const placed = mergeConsumers({ ...merge, newer, sequences, lastSequence });
  const { consumers, outcomes, past, lostTimers } = withMoves(placed, merge.moves ?? [], { sequences, returning });
  const histories = newer.sequences.count > 0 ? [older, newer] : [older];
  const lastTime = histories.at(-1)?.description.facts.lastTime ?? null;
  const said = {
    last_seq: lastSequence,
    first_ts: older.description.facts.firstTime,
    last_ts: lastTime,
    bytes: bytesOf(older, returning.count) + bytesOf(newer, newer.sequences.count),
  };
  // A stream that continues the older one has its own entries, unless an undo or a release has ended them.
  const { skipping = [], restoredSkipping = [] } = older.description;
  const returningSkips = [...restoredSkipping, ...(alignment.relation === "continued" ? [] : skipping)];
  const description: BackupDescription = {
    config: withoutAside(newer.description.config),
    created: newer.description.created ?? older.description.created,
    facts: factsOfSequences(sequences, said, consumers.map(consumerFacts)),
    live: sequences,
    largestStored: older.description.largestStored ?? older.description.facts.largestMessage,
    storedBytes: share(older, returning.count, older.description.storedBytes) + newer.description.storedBytes,
    warnings: warningsOfMessages(older),
    inexact: [],
    lostTimers,
    skipping: renumberPositions(newer.description.skipping ?? [], (sequence) => alignment.newer.place(sequence)),
    restoredSkipping: renumberPositions(returningSkips, (sequence) => alignment.older.place(sequence)),
    tail: older.description.tail,
    storedBy: laterBound(older.description.storedBy, newer.description.storedBy),
  };
  const source: BackupSource = {
    stream: older.source.stream,
    location: older.source.location,
    describe: async () => description,
    consumers: async () => consumers,
    async *read(take, options) {
      yield* readParts(partsOf(merge, newer), take, options);
      return { lastSequence, lastTime: parseRfc3339(lastTime ?? "") ?? 0n };
    },
    close: async () => void (await Promise.all([older.source.close(), newer.source.close()])),
  };
  const stepsBack = alignment.overlapsInTime || older.stepsBack;
  const { comingBack } = merge;
  const history = { source, description, sequences, lastSequence, consumers };
  return { ...history, outcomes, past, comingBack, stepsBack, isMerged: true };
}

/** Whether a message comes back behind one that stays, as after the purge of a subject. Limits remove that one first. Pure. */
export const followsLiveMessages = ({ returning }: Merge, { sequences }: Merged): boolean =>
  returning.count > 0 && sequences.upTo(returning.last).count > returning.count;

/** All messages of several histories of one stream, oldest first, each once. Throws what {@link align} throws. */
export async function mergeHistories(
  [first, ...later]: readonly [History, ...History[]],
  options: Omit<MergeOptions, "select" | "limits"> = {},
): Promise<History> {
  let merged = first;
  for (const newer of later) merged = applyMerge(await findMerge(merged, newer, options), newer);
  return merged;
}

type Placed = Pick<Merge, "older" | "alignment" | "returning">;

function returningParts({ older: { source, sequences }, alignment: { older: shifts }, returning }: Placed): Part[] {
  return shifts.split(shifts.placedIn(returning, sequences)).map((part) => ({ ...part, source }));
}

/** A message that both have is taken from the newer one. */
const partsOf = (merge: Placed, { source, sequences }: History): Part[] => [
  ...returningParts(merge),
  ...merge.alignment.newer.split(sequences).map((part) => ({ ...part, source })),
];

/** The sequences of the messages that a selection keeps. Throws what the source throws. */
export async function selected(
  { source }: History,
  among: SequenceRanges,
  select: MessageSelection,
  signal: AbortSignal | undefined,
): Promise<SequenceRanges> {
  const filter = new MessageFilter(select);
  const found = new SequenceRanges();
  const take = (batch: EntryBatch): void => {
    for (const sequence of batch.rows.sequence.subarray(0, filter.keep(batch))) found.append(sequence);
  };
  await drain(readOnly(source, among, take, { signal }));
  return found;
}

export const searchedStream = (history: History, signal?: AbortSignal): SearchedStream => ({
  sequences: history.sequences,
  select: (among, subjects) => selected(history, among, { subjects }, signal),
  lastBefore: async (time) => {
    const first = await firstSince(history, time);
    return first ? first.sequence - 1 : history.sequences.last;
  },
});

const laterBound = (a: bigint | undefined, b: bigint | undefined): bigint | undefined => {
  if (a === undefined || b === undefined) return undefined;
  return a > b ? a : b;
};

const share = ({ sequences }: History, count: number, whole: number): number =>
  Math.round((whole * count) / Math.max(1, sequences.count));

/** About how large so many of a history's messages are. */
function bytesOf(history: History, count: number): number {
  const { bytes, decodedBytes } = history.description.facts;
  return share(history, count, bytes ?? decodedBytes);
}

/**
 * What a backup says of its consumers' positions is not true of a merge, which sets them itself. Nor is its advice about an
 * earlier loss: a merge reports each loss that it leaves open with a command of its own. Pure.
 */
export const warningsOfMessages = ({
  description: { warnings, earlierLoss, inexact = [] },
}: History): readonly string[] =>
  warnings.filter(
    (text) => text !== earlierLoss && !inexact.some((one) => one.outcome === "behind" && one.text === text),
  );
