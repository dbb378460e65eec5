import type { StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import type { Context } from "../../../system/context.ts";
import type { BucketContents } from "./bucket-contents.ts";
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
    const stream = prepared.mirrors.get(from) ?? info;
    const history = { ...stream, state: { ...stream.state, first_seq: firstSequence, last_seq: lastSequence } };
    const select = { firstSequence, lastSequence };
    yield [source ? backupFeed(source, { signal, select }) : liveFeed(api, history, { signal }), group];
  }
}
