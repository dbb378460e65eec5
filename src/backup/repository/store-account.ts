import { asRelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { unfinishedWithConsumers } from "../../jetstream/unfinished-restore.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { inParallel, inTurns, type Turns } from "../../system/in-parallel.ts";
import { type AccountStreams, accountStreams, type BackupSelection, type FailedStream } from "./account-streams.ts";
import { bytesAbove } from "./bytes-above.ts";
import type { FollowedLosses } from "./followed-losses.ts";
import { suitsBlocks } from "./read-blocks.ts";
import type { StoreContext } from "./store-context.ts";
import { type StoredInRun, storeStream } from "./store-stream.ts";

export type StreamInRun =
  | ({ readonly account: string; readonly stream: string; readonly status: "stored" } & StoredInRun)
  | FailedStream;

/** What a run did for one account. */
interface AccountInRun extends Pick<AccountStreams, "present" | "vanished" | "isLoadChecked" | "blocked" | "unlisted"> {
  readonly results: readonly StreamInRun[];
  /** Of a few streams, by "ACCOUNT/STREAM". */
  readonly raftGroups: readonly (readonly [key: string, group: string])[];
}

interface AccountOptions extends BackupSelection {
  readonly followed: FollowedLosses;
  /** Shared by all accounts, so that memory does not grow with their number. */
  readonly turns: Readonly<Record<"heavy" | "large" | "small", Turns>>;
  readonly onResult?: ((result: StreamInRun) => void) | undefined;
}

/** Streams to back up in parallel. */
const atOnce = 4;
/** Streams below this size mostly wait for round trips, so more of them run in parallel. */
const smallBytes = 256 * 1024;
const smallAtOnce = 12;
/** Beside a follower, streams with more new bytes than this take turns, as each holds its segments in memory. */
const heavyBytes = 4 * 1024 * 1024;

export const newTurns = (): AccountOptions["turns"] => ({
  heavy: inTurns(1),
  large: inTurns(atOnce),
  small: inTurns(smallAtOnce),
});

/** Stores the streams of an account. Throws what `accountStreams` throws. */
export async function storeAccount(
  context: StoreContext,
  known: ReadonlyMap<string, StreamEntry>,
  options: AccountOptions,
): Promise<AccountInRun> {
  const { account, signal } = context;
  const { streams, silent, present, vanished, isLoadChecked, blocked, unlisted } = await accountStreams(
    context,
    known,
    options,
  );
  const results: StreamInRun[] = [];
  const held: AccountInRun["blocked"][number][] = [];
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
      const entry = known.get(keyOf({ account, stream }));
      const last = entry && (await options.followed.lastBackup(context, options.listed ? undefined : info, entry));
      const stored = await storeStream(context, info, last);
      if (stored) settle({ account, stream, status: "stored", ...stored });
      // The notice of a killed restore postpones its stream for a while.
      const mayBeHeld = !options.listed && (stored?.isHeld ?? true);
      const found = mayBeHeld && (await unfinishedWithConsumers(context.session.api, info));
      if (found && found.kind === "held") held.push({ account, stream, run: found.run });
    } catch (error) {
      signal?.throwIfAborted();
      // A restore may have deleted the stream while it was read. If the store fails too, the first error says more.
      await context.restores.refresh().catch(() => {});
      if (context.restores.postpones({ account, stream })) return;
      settle({ account, stream, status: "failed", error: asRelightError(error) });
    }
  };
  const kindOf = (info: StreamInfo): keyof typeof lanes => {
    if (context.run.messages.isLean && newBytes(info) > heavyBytes) return "heavy";
    // Each snapshot takes some 20 MiB of memory, and one keeps the threads busy.
    const isNew = !known.has(keyOf({ account, stream: info.config.name }));
    if (isNew && suitsBlocks(context.session.api, info)) return "heavy";
    return info.state.bytes > smallBytes ? "large" : "small";
  };
  const lanes = { heavy: 1, large: atOnce, small: smallAtOnce };
  await Promise.all(
    [...Map.groupBy(streams, kindOf)].map(([kind, own]) =>
      inParallel(own, lanes[kind], (info) => options.turns[kind](() => store(info))),
    ),
  );
  const groups = streams.flatMap(({ config, cluster }) =>
    cluster?.raft_group ? [[keyOf({ account, stream: config.name }), cluster.raft_group] as const] : [],
  );
  return {
    results,
    raftGroups: groups.slice(0, 3),
    present,
    vanished,
    isLoadChecked,
    unlisted,
    blocked: [...blocked, ...held],
  };
}
