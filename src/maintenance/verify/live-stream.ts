import { compareSegments } from "../../backup/repository/compare-segments.ts";
import { compareEnd } from "../../backup/repository/continue-stream.ts";
import { lackingIn } from "../../backup/repository/disagreement.ts";
import { messagesThere } from "../../backup/repository/live-messages.ts";
import { sequenceDifference } from "../../formats/sequence-difference.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { comparedStream, differingFields } from "../../jetstream/compared-config.ts";
import { linkLimit, unlessTooLarge } from "../../jetstream/link-limit.ts";
import type { Session } from "../../jetstream/session.ts";
import { streamWithDeleted } from "../../jetstream/stream-with-deleted.ts";
import type { Repository } from "../../repository/repository.ts";
import type { StreamEntry } from "../../repository/snapshot.ts";
import type { StreamRecord } from "../../repository/stream-record.ts";
import { describeFields } from "../../restore/update/describe-fields.ts";
import { groupDigits } from "../../text.ts";
import { compareConsumers } from "../inspect/compare-streams.ts";
import { compareBySnapshot } from "./compare-by-snapshot.ts";

/** How a running stream differs from its last backup. */
export interface StreamFindings {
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
  /** Changes in the wording of `relight diff`. Consumers are listed only if they moved back. */
  readonly config: readonly string[];
  readonly consumers: readonly string[];
}

export interface LiveStreamOptions {
  /** The share of segments whose messages are compared too. They are chosen at random. */
  readonly share: number;
  readonly signal?: AbortSignal | undefined;
  /** Reports how many of the messages to compare have been read. */
  readonly onMessages?: ((done: number, total: number) => void) | undefined;
}

/** Compares a running stream with its last backup. Throws what reading the stream and reading the repository throw. */
export async function compareLiveStream(
  session: Session,
  repository: Repository,
  { entry, listed }: { readonly entry: StreamEntry; readonly listed: StreamInfo },
  options: LiveStreamOptions,
): Promise<StreamFindings> {
  const record = await repository.readRecord(entry.record);
  const context = { session, repository, signal: options.signal };
  const found =
    (await unlessTooLarge(compareBySequence(context, { record, listed }, options))) ??
    (await compareWhole(context, record, await session.api.streamInfo(listed.config.name)));
  if ("verdict" in found) return { ...found, newer: 0, removed: new SequenceRanges(), config: [], consumers: [] };
  const { info, live } = found;
  const problems = [
    ...sequenceDifference(lackingIn(record, live), "missing in the backup, or back again"),
    ...found.problems,
  ];
  const { consumers } = await session.api.consumers(info.config.name);
  const fields = differingFields(comparedStream(record.config), comparedStream(info.config));
  return {
    ...{ verdict: problems.length > 0 ? "damaged" : "ok", problems },
    ...{ newer: live.above(record.through).count, removed: record.live.difference(live) },
    config: describeFields(fields, record.config, info.config),
    consumers: compareConsumers(
      { config: record.config, consumers: record.consumers.filter(isDurable) },
      { config: info.config, consumers: consumers.filter(isDurable) },
      (was, is) => is < was,
    ),
  };
}

type Context = Parameters<typeof compareEnd>[0];

/** The stream and the differences in its content, or why they cannot be compared. */
type Found =
  | (Omit<BothSides, "record"> & Pick<StreamFindings, "problems">)
  | Pick<StreamFindings, "verdict" | "problems">;

/** Returns undefined if the list of deleted messages is too large for the link. */
async function compareBySequence(
  context: Context,
  { record, listed }: { readonly record: StreamRecord; readonly listed: StreamInfo },
  options: LiveStreamOptions,
): Promise<Found | undefined> {
  const { session, repository } = context;
  const info = await streamWithDeleted(session.api, listed);
  if (info === undefined && Number.isFinite(linkLimit(session.api, listed))) return undefined;
  const { other } = await compareEnd(context, record, info ?? listed);
  if (other !== undefined) return { verdict: "diverged", problems: [other] };
  if (info === undefined) {
    const deleted = groupDigits(listed.state.num_deleted ?? 0);
    return { verdict: "unproven", problems: [`it has ${deleted} deleted messages, which are too many to compare`] };
  }
  const live = messagesThere(info.state);
  return { info, live, problems: await compareContent(session, repository, { record, info, live }, options) };
}

async function compareWhole(context: Context, record: StreamRecord, info: StreamInfo): Promise<Found> {
  const found = await compareBySnapshot(context, record, info);
  if (typeof found === "string") return { verdict: "diverged", problems: [found] };
  return { info, live: found.live, problems: sequenceDifference(found.changed, "changed") };
}

/** Ephemeral consumers come and go with their clients. */
const isDurable = ({ config }: ConsumerInfo): boolean => Boolean(config.durable_name);

interface BothSides {
  readonly record: StreamRecord;
  readonly info: StreamInfo;
  readonly live: SequenceRanges;
}

/** Reads the shared messages from the stream and from the backup, and compares them. */
async function compareContent(
  session: Session,
  repository: Repository,
  { record, info, live }: BothSides,
  { share, signal, onMessages }: LiveStreamOptions,
): Promise<readonly string[]> {
  if (share === 0) return [];
  const both = record.live.intersection(live);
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
  let [changed, missed] = [new SequenceRanges(), new SequenceRanges()];
  for (const { shared, ...range } of parts) {
    const context = { session, repository, signal };
    const found = await compareSegments(context, { record, info }, { ...range, onMessages: count });
    changed = changed.union(found.changed);
    missed = missed.union(shared.difference(found.arrived));
  }
  return [...(await unreadable(session, info, missed)), ...sequenceDifference(changed, "changed")];
}

/** Reports the messages that did not arrive although the server still counts them. */
async function unreadable(session: Session, info: StreamInfo, missed: SequenceRanges): Promise<readonly string[]> {
  if (missed.count === 0) return [];
  const { state } = (await streamWithDeleted(session.api, info)) ?? info;
  return sequenceDifference(messagesThere(state).intersection(missed), "counted by the server, and not delivered");
}
