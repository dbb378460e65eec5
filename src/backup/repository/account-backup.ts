import { asRelightError, ignoring, type RelightError } from "../../errors.ts";
import { silentStream } from "../../jetstream/api-error.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { StreamList } from "../../jetstream/jetstream-api.ts";
import { unfinishedWithConsumers } from "../../jetstream/unfinished-restore.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { inShard } from "../../repository/snapshots/shard.ts";
import type { StoredConsumer } from "../../repository/snapshots/stream-record.ts";
import { inParallel, inTurns, type Turns } from "../../system/in-parallel.ts";
import { type SeenStream, seeStream } from "../reader/live-messages.ts";
import { suitsBlocks } from "../reader/read-blocks.ts";
import { type AccountStreams, accountStreams, type BackupSelection, type FailedStream } from "./account-streams.ts";
import { bytesAbove } from "./bytes-above.ts";
import type { FollowedLosses } from "./followed-losses.ts";
import { readIntact } from "./intact-record.ts";
import { type ReadPhase, readOrder, readPhaseOf } from "./read-order.ts";
import { readPositions } from "./read-positions.ts";
import type { StoreContext } from "./store-context.ts";
import { type StoredInRun, storeStream } from "./store-stream.ts";

export type StreamInRun =
  ({ readonly account: string; readonly stream: string; readonly status: "stored" } & StoredInRun) | FailedStream;

/** What a run did for one account. */
export interface AccountInRun
  extends Pick<AccountStreams, "present" | "vanished" | "witnesses" | "isLoadChecked" | "blocked" | "unlisted"> {
  readonly account: string;
  readonly results: readonly StreamInRun[];
  /** The Raft groups of a few streams, by "ACCOUNT/STREAM". */
  readonly raftGroups: readonly (readonly [key: string, group: string])[];
}

/** Streams are grouped by size, and each group has its own concurrency limit. */
type Lane = "heavy" | "large" | "small";

export interface AccountOptions extends BackupSelection {
  readonly followed: FollowedLosses;
  /** One semaphore per lane. All accounts share them, so that memory does not grow with their number. */
  readonly turns: Readonly<Record<Lane, Turns>>;
  readonly onResult?: ((result: StreamInRun) => void) | undefined;
}

/** How many streams are stored in parallel. Small ones mostly wait for round trips. */
const concurrency: Readonly<Record<Lane, number>> = { heavy: 1, large: 4, small: 12 };
const smallBytes = 256 * 1024;
/** In low-memory mode (`isLean`), streams with more new bytes than this are stored one at a time. */
const heavyBytes = 4 * 1024 * 1024;
/** Up to this share of an account's streams, requests by name cost less than a list. */
const maxShareByName = 0.25;

/** `parallel` limits the streams of all lanes together. */
export function newTurns(parallel = Number.POSITIVE_INFINITY): AccountOptions["turns"] {
  const overall = inTurns(parallel);
  const createLane = (lane: Lane): Turns => {
    const turns = inTurns(concurrency[lane]);
    return (work, weight) => turns(() => overall(work), weight);
  };
  return { heavy: createLane("heavy"), large: createLane("large"), small: createLane("small") };
}

/**
 * One account's part of a run. `begin` lists the streams and reads their consumers, and `store` is then called once
 * for each phase of `readOrder`. It holds no session, so the account's connection can be closed between phases.
 */
export class AccountBackup {
  readonly account: string;
  readonly present: AccountStreams["present"];
  /** A warning, if the account's streams could not be listed. */
  readonly unlisted: AccountStreams["unlisted"];
  /** Streams that were created after the first listing. */
  readonly newStreams: AccountStreams["present"][number][] = [];
  readonly #listing: AccountStreams;
  readonly #options: AccountOptions;
  /** The streams that have no result yet, by name, the largest first. */
  readonly #remaining = new Map<string, { readonly info: StreamInfo; readonly phase: ReadPhase }>();
  readonly #results: StreamInRun[] = [];
  /** Streams whose consumers an unfinished restore has paused. */
  readonly #withHeldConsumers: AccountInRun["blocked"][number][] = [];
  #hasCheckedForNewStreams = false;

  private constructor(account: string, listing: AccountStreams, options: AccountOptions) {
    this.account = account;
    this.present = listing.present;
    this.unlisted = listing.unlisted;
    this.#listing = listing;
    this.#options = options;
    for (const info of listing.streams)
      this.#remaining.set(info.config.name, { info, phase: readPhaseOf(info.config) });
  }

