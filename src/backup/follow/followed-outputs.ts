import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { FollowedScope } from "../../repository/packs/pack-writer.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { Clock } from "../../system/clock.ts";
import { AckWatermark, type Output } from "./ack-watermark.ts";
import type { FollowedAccount } from "./followed-account.ts";
import { type FollowerState, withoutChain } from "./lagging-streams.ts";

/** A stream that cannot be read holds back the acknowledgements in other streams for this long. */
const maxWaitMs = 60_000;

/** Moves the watermark by what a follower knows of the streams in all its accounts. */
export class FollowedOutputs {
  readonly watermark = new AckWatermark();
  /** Undefined while a stream of its accounts is not followed. */
  scope: FollowedScope | undefined;
  readonly #state: FollowerState;
  readonly #clock: Clock;
  /** The streams that wait for a snapshot, by "ACCOUNT/STREAM". */
  #waiting: ReadonlyMap<string, Output> = new Map();

  constructor(state: FollowerState, clock: Clock) {
    this.#state = state;
    this.#clock = clock;
  }

  advanceWatermark(): void {
    const now = this.#clock.monotonic();
    const accounts = [...this.#state.accounts.values()];
    this.#waiting = this.#findWaiting(now);
    this.scope = this.#waiting.size === 0 ? scopeOf(accounts) : undefined;
    const hasQueues = accounts.some(({ streams }) =>
      [...streams.values()].some(({ info }) => removesAcknowledged(info.config)),
    );
    this.watermark.advance(now, [...accounts.flatMap(outputsIn), ...this.#waiting.values()], hasQueues);
  }

  /** Such a stream stops the watermark where it was. A deleted stream has no results to wait for. */
  #findWaiting(now: number): ReadonlyMap<string, Output> {
    const waiting = new Map<string, Output>();
    const newlyWaiting = { confirmedAt: this.watermark.time, waitUntil: now + maxWaitMs };
    for (const named of withoutChain(this.#state)) {
      const isDeleted = this.#state.accounts.get(named.account)?.listed.has(named.stream) === false;
      if (!isDeleted) waiting.set(keyOf(named), this.#waiting.get(keyOf(named)) ?? newlyWaiting);
    }
    return waiting;
  }
}

function scopeOf(accounts: readonly FollowedAccount[]): FollowedScope | undefined {
  const followsAll = accounts.every(({ listed, streams }) => [...listed].every((name) => streams.has(name)));
  if (!followsAll) return undefined;
  return accounts.length > 1 ? "accounts" : "account";
}

/** The chains of an account, and its list, which stands for the streams that were created since. */
function outputsIn({ standing, streams, listIntervalMs }: FollowedAccount): Output[] {
  const waitMs = listIntervalMs + maxWaitMs;
  const chains = [...streams.values()].filter(({ end }) => end === undefined);
  return [
    { confirmedAt: standing.listedAt, waitUntil: standing.listedAt + waitMs },
    ...chains.map((chain) => ({ confirmedAt: standing.sureAt(chain), waitUntil: standing.answeredAt(chain) + waitMs })),
  ];
}
