import { chunksOf } from "../../../archive/read/bucket-content.ts";
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import type { Context } from "../../../system/context.ts";
import type { BucketContents } from "./bucket-contents.ts";
import { type BucketEntry, chunkPrefix } from "./bucket-entry.ts";
import type { BucketWriter, NotWritten } from "./bucket-writer.ts";
import type { KeyWrite } from "./keys-situation.ts";
import type { PreparedKeys } from "./prepare-keys.ts";
import { backupFeed, liveFeed, type MessageFeed } from "./read-contents.ts";

/** What the writes of one plan share. */
export interface KeysRun extends Context {
  readonly api: JetStreamApi;
  readonly prepared: PreparedKeys;
  /** The bucket just before the writes. */
  readonly info: StreamInfo;
  readonly writer: BucketWriter;
  /** Is called once for each write whose outcome is known. */
  readonly settle: (write: KeyWrite, notWritten: NotWritten) => void;
}

/**
 * Groups writes by where their values are: a backup, a mirror or the live history. Each group comes with a feed of the
 * range of messages that contains its values.
 */
export function* byOrigin(
  { api, prepared, info, signal }: KeysRun,
  writes: readonly KeyWrite[],
): Generator<readonly [MessageFeed, readonly KeyWrite[]]> {
  for (const [from, group] of Map.groupBy(writes, ({ old }) => old?.from as BucketContents)) {
    const source = prepared.sources.get(from);
    const entries = group.flatMap(({ old }) => old?.entry ?? []);
    const firstSequence = entries.reduce(
      (first, entry) => Math.min(first, from.startOf(entry)),
      Number.POSITIVE_INFINITY,
    );
    const lastSequence = entries.reduce((last, { sequence }) => Math.max(last, sequence), 0);
    const mirror = prepared.mirrors.get(from);
    const stream = mirror?.info ?? info;
    const history = { ...stream, state: { ...stream.state, first_seq: firstSequence, last_seq: lastSequence } };
    const select = { firstSequence, lastSequence };
    if (!source) yield [liveFeed(mirror?.home?.api ?? api, history, { signal }), group];
    else if (prepared.plan.kind === "objects") yield [chunkFeed({ signal }, source, from, entries), group];
    else yield [backupFeed(source, { signal, select, only: sequencesOf(entries) }), group];
  }
}

function sequencesOf(entries: readonly BucketEntry[]): SequenceRanges {
  const sequences = new SequenceRanges();
  for (const sequence of Float64Array.from(entries, (entry) => entry.sequence).sort()) sequences.append(sequence);
  return sequences;
}

/** Skips the segments between the objects. */
const chunkFeed =
  ({ signal }: Context, source: BackupSource, from: BucketContents, entries: readonly BucketEntry[]): MessageFeed =>
  (use) => {
    const only = new SequenceRanges();
    for (const entry of entries.toSorted((a, b) => from.startOf(a) - from.startOf(b)))
      if (entry.sequence > only.last) only.appendRun(Math.max(from.startOf(entry), only.last + 1), entry.sequence);
    const { name, mirror } = from.origin.config;
    const subject = chunkPrefix(mirror?.name ?? name);
    const subjects = entries.flatMap(
      ({ sequence, object = {} }) => chunksOf({ subject, sequence }, object)?.subject ?? [],
    );
    const select = { subjects, firstSequence: only.first, lastSequence: only.last };
    return backupFeed(source, { signal, select, only })(use);
  };
