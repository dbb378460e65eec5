import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import { effectiveFloor } from "../../formats/filestore/consumer-state.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import { comparedStream, differingFields } from "../../jetstream/compared-config.ts";
import { filtersOf } from "../../jetstream/consumer-filters.ts";
import { isCopy } from "../../jetstream/copies/is-copy.ts";
import { overwritesMessages, removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { History } from "../../source/merge/history.ts";
import { type MergedConsumer, pendingOf } from "../../source/merge/merge-consumers.ts";
import type { Merge, Merged } from "../../source/merge/merge-histories.ts";
import { timeText } from "../../text/text.ts";
import type { UnfinishedMerge } from "../journal/swap-journal.ts";
import { formatConsumerNames } from "../plan/consumer-names.ts";
import { canBeReset, mayRecreateConsumers, restartsOnElection } from "../plan/consumer-positions.ts";
import { isOrdered } from "../plan/plan-consumers.ts";
import { roomForSwap } from "../plan/required-space.ts";
import type { MergePlan, MessageSpan, RestoreTarget } from "../plan/restore-plan.ts";
import { restoreSeconds } from "../plan/restore-seconds.ts";
import { withWaitingPulls } from "../plan/workers-in-use.ts";
import { foreignOriginWarnings } from "../swap/keep-at-origins.ts";
import type { LiveHistory } from "./live-history.ts";

interface Facts {
  readonly merge: Merge;
  readonly live: LiveHistory | undefined;
}

/** What people and programs are told of a merge. Pure. */
export function summaryOf(
  {
    merge,
    merged,
    live,
    consumed,
    fromCopies,
    inNoBackup,
  }: Facts & Pick<MergePlan, "consumed" | "fromCopies" | "inNoBackup"> & { readonly merged: Merged },
  { clustered, version }: Pick<RestoreTarget, "clustered" | "version">,
): MergePlan {
  const { older, alignment, returning, removed } = merge;
  const { relation, newer: shifts } = alignment;
  const { messages, decodedBytes } = merged.description.facts;
  const moved = live && shifts.last > 0 ? live.sequences.above(shifts.firstMoved - 1) : new SequenceRanges();
  // A stream that continues a backup from after the loss has moved all the same.
  const isMoved = relation === "continued" && shifts.last > 0;
  const causeOfMove = shifts.firstMoved === 0 ? "created-anew" : "went-back";
  const liveRelation = isMoved ? causeOfMove : relation;
  const aboveFloors = new Map(live?.reported.map((one) => [one.name, countRepeats(one, live, merge)]));
  const { grows = 0, stages = 0 } = live ? roomForSwap(version, live.info, merged.description.facts) : {};
  const found = live ? liveRelation : "missing";
  const unbounded = found !== "continued" && isCopy(merged.description.config) && ({ isUnbounded: true } as const);
  return {
    found,
    way: "swap",
    mayAppend: false,
    returning: spanOf(returning),
    deletedSingly: spanOf(
      live && relation === "continued" && !isMoved ? deletedSingly(merge, live) : new SequenceRanges(),
    ),
    leftOut: merge.leftOut.map(({ why, sequences }) => ({ why, ...spanOf(sequences) })),
    fromCopies,
    staying: live?.sequences.count ?? 0,
    renumbered: moved.count > 0 ? { ...spanOf(shifts.placeAll(moved)), by: shifts.last } : null,
    inNoBackup,
    consumed,
    removedAgain: removed,
    consumers: toldConsumers(merged, aboveFloors, version).map((consumer) => ({ ...consumer, ...unbounded })),
    waiting: withWaitingPulls(live?.reported ?? []),
    otherSettings: live ? settingsOf(older.description.config, live.info.config) : [],
    refusedSeconds: restoreSeconds({ messages, bytes: decodedBytes }, clustered),
    roomBytes: grows + stages,
    isClustered: clustered,
  };
}

/**
 * How many messages came after the backup, and went with the purge. Null where they may have gone in another way:
 * overwritten, acknowledged, expired, or deleted one by one. `endBeforeLoss`: set if later backups or a mirror's later
 * messages are merged too. Pure.
 */
export function purgedUnseen(
  { older, alignment, returning }: Merge,
  live: LiveHistory | undefined,
  endBeforeLoss: number | undefined,
): number | null {
  const isPurged = alignment.relation === "continued" && alignment.newer.last === 0 && returning.count > 0;
  if (!live || !isPurged) return null;
  const { config } = live.info;
  const known = live.sequences.union(alignment.older.placeAll(older.sequences));
  const end = alignment.older.place(endBeforeLoss ?? older.lastSequence);
  const unseen = Math.max(0, live.lastSequence - end - known.above(end).count);
  if (unseen === 0) return 0;
  const beforeFirstNew = (known.above(end).first || live.lastSequence + 1) - 1 - end;
  const removesSingly = removesAcknowledged(config) || overwritesMessages(config) || config.allow_msg_ttl === true;
  return removesSingly || unseen !== beforeFirstNew ? null : unseen;
}

const settingsOf = (backup: StreamConfig, live: StreamConfig): string[] => [
  ...differingFields(comparedStream(withoutAside(backup)), comparedStream(withoutAside(live))),
];

function toldConsumers(
  { outcomes, consumers, sequences, description }: Merged,
  aboveFloors: ReadonlyMap<string, number>,
  version: ServerVersion,
): MergedConsumer[] {
  const byName = new Map(consumers.map((one) => [one.name, one]));
  return outcomes.flatMap((one) => {
    const consumer = byName.get(one.name);
    // A copy sets its own consumer to where it has got, and the plan says that of the copy.
    if (consumer?.config.sourcing) return [];
    const startsAgain =
      consumer &&
      (mayRepeatHistory(consumer, version) || restartsOnElection(consumer.config, description.config, version));
    const state = consumer?.state;
    const delivered = sequences.upTo(state?.delivered.stream ?? 0);
    const mayLoseAcks = state && mayRecreateConsumers(description.config, version);
    const acksAboveFloor = mayLoseAcks ? delivered.above(effectiveFloor(state)).difference(pendingOf(state)).count : 0;
    const passed = startsAgain ? delivered.count : acksAboveFloor;
    const twice = one.twice + passed + (aboveFloors.get(one.name) ?? 0);
    return consumer && !consumer.config.durable_name && (isOrdered(consumer) || one.gets + twice === 0)
      ? []
      : { ...one, twice };
  });
}

/** An in-memory consumer that restarts by its deliver policy: see `planMemoryConsumers`. `new` repeats nothing. */
const mayRepeatHistory = ({ config }: ArchivedConsumer, version: ServerVersion): boolean =>
  Boolean(config.durable_name && config.mem_storage) &&
  config.deliver_policy !== "new" &&
  !canBeReset(config, version) &&
  !versionRules(version).updatesConsumerStorage;

/** A purge up to a sequence takes more than so many. */
const fewMessages = 10;

/** Limits and consumers remove single messages too, so only a stream without those shows a deletion. */
function deletedSingly({ older, alignment, returning }: Merge, live: LiveHistory): SequenceRanges {
  const { config } = live.info;
  const first = alignment.newer.place(live.sequences.first);
  const hasOldOnes = live.sequences.count > 0 && first <= alignment.older.place(older.lastSequence);
  if (!hasOldOnes || removesAcknowledged(config) || overwritesMessages(config)) {
    return new SequenceRanges();
  }
  return returning.upTo(first).count <= fewMessages ? returning : returning.above(first);
}

/**
 * How many messages a consumer gets again from its position in `saved`. That is its floor if it has unacknowledged ones,
 * because servers do not list those. After a merge, its delivery count omits the acknowledged messages above the floor.
 */
function countRepeats({ name, config, delivered }: ConsumerInfo, saved: History, { isRestoredSince }: Merge): number {
  const position = saved.consumers.find((one) => one.name === name)?.state?.delivered ?? { consumer: 0, stream: 0 };
  const deliveries = delivered.consumer_seq - position.consumer;
  const isCountBetter = deliveries <= 0 || (filtersOf(config).length > 0 && !isRestoredSince);
  return Math.max(
    deliveries,
    isCountBetter ? 0 : saved.sequences.above(position.stream).upTo(delivered.stream_seq).count,
  );
}

/** The consumers of a stream that a merge has deleted. */
interface DeletedConsumers {
  readonly saved: History;
  /** As they were just before the deletion. */
  readonly last: readonly ConsumerInfo[];
  /** If somebody had created that stream during the swap: what merging it in meant for them. */
  readonly outcomes: Merged["outcomes"];
}

/** Adds the messages that consumers had not acknowledged when they were saved, and those that they got later. Pure. */
export function withLateRepeats(summary: MergePlan, merge: Merge, deleted: readonly DeletedConsumers[]): MergePlan {
  const more = new Map<string, number>();
  const add = (name: string, count: number): unknown => more.set(name, (more.get(name) ?? 0) + Math.max(0, count));
  for (const { saved, last, outcomes } of deleted) {
    for (const info of last) add(info.name, countRepeats(info, saved, merge));
    for (const { name, state } of saved.consumers) add(name, state?.pending.length ?? 0);
    for (const { name, twice, gets } of outcomes) add(name, twice - gets);
  }
  const consumers = summary.consumers.map((one) => ({ ...one, twice: one.twice + (more.get(one.name) ?? 0) }));
  return withMoveDuplicates({ ...summary, consumers });
}

/**
 * A merge can repeat more messages than a move alone. This raises each move's `again + unsure` to its consumer's `twice`,
 * so that every view states the same bound. Pure.
 */
export function withMoveDuplicates(summary: MergePlan): MergePlan {
  const { moved, consumers } = summary;
  if (!moved) return summary;
  const moves = moved.moves.map((move) => {
    const twice = consumers.find(({ name }) => name === move.name)?.twice ?? 0;
    return { ...move, unsure: Math.max(move.unsure, twice - move.again) };
  });
  return { ...summary, moved: { ...moved, moves } };
}

export const spanOf = ({ count, first, last }: SequenceRanges): MessageSpan => ({
  messages: count,
  firstSequence: first,
  lastSequence: last,
});

/** Pure. */
export function mergeWarnings({
  merge: { older, alignment, comingBack },
  live,
  config,
  unfinished,
  version,
}: Facts & {
  readonly config: StreamConfig;
  readonly unfinished: UnfinishedMerge | undefined;
  readonly version: ServerVersion;
}): string[] {
  const warnings: string[] = [];
  if (unfinished) warnings.push(`resuming an unfinished undo or merge that started at ${timeText(unfinished.since)}`);
  if (!live) return warnings;
  if (alignment.overlapsInTime) {
    warnings.push("timestamps in the stream and the backup overlap, so lookups by time may miss messages");
  }
  const names = new Set(live.consumers.map(({ name }) => name));
  const deleted = older.consumers.filter(
    ({ name, config: own }) => own.durable_name && !names.has(name) && !comingBack.has(name),
  );
  if (deleted.length > 0) {
    warnings.push(`skipped ${formatConsumerNames(deleted)} (deleted after the backup)`);
  }
  if (config.allow_msg_counter === true && live.sequences.count > 0) {
    warnings.push(
      "counters that restarted after the data loss keep their new totals; add the previous totals manually",
    );
  }
  if (versionRules(version).copiesByDurable) warnings.push(...foreignOriginWarnings(config));
  return warnings;
}
