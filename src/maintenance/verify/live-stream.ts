import { tmpdir } from "node:os";
import { messagesThere } from "../../backup/reader/live-messages.ts";
import { compareSegments, SegmentComparer } from "../../backup/repository/compare-segments.ts";
import { ContinuityCheck, compareEnd, otherStream } from "../../backup/repository/continue-stream.ts";
import { lackingIn } from "../../backup/repository/disagreement.ts";
import { readBySnapshot } from "../../backup/repository/read-by-snapshot.ts";
import { isRelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { sequenceDifference } from "../../formats/compare-outlines.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { compareSettings, type SettingsChanges } from "../../jetstream/compare-settings.ts";
import { linkLimit, unlessTooLarge } from "../../jetstream/link-limit.ts";
import { streamWithDeleted } from "../../jetstream/stream-with-deleted.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { Context } from "../../system/context.ts";
import { groupDigits } from "../../text/text.ts";

/** How a running stream differs from its last backup. Consumers are listed only if they moved back. */
export interface StreamFindings extends SettingsChanges {
  /**
   * "diverged" means that the stream was recreated or rolled back. "damaged" means that messages which both sides
   * should have are missing or different.
   */
  readonly verdict: "ok" | "diverged" | "damaged" | "unproven";
  readonly problems: readonly string[];
  /** How many messages arrived after the backup. */
  readonly newer: number;
  /** Messages that only the backup has: they were deleted or expired since. */
  readonly removed: SequenceRanges;
}

export interface LiveStreamOptions extends Context {
  /** The share of segments whose messages are compared too. They are chosen at random. */
  readonly share: number;
  /** Reports how many of the messages to compare have been read. */
  readonly onMessages?: ((done: number, total: number) => void) | undefined;
}

type Comparing = LiveStreamOptions & Parameters<typeof compareEnd>[0] & { readonly record: StreamRecord };

type Messages =
  /** `live`: the messages that the stream has. */
  | {
      readonly kind: "compared";
      readonly info: StreamInfo;
      readonly live: SequenceRanges;
      readonly problems: readonly string[];
    }
  | { readonly kind: "diverged" | "unproven"; readonly reason: string };

/** Compares a running stream with its last backup. Throws what reading the stream and reading the repository throw. */
export async function compareLiveStream(context: Comparing, listed: StreamInfo): Promise<StreamFindings> {
  const { session, record } = context;
  const found =
    (await unlessTooLarge(compareBySequence(context, listed))) ??
    (await compareBySnapshot(context, await session.api.streamInfo(listed.config.name)));
  if (found.kind !== "compared") return { ...noFindings(), verdict: found.kind, problems: [found.reason] };
  const { info, live } = found;
  const problems = [
    ...sequenceDifference(lackingIn(record, live), "missing from the backup, or reappeared after deletion"),
    ...found.problems,
  ];
  const { consumers } = await session.api.consumers(info.config.name);
  return {
    verdict: problems.length > 0 ? "damaged" : "ok",
    problems,
    newer: live.above(record.through).count,
    removed: record.live.difference(live),
    ...compareSettings(
      { config: record.config, consumers: record.consumers.filter(isDurable) },
      { config: info.config, consumers: consumers.filter(isDurable) },
      (was, is) => is < was,
    ),
  };
}

export function noFindings(): Omit<StreamFindings, "verdict"> {
  return { problems: [], newer: 0, removed: new SequenceRanges(), config: [], consumers: [] };
}

/** Ephemeral consumers come and go with their clients. */
const isDurable = ({ config }: ConsumerInfo): boolean => Boolean(config.durable_name);

/** Returns undefined if the list of deleted messages is too large for the link. */
async function compareBySequence(context: Comparing, listed: StreamInfo): Promise<Messages | undefined> {
  const { session, record } = context;
  const info = await streamWithDeleted(session.api, listed);
  if (info === undefined && Number.isFinite(linkLimit(session.api, listed))) return undefined;
  const { other } = await compareEnd(context, record, info ?? listed);
  if (other !== undefined) return { kind: "diverged", reason: other };
  if (info === undefined) {
    const deleted = groupDigits(listed.state.num_deleted ?? 0);
    return { kind: "unproven", reason: `too many deleted messages to compare (${deleted})` };
  }
  const live = messagesThere(info.state);
  return { kind: "compared", info, live, problems: await compareShared(context, info, record.live.intersection(live)) };
}

/** Reads the messages that `both` sides have from the stream, and compares them with the backup. */
async function compareShared(context: Comparing, info: StreamInfo, both: SequenceRanges): Promise<readonly string[]> {
  const { session, record, share, onMessages } = context;
  const segments = share === 1 ? [{ first: 0, last: record.through }] : record.segments;
  const parts = segments
    .filter(() => Math.random() < share)
    .map(({ first, last }) => ({ first, last, shared: both.above(first - 1).upTo(last) }))
    .filter(({ shared }) => shared.count > 0);
  const total = parts.reduce((sum, { shared }) => sum + shared.count, 0);
  let done = 0;
  const count = (messages: number): void => {
    done += messages;
    onMessages?.(Math.min(done, total), total);
  };
  let changed = new SequenceRanges();
  let missed = new SequenceRanges();
  for (const { shared, ...range } of parts) {
    const found = await compareSegments(context, { record, info }, { ...range, onMessages: count });
    changed = changed.union(found.changed);
    missed = missed.union(shared.difference(found.arrived));
  }
  // Messages that were deleted meanwhile are no fault.
  if (missed.count > 0)
    missed = missed.intersection(messagesThere(((await streamWithDeleted(session.api, info)) ?? info).state));
  return [
    ...sequenceDifference(missed, "listed by the server but not returned"),
    ...sequenceDifference(changed, "changed"),
  ];
}

/** The chunks of a snapshot fit through every link. */
async function compareBySnapshot(context: Comparing, info: StreamInfo): Promise<Messages> {
  const { session, repository, record, signal } = context;
  const other = otherStream(record, info);
  if (other !== undefined) return { kind: "diverged", reason: other };
  const check = new ContinuityCheck(record, info, repository.hash);
  const openSink = () => {
    const comparer = new SegmentComparer(context, record, { first: 0, last: record.through });
    const messages = (batch: EntryBatch): void => {
      check.messages(batch);
      comparer.messages(batch);
    };
    return { comparer, messages, room: () => comparer.room(), taken: comparer.arrived };
  };
  try {
    const { sink, live } = await readBySnapshot(session, info, { openSink, signal, scratch: tmpdir() });
    await sink.comparer.finish();
    const reason = await check.verdict(session, info);
    if (reason !== undefined) return { kind: "diverged", reason };
    return { kind: "compared", info, live, problems: sequenceDifference(sink.comparer.changed, "changed") };
  } catch (error) {
    if (isRelightError(error, "HISTORY_DIVERGED")) return { kind: "diverged", reason: error.message };
    throw error;
  }
}
