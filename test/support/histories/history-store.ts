import { setTimeout as sleep } from "node:timers/promises";
import { DiskStore } from "../../../src/repository/store/disk/disk-store.ts";
import { s3Store } from "../../../src/repository/store/s3/s3-store.ts";
import type { Store } from "../../../src/repository/store/store.ts";
import { Dice } from "../trials/dice.ts";
import { UnrulyS3 } from "../unruly-s3.ts";
import type { Conditions } from "./plan-conditions.ts";

/** Where the repository of a history lies: in a directory, or in a bucket if the store has to misbehave. */
export class HistoryStore implements AsyncDisposable {
  readonly store: Store;
  readonly #s3: UnrulyS3 | undefined;
  #isAway = false;

  private constructor(store: Store, s3?: UnrulyS3) {
    this.store = store;
    this.#s3 = s3;
  }

  static async start(directory: string, conditions?: Conditions): Promise<HistoryStore> {
    const { storeClockMs = 0, hangs, refusesDeletions, outageMs } = conditions ?? {};
    if (!storeClockMs && !hangs && !refusesDeletions && !outageMs) return new HistoryStore(new DiskStore(directory));
    const s3 = await UnrulyS3.start();
    const started = new HistoryStore(s3Store(`s3://${s3.bucket}`, { endpoint: s3.endpoint }), s3);
    const dice = new Dice(JSON.stringify(conditions));
    s3.clock = () => new Date(Date.now() + storeClockMs);
    if (refusesDeletions) s3.amazon.denied.add("s3:DeleteObject");
    s3.fault = ({ method, key, headers }) => {
      s3.requests.length = 0;
      if (method !== "PUT") return undefined;
      if (started.#isAway && /^(logs|packs|snapshots)\//.test(key)) return "busy";
      // A large object is given a minute.
      const isSmall = Number(headers["content-length"]) < 200_000;
      return hangs && isSmall && dice.chance(8) ? new Promise(() => {}) : undefined;
    };
    return started;
  }

  /** The store takes no backup during `work`, and for at least `ms`. It can still be read. */
  async whileAway<Result>(ms: number, work: () => Promise<Result>): Promise<Result> {
    this.#isAway = true;
    try {
      await sleep(ms);
      return await work();
    } finally {
      this.#isAway = false;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#s3?.[Symbol.asyncDispose]();
  }
}