  /** Lists the streams and records their consumer positions in the context. Throws the errors of `accountStreams`. */
  static async begin(context: StoreContext, options: AccountOptions): Promise<AccountBackup> {
    const listing = await accountStreams(context, context.run.known, options);
    const backup = new AccountBackup(context.account, listing, options);
    for (const failure of listing.silent) backup.#addResult(failure);
    context.progress.expect(listing.streams.reduce((sum, info) => sum + newBytes(context, info), 0));
    const withConsumers = listing.streams.filter(({ state }) => state.consumer_count > 0);
    await inParallel(withConsumers, concurrency.small, (info) =>
      options.turns.small(() => backup.#attempt(context, info.config.name, () => recordPositions(context, info))),
    );
    return backup;
  }

  has(phase: ReadPhase): boolean {
    return [...this.#remaining.values()].some((stream) => stream.phase === phase);
  }

  /**
   * Stores the streams of one phase. With `isListOutdated`, it refreshes their states first, so that no stream ends before
   * the positions or phases that the run has already read. Throws CANCELLED.
   */
  async store(context: StoreContext, phase: ReadPhase, isListOutdated: boolean): Promise<void> {
    const refreshedStates = isListOutdated ? await this.#refresh(context, phase) : undefined;
    const currentState = async (info: StreamInfo): Promise<SeenStream> => {
      if (!refreshedStates) return { info, takenAt: context.started };
      return (
        refreshedStates.get(info.config.name) ??
        (await seeStream(context.session, info.config.name, context.now, context))
      );
    };
    const storeOne = (info: StreamInfo): Promise<void> =>
      this.#attempt(context, info.config.name, async () => this.#storeStream(context, await currentState(info)));
    const lanes = Map.groupBy(this.#streamsOf(phase), (info) => laneOf(context, info));
    await Promise.all(
      Array.from(lanes, ([lane, streams]) =>
        inParallel(streams, concurrency[lane], (info) => this.#options.turns[lane](() => storeOne(info))),
      ),
    );
  }

  /** Fails all streams without a result, because the account could not be reopened. */
  failRemaining(error: RelightError): void {
    for (const stream of [...this.#remaining.keys()]) this.#fail(stream, error);
  }

  get result(): AccountInRun {
    const { account } = this;
    const { streams, vanished, witnesses, isLoadChecked, blocked, unlisted } = this.#listing;
    const raftGroups = streams.flatMap(({ config, cluster }) =>
      cluster?.raft_group ? [[keyOf({ account, stream: config.name }), cluster.raft_group] as const] : [],
    );
    return {
      account,
      witnesses,
      results: this.#results,
      raftGroups: raftGroups.slice(0, 3),
      present: [...this.present, ...this.newStreams],
      vanished,
      isLoadChecked,
      unlisted,
      blocked: [...blocked, ...this.#withHeldConsumers],
    };
  }

  get #isSafetyBackup(): boolean {
    return this.#options.listed !== undefined;
  }

  #streamsOf(phase: ReadPhase): StreamInfo[] {
    return [...this.#remaining.values()].filter((stream) => stream.phase === phase).map(({ info }) => info);
  }

  /** The current states of the streams. One that is missing from the result has to be requested by itself. */
  async #refresh(context: StoreContext, phase: ReadPhase): Promise<ReadonlyMap<string, SeenStream>> {
    const { shard } = this.#options;
    // A safety backup is given its streams, and an account that failed to list is not asked again.
    const mayList = !this.#isSafetyBackup && this.unlisted === undefined;
    if (!mayList) return new Map();
    const isListCheaper = this.#streamsOf(phase).length > maxShareByName * this.present.length;
    // The first refresh lists regardless of cost, to find streams that were created while the consumers were read.
    if (this.#hasCheckedForNewStreams && !isListCheaper) return new Map();
    const takenAt = context.now();
    const list = await context.session.api.streams(inShard(this.account, shard)).catch(ignoring());
    if (list === undefined) return new Map();
    if (!this.#hasCheckedForNewStreams) this.#addNewStreams(list, phase);
    this.#hasCheckedForNewStreams = true;
    for (const stream of list.missing.filter((name) => this.#remaining.get(name)?.phase === phase))
      await this.#attempt(context, stream, () => Promise.reject(silentStream(stream, list.offline[stream])));
    return new Map(list.streams.map((info) => [info.config.name, { info, takenAt }]));
  }

  #addNewStreams({ streams }: StreamList, currentPhase: ReadPhase): void {
    const { present, vanished, isWanted } = this.#listing;
    const listedNames = new Set([...present, ...vanished].map(({ stream }) => stream));
    for (const info of streams.filter(({ config }) => !listedNames.has(config.name) && isWanted(config.name))) {
      const usualPhase = readPhaseOf(info.config);
      const hasPassed = readOrder.indexOf(usualPhase) < readOrder.indexOf(currentPhase);
      this.#remaining.set(info.config.name, { info, phase: hasPassed ? currentPhase : usualPhase });
      this.newStreams.push({ account: this.account, stream: info.config.name });
    }
  }

  async #storeStream(context: StoreContext, state: SeenStream): Promise<void> {
    const { account } = this;
    const { info } = state;
    const stream = info.config.name;
    const entry = context.run.known.get(keyOf({ account, stream }));
    // The baseline may come from a continuous backup. A safety backup's `info` predates the run, so it could be older
    // than that baseline and look like a rollback.
    const infoFromThisRun = this.#isSafetyBackup ? undefined : info;
    const baseline = entry && (await this.#options.followed.lastBackup(context, infoFromThisRun, entry));
    const stored = entry && !baseline ? undefined : await storeStream(context, state, baseline);
    this.#remaining.delete(stream);
    if (stored) this.#addResult({ account, stream, status: "stored", ...stored });

    // A killed restore may have left consumers paused. A postponed stream has no result that tells, so ask the server.
    const isPostponed = stored === undefined;
    if (!this.#isSafetyBackup && (isPostponed || stored.isHeld)) await this.#recordHeldConsumers(context, info);
  }

  async #recordHeldConsumers({ session }: StoreContext, info: StreamInfo): Promise<void> {
    const restore = await unfinishedWithConsumers(session.api, info);
    if (restore?.kind === "held")
      this.#withHeldConsumers.push({ account: this.account, stream: info.config.name, run: restore.run });
  }

  /** If the work fails, the stream is failed or postponed, and the others continue. Throws CANCELLED. */
  async #attempt({ signal, restores }: StoreContext, stream: string, work: () => Promise<void>): Promise<void> {
    signal?.throwIfAborted();
    try {
      await work();
    } catch (error) {
      signal?.throwIfAborted();
      // A restore may have deleted the stream while it was read. If the refresh fails too, report the original error.
      await restores.refresh().catch(() => {});
      if (restores.postpones({ account: this.account, stream })) this.#remaining.delete(stream);
      else this.#fail(stream, asRelightError(error));
    }
  }

  #fail(stream: string, error: RelightError): void {
    this.#remaining.delete(stream);
    this.#addResult({ account: this.account, stream, status: "failed", error });
  }

  #addResult(result: StreamInRun): void {
    this.#results.push(result);
    this.#options.onResult?.(result);
  }
}

async function recordPositions(context: StoreContext, info: StreamInfo): Promise<void> {
  const key = keyOf({ account: context.account, stream: info.config.name });
  const entry = context.run.known.get(key);
  let stored: readonly StoredConsumer[] | undefined;
  const readStored = async (): Promise<readonly StoredConsumer[]> => {
    if (stored) return stored;
    const intact = entry && (await readIntact(context.repository, entry.record, context.damaged));
    stored = intact?.record.consumers ?? [];
    return stored;
  };
  context.positions.set(key, await readPositions(context, info, readStored));
}

function newBytes({ account, run }: StoreContext, info: StreamInfo): number {
  const stream = info.config.name;
  const checkpointed = run.findPart(account, stream)?.through ?? 0;
  return bytesAbove(info, Math.max(checkpointed, run.known.get(keyOf({ account, stream }))?.lastSequence ?? 0));
}

function laneOf(context: StoreContext, info: StreamInfo): Lane {
  if (context.run.messages.isLean && newBytes(context, info) > heavyBytes) return "heavy";
  // The first backup of a large stream may use a server snapshot. That takes some 20 MiB and keeps the threads busy.
  const isNew = !context.run.known.has(keyOf({ account: context.account, stream: info.config.name }));
  if (isNew && suitsBlocks(context.session.api, info)) return "heavy";
  return info.state.bytes > smallBytes ? "large" : "small";
}
