import type { ArchivedConsumer } from "../../../formats/archive/archive-report.ts";
import { type Message, messagesOf } from "../../../formats/message-batches.ts";
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import { SubjectPattern, subjectsOverlap } from "../../../formats/subjects/subject-pattern.ts";
import type { AccountInfo, StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import { subjectsOf } from "../../../jetstream/consumer-filters.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { limitOf, overheadBytes, removesAcknowledged } from "../../../jetstream/limit-of.ts";
import { readSubjectCounts } from "../../../jetstream/subject-counts.ts";
import { type History, readOnly } from "../../../source/merge/history.ts";
import type { MergedConsumer } from "../../../source/merge/merge-consumers.ts";
import type { Merge } from "../../../source/merge/merge-histories.ts";
import type { RemovedAgain } from "../../../source/merge/within-limits.ts";
import { drain } from "../../../source/read-edited.ts";
import type { Context } from "../../../system/context.ts";
import { spanText } from "../../../time/duration.ts";
import { limitRefusals, withStreamUsage } from "../../plan/account-limits.ts";
import { formatConsumerNames } from "../../plan/consumer-names.ts";
import { type Fault, notesWithFaults } from "../../plan/fault.ts";
import { fullWarnings } from "../../plan/full-stream.ts";
import { copyName, externalCopiesOf, type LiveCopy } from "../../plan/live-copies.ts";
import { ownIdleLimit } from "../../plan/plan-lifetimes.ts";
import type { Reach } from "../../plan/receiving-streams.ts";
import type { Refusal, RestoreTarget } from "../../plan/restore-plan.ts";
import { fieldOf } from "../../send/publish/acted-upon-headers.ts";
import { serverNow } from "../keys/prepare-keys.ts";
import {
  appendWarnings,
  evictionRefusal,
  fullReceiverRefusal,
  lastValueRefusal,
  messageChecker,
  receiverRefusal,
  unwantedRefusal,
} from "./append-checks.ts";
import { appendedHeaders } from "./appended-message.ts";
import { receiptBytes } from "./receipts.ts";
import { Receivers } from "./receivers.ts";

/** A planned append. Nothing has been changed yet. */
export interface PlannedAppend {
  readonly older: History;
  /** The messages that are appended, as `older` numbers them. */
  readonly sequences: SequenceRanges;
  /** What the server has to store for them, with their receipts. */
  readonly bytes: number;
  /** Those for which `max_bytes` has no room, once they have their new headers. The limit alone would have kept them. */
  readonly removed: readonly RemovedAgain[];
  /** Consumers that went with an earlier stream, and are owed all of this one. They need no position. */
  readonly comingBack: readonly ArchivedConsumer[];
  readonly consumers: readonly MergedConsumer[];
  readonly reach: Reach;
  readonly refusals: readonly Refusal[];
  readonly warnings: readonly string[];
  readonly faults: readonly Fault[];
}

export interface AppendCase {
  readonly merge: Merge;
  readonly live: History & { readonly info: StreamInfo };
  readonly target: RestoreTarget;
  /** The stream was deleted and created again. `merge` does not show that once a backup has seen the new one. */
  readonly wasCreatedAnew: boolean;
  /** The streams that copy from it. */
  readonly copies: readonly LiveCopy[];
  /** What will be wrong with them afterwards. */
  readonly faults: readonly Fault[];
  /** What a swap would mean for the consumers. The last entry of a name counts. */
  readonly outcomes: readonly MergedConsumer[];
}

/** Reads and verifies the lost messages, and no others. Throws what the source throws. */
export async function planAppend(context: Context, api: JetStreamApi, given: AppendCase): Promise<PlannedAppend> {
  const { merge, live, target, copies } = given;
  const { older, alignment, returning } = merge;
  const { config } = live.info;
  const to = { token: "0".repeat(9), allowsTtl: true, now: serverNow(live.info) };
  const read = (only: SequenceRanges, take: (message: Message, bytes: number) => void): Promise<void> =>
    drain(
      readOnly(
        older.source,
        only,
        (batch) => {
          for (const one of messagesOf(batch)) take(one, appendedHeaders(one, to).length + one.payload.length);
        },
        { signal: context.signal },
      ),
    );
  const all = alignment.older.placedIn(returning, older.sequences);
  const tooMany = await overMaxBytes(live.info, (take) => read(all, take));
  const sequences = all.difference(tooMany);

  const isQueue = removesAcknowledged(config);
  const gone = older.consumers.filter(({ name }) => merge.comingBack.has(name));
  // A work queue gives each subject to one consumer, and an application may have made another one for it.
  const isReplaced = ({ config: own }: ArchivedConsumer): boolean =>
    config.retention === "workqueue" &&
    live.consumers.some((other) =>
      subjectsOf(other.config).some((one) => subjectsOf(own).some((its) => subjectsOverlap(one, its))),
    );
  const replaced = gone.filter(isReplaced);
  const comingBack = gone
    .filter((one) => !isReplaced(one))
    .filter(({ config: own }) => isQueue || (given.wasCreatedAnew && (own.deliver_policy ?? "all") === "all"));
  const staysGone = gone.filter((one) => !comingBack.includes(one) && !isReplaced(one));
  const readers = [...live.consumers, ...comingBack].map(({ name, config: own }) => ({
    name,
    filters: subjectsOf(own).map((text) => new SubjectPattern(text)),
    gets: 0,
  }));
  const check = messageChecker(config, target.maxPayload);
  const receivers = new Receivers(config, target.streams, externalCopiesOf(config.name, copies));
  let bytes = 0;
  let hasRollups = false;
  let unwanted = 0;
  let against: Refusal | undefined;
  await read(sequences, (message, size) => {
    const tooSmall = receivers.add(message, size);
    against ??= check(message, size) ?? (tooSmall === undefined ? undefined : receiverRefusal(message, tooSmall));
    bytes += storedSize(config, message, size) + receiptBytes(config.name);
    hasRollups ||= fieldOf(message.headers, "Nats-Rollup") !== undefined;
    const wanting = readers.filter(({ filters }) => filters.some((one) => one.covers(message.subject)));
    for (const reader of wanting) reader.gets++;
    if (wanting.length === 0) unwanted++;
  });
  if (receivers.refusing) against ??= fullReceiverRefusal(receivers.refusing);
  if (receivers.overwritten) against ??= lastValueRefusal(receivers.overwritten);
  const eviction = await receivers.findEviction((info, home) => readSubjectCounts(home?.api ?? api, info));
  if (eviction) against ??= evictionRefusal(eviction);
  if (config.retention === "interest" && unwanted > 0) against ??= unwantedRefusal(unwanted);

  const outcomes = new Map(given.outcomes.map((one) => [one.name, one]));
  const consumers = readers.map(({ name, gets }): MergedConsumer => {
    const { from = "live", gets: owed = 0, twice = 0, liveRepeats = 0 } = outcomes.get(name) ?? {};
    // It gets those too that a swap would know it has acknowledged.
    const appendedRepeats = Math.min(gets, Math.max(0, gets - owed) + twice - liveRepeats);
    return { name, from, gets, twice: appendedRepeats + liveRepeats, ...(liveRepeats > 0 && { liveRepeats }) };
  });
  const { count: messages, first: firstSequence, last: lastSequence } = tooMany;
  const notBack = `an append does not restore ${formatConsumerNames(staysGone)} (deleted with the original stream). Only rebuilding the stream restores consumers`;
  const { state } = live.info;
  const { reach } = receivers;
  const after = {
    messages: state.messages + sequences.count,
    bytes: state.bytes + bytes - sequences.count * receiptBytes(config.name),
  };
  return {
    older,
    sequences,
    bytes,
    removed: messages > 0 ? [{ limit: "max_bytes", messages, firstSequence, lastSequence, displaced: messages }] : [],
    comingBack,
    consumers,
    reach,
    refusals: against ? [against] : roomRefusals(config, bytes, target, receivers),
    faults: given.faults,
    warnings: [
      ...notesWithFaults({ faults: given.faults }),
      ...fullWarnings(config, after, true),
      ...appendWarnings({
        config,
        copies: [...new Set(copies.map(copyName))].filter((name) => reach.get(name)?.messages !== 0),
        hasRollups,
      }),
      ...expiryWarnings(comingBack, config),
      ...(staysGone.length > 0 ? [notBack] : []),
      ...(replaced.length > 0
        ? [`skipped ${formatConsumerNames(replaced)} (subjects overlap with a newer consumer)`]
        : []),
      ...(config.retention === "workqueue" && unwanted > 0
        ? [
            `no consumer matches ${unwanted} of the restored messages; they stay queued until a matching consumer is created`,
          ]
        : []),
    ],
  };
}

export const storedSize = (config: StreamConfig, { subject }: Message, bytes: number): number =>
  overheadBytes(config, true) + Buffer.byteLength(subject) + bytes;

/** The oldest messages give way, so that no live one has to. */
async function overMaxBytes(
  { config, state }: StreamInfo,
  read: (take: (message: Message, bytes: number) => void) => Promise<void>,
): Promise<SequenceRanges> {
  const found = new SequenceRanges();
  let excess = state.bytes - limitOf(config.max_bytes);
  if (!Number.isFinite(excess)) return found;
  await read((message, bytes) => {
    excess += storedSize(config, message, bytes);
  });
  if (excess <= 0) return found;
  await read((message, bytes) => {
    if (excess > 0) found.append(message.sequence);
    excess -= storedSize(config, message, bytes);
  });
  return found;
}

/** The account needs room for the messages in every stream that gets them, and for one more stream. */
function roomRefusals(
  config: StreamConfig,
  bytes: number,
  { account }: RestoreTarget,
  { growth }: Receivers,
): Refusal[] {
  const refusalsOf = (of: StreamConfig, decodedBytes: number, within: AccountInfo): Refusal[] =>
    limitRefusals({ ...of, max_bytes: -1 }, { decodedBytes, consumers: [] }, within, undefined);
  const own = refusalsOf(config, bytes, account).flatMap((one) => {
    if (one.code === "account-streams")
      return { ...one, text: `an append requires a temporary stream, but ${one.text}` };
    return one.code === "account-storage" ? one : [];
  });
  if (own.length > 0) return own;
  let filled = withStreamUsage(account, config, bytes, undefined);
  for (const other of growth.filter((one) => one.bytes > 0)) {
    const full = refusalsOf(other.config, other.bytes, filled).find(({ code }) => code === "account-storage");
    if (full)
      return [
        {
          ...full,
          text: `downstream stream "${other.config.name}" has no space for its copy of the messages (${full.text})`,
        },
      ];
    filled = withStreamUsage(filled, other.config, other.bytes, undefined);
  }
  return [];
}

function expiryWarnings(comingBack: readonly ArchivedConsumer[], stream: StreamConfig): string[] {
  const loss = stream.retention === "interest" ? " and then discard messages that no other consumer needs" : "";
  return [...Map.groupBy(comingBack, (one) => ownIdleLimit(one, stream))].flatMap(([limit, alike]) =>
    limit === undefined
      ? []
      : `the server will delete ${formatConsumerNames(alike)} after ${spanText(limit / 1e6)} of inactivity${loss}`,
  );
}
