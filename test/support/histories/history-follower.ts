import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { type FollowOptions, followStreams } from "../../../src/backup/follow/follow-streams.ts";
import { followText } from "../../../src/backup/follow/follow-text.ts";
import type { Session } from "../../../src/jetstream/session.ts";
import type { Repository } from "../../../src/repository/repository.ts";
import type { Conditions } from "./plan-conditions.ts";

/** Deletions are listed a little later than messages are read. */
const settledMs = 1_200;
const patienceMs = 120_000;

/** The earliest time of this host that a time of the store can mean. A bucket tells whole seconds. */
export const earliestTime = (time: string, { storeClockMs }: Conditions): number =>
  Date.parse(time) - storeClockMs - (storeClockMs === 0 ? 0 : 1_000);

/** What `relight backup --follow` does, all through a history. */
export class HistoryFollower implements AsyncDisposable {
  readonly #stop = new AbortController();
  readonly #running: Promise<unknown>;
  readonly #said: string[] = [];
  #session: Session | undefined;
  #confirmedAt = 0;
  #failure: unknown;

  constructor(repository: Repository, open: () => Promise<Session>, conditions: Conditions) {
    const { snapshotEveryMs, crowd } = conditions;
    const connect: FollowOptions["connect"] = async () => {
      if (this.#session?.api.connection.isClosed() ?? true) this.#session = await open();
      return { sessions: [this.#session as Session], unreachable: [] };
    };
    this.#running = followStreams(repository, {
      tool: "relight test",
      connect,
      snapshotEveryMs,
      signal: this.#stop.signal,
      onEvent: (event) => this.#said.push(followText(event)),
      onSnapshot: ({ snapshot }) =>
        this.#said.push(["snapshot", ...snapshot.unexpected.map(({ code }) => code)].join(" ")),
      onConfirmed: async (streams) => {
        const times = streams.map(({ at }) => earliestTime(at, conditions));
        this.#confirmedAt = streams.length > crowd ? Math.min(...times) : 0;
      },
    }).catch((error: unknown) => {
      this.#failure = error;
    });
  }

  /** Waits until the follower claims to have all that has happened so far. */
  async confirmed(): Promise<void> {
    for (const began = Date.now(); this.#confirmedAt < began + settledMs; await sleep(50)) {
      if (this.#failure) throw this.#failure;
      if (Date.now() > began + patienceMs) assert.fail(`the follower does not catch up: ${this.said()}`);
    }
  }

  /** What it has said since the last call. */
  said(): string {
    return this.#said.splice(0).join("; ");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await this.#running;
    await this.#session?.[Symbol.asyncDispose]();
  }
}
