// Counts the messages that a consumer has passed without receiving them, although the stream still has them. A consumer
// counts every delivery, so it has skipped messages if it has passed more of its messages than it has had deliveries.

import { subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { subjectsOf } from "../../jetstream/consumer-filters.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import { isRemembered } from "../../repository/losses/open-findings.ts";
import type { FormerConsumer, NarrowedFilter, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { canLosePosition, deliveryTraits } from "./consumer-state-loss.ts";
import {
  type ConsumersBefore,
  type ConsumersNow,
  coversFilters,
  formerConsumers,
  isOfApplication,
  keepsSequences,
  sighting,
} from "./former-consumers.ts";
import { type LiveSource, readLiveSubjects, subjectMatcher } from "./live-matches.ts";

type Positions = Pick<StreamRecord, "former" | "narrowed">;

/** A consumer that may have skipped some of the messages in the range (`after`, `last`]. */
export interface Suspect {
  /** Its entry if it has. */
  readonly former: FormerConsumer;
  readonly after: number;
  readonly last: number;
  /** Whether it has to receive a subject. Undefined: all. */
  readonly isOwed: ((subject: string) => boolean) | undefined;
  /** At most so many of those were delivered. */
  readonly deliveries: number;
  /** Whether backups show that its filter has excluded a message, whatever the counters say. */
  readonly wasExcluded?: ((sequence: number, subject: string) => boolean) | undefined;
}

/**
 * The positions that consumers have lost, with the messages that they have skipped, and the filters that are narrower
 * than they were. It reads the subjects of live messages where the counters raise a doubt. Throws only CANCELLED.
 */
export async function readLostPositions(
  source: LiveSource,
  info: StreamInfo,
  before: ConsumersBefore | undefined,
  now: ConsumersNow,
): Promise<Positions> {
  let former = formerConsumers(before, now);
  const { suspects, narrowed } = before ? findSuspects(before, now, former) : { suspects: [], narrowed: [] };
  for (const suspect of suspects) {
    const skipped = await countSkipped(source, info, suspect, now);
    if (skipped === undefined) continue;
    const counted = { ...suspect.former, skipped };
    // A filter that is widened in two steps is counted from the same backup twice.
    const isSame = ({ name, backup }: FormerConsumer): boolean => name === counted.name && backup === counted.backup;
    if (counted.cause !== "skipped") former = former.map((entry) => (entry === suspect.former ? counted : entry));
    else if (skipped > 0) former = [...former.filter((entry) => !isSame(entry)), counted];
  }
  return { former: former.length > 0 ? former : undefined, narrowed: narrowed.length > 0 ? narrowed : undefined };
}

/** A lower bound. Undefined if the subjects cannot be read. */
async function countSkipped(
  source: LiveSource,
  info: StreamInfo,
  { after, last, isOwed, deliveries, wasExcluded }: Suspect,
  { sequences }: ConsumersNow,
): Promise<number | undefined> {
  const present = sequences ? sequences.above(after).upTo(last).count : last - after;
  if (present <= (wasExcluded ? 0 : deliveries)) return 0;
  if (sequences && !isOwed) return present - deliveries;
  let owed = 0;
  let excluded = 0;
  const isRead = await readLiveSubjects(source, info, { first: after + 1, last }, (sequence, subject) => {
    if (sequence > last) return;
    if (!isOwed || isOwed(subject)) owed++;
    if (wasExcluded?.(sequence, subject)) excluded++;
  });
  return isRead ? Math.max(0, owed - deliveries, excluded) : undefined;
}

/** `former`: the result of `formerConsumers`. Pure. */
export function findSuspects(
  before: ConsumersBefore,
  now: ConsumersNow,
  former: readonly FormerConsumer[],
): { readonly suspects: readonly Suspect[]; readonly narrowed: readonly NarrowedFilter[] } {
  const suspects: Suspect[] = [];
  const narrowed: NarrowedFilter[] = [];
  if (isMqttStream(now.config.name) || !keepsSequences(before, now)) return { suspects, narrowed };
  const moved = before.restores.flatMap(({ movedConsumers = [] }) => movedConsumers);
  for (const live of now.consumers.filter(isOfApplication)) {
    const lost = former.findLast(({ name }) => name === live.name);
    if (lost?.cause === "created-anew" && lost.skipped === undefined) suspects.push(afterRecreation(lost, live, now));
    const old = before.record.consumers.find(({ name }) => name === live.name);
    if (!old || lost?.foundAt === now.at || moved.includes(live.name) || now.ahead.includes(live.name)) continue;

    const earlier = before.record.narrowed?.find(({ wide }) => wide.name === live.name);
    const narrowing = earlier && isRemembered(earlier.foundAt, now.at) ? earlier : undefined;
    const step = narrowing ? continueNarrowing(narrowing, old, live, before, now) : compare(old, live, before, now);
    if (step.suspect) suspects.push(step.suspect);
    if (step.narrowed) narrowed.push(step.narrowed);
  }
  return { suspects, narrowed };
}

interface Step {
  readonly suspect?: Suspect | undefined;
  readonly narrowed?: NarrowedFilter | undefined;
}

const owedTo = ({ config }: ConsumerInfo, now: ConsumersNow): Suspect["isOwed"] =>
  deliveryTraits({ ...config, deliver_policy: "all" }, now.config).receivesAll
    ? undefined
    : subjectMatcher(subjectsOf(config));

function afterRecreation(former: FormerConsumer, live: ConsumerInfo, now: ConsumersNow): Suspect {
  const { position, aboveFloor, next } = former;
  const acknowledged = aboveFloor ? Math.max(0, aboveFloor.deliveries - aboveFloor.pendingCount) : 0;
  const start = next?.start.sequence;
  const range = { former, after: position, isOwed: owedTo(live, now) };
  if (start !== undefined) return { ...range, last: start - 1, deliveries: acknowledged };
  return { ...range, last: live.delivered.stream_seq, deliveries: acknowledged + live.delivered.consumer_seq };
}

/** The entry of a consumer that has skipped messages between `seen` and its position now. */
function skipping(seen: NarrowedFilter["wide"], live: ConsumerInfo, { at }: ConsumersNow): FormerConsumer {
  const next = { created: at, start: { sequence: live.delivered.stream_seq + 1 } };
  return { ...seen, cause: "skipped", foundAt: at, next };
}

/** Two readings of a consumer whose filter has not been narrowed before. */
function compare(old: ConsumerInfo, live: ConsumerInfo, before: ConsumersBefore, now: ConsumersNow): Step {
  const [oldFilters, filters] = [subjectsOf(old.config), subjectsOf(live.config)];
  const { stream_seq: after, consumer_seq: oldDeliveries } = old.delivered;
  if (!coversFilters(filters, oldFilters)) {
    const wide = sighting(old, before);
    const counters = { delivered: after, deliveries: oldDeliveries };
    return { narrowed: { wide, ...counters, filters: [filters], since: live.delivered.stream_seq, foundAt: now.at } };
  }
  const deliveries = live.delivered.consumer_seq - oldDeliveries;
  const policy = old.config.deliver_policy ?? "all";
  // Such a consumer passes messages on purpose, or has a rule of its own.
  const maySkip =
    policy === "last_per_subject" ||
    (policy !== "all" && oldDeliveries === 0) ||
    canLosePosition(old.config, now.config);
  if (maySkip || deliveries < 0 || before.restores.length > 0) return {};
  const isOwed = owedTo(old, now);
  // `num_pending` is no proof. It only saves reading the subjects of all new messages at every backup.
  if (isOwed && old.num_pending <= deliveries + live.num_pending) return {};
  const former = skipping(sighting(old, before), live, now);
  return { suspect: { former, after, last: live.delivered.stream_seq, isOwed, deliveries } };
}

/** A filter that stays narrow means that the consumer no longer wants the other subjects. One that regains them does not. */
function continueNarrowing(
  earlier: NarrowedFilter,
  old: ConsumerInfo,
  live: ConsumerInfo,
  { restores }: ConsumersBefore,
  now: ConsumersNow,
): Step {
  // A restore can change the count of deliveries.
  const narrowing = restores.length > 0 ? { ...earlier, deliveries: undefined } : earlier;
  const [wideFilters, oldFilters, filters] = [earlier.wide, old, live].map(({ config }) => subjectsOf(config)) as [
    string[],
    string[],
    string[],
  ];
  if (String(filters) === String(oldFilters)) return { narrowed: narrowing };
  const narrowed = coversFilters(filters, wideFilters)
    ? undefined
    : { ...narrowing, filters: [...narrowing.filters, filters] };
  const added = filters.filter((filter) => !coversFilters(oldFilters, [filter]));
  if (!added.some((filter) => wideFilters.some((wide) => subjectsOverlap(filter, wide)))) return { narrowed };

  const [isWide, isWanted] = [subjectMatcher(wideFilters), subjectMatcher(filters)];
  const meanwhile = narrowing.filters.map(subjectMatcher);
  const deliveries = live.delivered.consumer_seq - (narrowing.deliveries ?? Number.POSITIVE_INFINITY);
  const suspect: Suspect = {
    former: { ...skipping(narrowing.wide, live, now), narrowFilters: narrowing.filters },
    after: narrowing.delivered,
    last: live.delivered.stream_seq,
    isOwed: (subject) => isWide(subject) && (isWanted(subject) || meanwhile.every((isMatch) => isMatch(subject))),
    deliveries: deliveries < 0 ? Number.POSITIVE_INFINITY : deliveries,
    wasExcluded: (sequence, subject) =>
      sequence > narrowing.since &&
      sequence <= old.delivered.stream_seq &&
      isWide(subject) &&
      isWanted(subject) &&
      !meanwhile.some((isMatch) => isMatch(subject)),
  };
  return { suspect, narrowed };
}
