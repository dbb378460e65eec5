import { asRelightError } from "../../errors.ts";
import { inParallel } from "../../in-parallel.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { keyOf } from "../../repository/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshot.ts";
import { type AccountStreams, accountStreams, type BackupSelection, type FailedStream } from "./account-streams.ts";
import type { StoreContext } from "./store-context.ts";
import { type StoredInRun, storeStream } from "./store-stream.ts";

export type StreamInRun =
  | ({ readonly account: string; readonly stream: string; readonly status: "stored" } & StoredInRun)
  | FailedStream;

/** What a run did for one account. */
export interface AccountInRun extends Pick<AccountStreams, "found" | "vanished"> {
  readonly results: readonly StreamInRun[];
}

export interface AccountOptions extends BackupSelection {
  readonly onResult?: ((result: StreamInRun) => void) | undefined;
}

/** Streams to back up in parallel. */
const atOnce = 4;
/** Streams below this size mostly wait for round trips, so more of them run in parallel. */
const smallBytes = 256 * 1024;
const smallAtOnce = 12;

/** Stores the streams of an account. Throws what `accountStreams` throws. */
export async function storeAccount(
  context: StoreContext,
  known: ReadonlyMap<string, StreamEntry>,
  options: AccountOptions,
): Promise<AccountInRun> {
  const { account, signal } = context;
  const { streams, silent, found, vanished } = await accountStreams(context, known, options);
  const results: StreamInRun[] = [];
  const settle = (result: StreamInRun): void => {
    results.push(result);
    options.onResult?.(result);
  };
  for (const one of silent) settle(one);
  const newBytes = (info: StreamInfo): number => {
    const stream = info.config.name;
    const part = context.run.findPart(account, stream)?.through ?? 0;
    return bytesAbove(info, Math.max(part, known.get(keyOf({ account, stream }))?.lastSequence ?? 0));
  };
  context.progress.expect(streams.reduce((sum, info) => sum + newBytes(info), 0));
  const store = async (info: StreamInfo): Promise<void> => {
    signal?.throwIfAborted();
    const stream = info.config.name;
    try {
      const stored = await storeStream(context, info, known.get(keyOf({ account, stream })));
      settle({ account, stream, status: "stored", ...stored });
    } catch (error) {
      signal?.throwIfAborted();
      settle({ account, stream, status: "failed", error: asRelightError(error) });
    }
  };
  const large = streams.filter(({ state }) => state.bytes > smallBytes);
  await Promise.all([inParallel(large, atOnce, store), inParallel(streams.slice(large.length), smallAtOnce, store)]);
  return { results, found, vanished };
}

/** Estimates a stream's bytes after a sequence. A stream that ends before it has diverged, and counts in full. */
function bytesAbove({ state }: StreamInfo, sequence: number): number {
  const { bytes, first_seq: first, last_seq: last } = state;
  if (last < sequence) return bytes;
  return (bytes * Math.min(last - sequence, last - first + 1)) / Math.max(1, last - first + 1);
}
