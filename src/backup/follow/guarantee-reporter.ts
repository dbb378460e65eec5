import type { Clock } from "../../system/clock.ts";
import type { FollowedAccount, StreamPromise } from "./followed-account.ts";
import type { FollowedStream } from "./followed-stream.ts";

/** Working out the promises of thousands of streams in every second would show in the idle cost. */
const checkEveryMs = 10_000;

interface NewPromise extends StreamPromise {
  readonly account: string;
  readonly stream: string;
  readonly followed: FollowedStream;
}

/** Says what is promised for a stream: when it has caught up, and again when that is no longer true. */
export class GuaranteeReporter {
  readonly #told = new WeakMap<FollowedStream, StreamPromise>();
  readonly #clock: Clock;
  #checkedAt: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#checkedAt = clock.monotonic();
  }

  *news(accounts: ReadonlyMap<string, FollowedAccount>): Generator<NewPromise> {
    const isCheckDue = this.#clock.monotonic() >= this.#checkedAt + checkEveryMs;
    if (isCheckDue) this.#checkedAt = this.#clock.monotonic();
    for (const [account, owner] of accounts) {
      if (!owner.isConnected) continue;
      for (const [stream, followed] of owner.streams) {
        const told = this.#told.get(followed);
        if (followed.end || !followed.hasCaughtUp || (told && !isCheckDue)) continue;
        const promise = owner.promiseOf(followed);
        if (told && !differs(told, promise)) continue;
        this.#told.set(followed, promise);
        yield { account, stream, followed, ...promise };
      }
    }
  }
}

const differs = (told: StreamPromise, now: StreamPromise): boolean =>
  told.by !== now.by ||
  told.mayGetConsumer !== now.mayGetConsumer ||
  told.withinMs < now.withinMs ||
  told.sizeWithinMs < now.sizeWithinMs;
