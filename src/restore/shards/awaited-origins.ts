import { RelightError } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { shardText } from "../../repository/snapshots/shard.ts";
import { systemClock } from "../../system/clock.ts";
import { durationWords } from "../../time/duration.ts";
import type { PlannedPart } from "./plan-parts.ts";
import { listProgress, type ReadyStream, readProgress, type ShardState } from "./shard-progress.ts";

export interface WaitOptions {
  /** How long the shard of an origin may give no sign of life. */
  readonly waitMs: number;
  /** Called once for each shard that has to be waited for. */
  readonly onWait?: ((origin: string, shard: string) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** What is known of another shard. */
interface Watched {
  after: string;
  state: ShardState | undefined;
  /** When the last news came, by `performance.now()`. */
  heardAt: number;
  /** It has written something since this shard began to look. */
  hasSpoken: boolean;
  isTold: boolean;
}

/** A shard that has failed may be about to be started again, together with this one. */
const restartMs = 20_000;
/** The store is asked about a shard at most this often. */
const lookMs = 500;

/** Follows the progress of the shards that restore the origins of this shard's copies. */
export class AwaitedOrigins {
  readonly #repository: Repository;
  readonly #restore: string;
  readonly #count: number;
  readonly #options: WaitOptions;
  readonly #ready = new Map<string, ReadyStream>();
  readonly #looks = new Map<number, Promise<Watched>>();
  readonly #shards = new Map<number, Watched>();

  /** `restore`: the start of the names of its objects. */
  constructor(repository: Repository, restore: string, count: number, options: WaitOptions) {
    this.#repository = repository;
    this.#restore = restore;
    this.#count = count;
    this.#options = options;
  }

  /** Resolves when the origin is complete. Throws SHARD_SILENT, ORIGIN_NOT_RESTORED, CANCELLED, the store's errors. */
  async wait({ key, index }: PlannedPart["awaits"][number]): Promise<ReadyStream> {
    const { waitMs, signal, onWait } = this.#options;
    const shard = shardText({ index, count: this.#count });
    const context = { origin: key, shard };
    for (let pauseMs = lookMs; ; pauseMs = Math.min(2 * pauseMs, 2_000)) {
      const watched = this.#ready.has(key) ? undefined : await this.#sharedLook(index);
      const ready = this.#ready.get(key);
      if (ready || !watched) return ready as ReadyStream;
      const silentMs = performance.now() - watched.heardAt;
      const hasEnded = watched.state === "failed" || watched.state === "done";
      if (hasEnded && (watched.hasSpoken || silentMs >= Math.min(restartMs, waitMs))) {
        throw new RelightError("ORIGIN_NOT_RESTORED", `shard ${shard} could not restore its origin ${key}`, {
          context,
        });
      }
      if (silentMs >= waitMs) {
        const what = watched.state ? "has given no sign of life" : "has not begun";
        const message = `it waits for its origin ${key}, but shard ${shard} ${what} in ${durationWords(waitMs)}`;
        throw new RelightError("SHARD_SILENT", message, { context });
      }
      if (!watched.isTold) onWait?.(key, shard);
      watched.isTold = true;
      await systemClock.sleep(pauseMs, signal);
      if (signal?.aborted) throw new RelightError("CANCELLED", "the restore was cancelled");
    }
  }

  /** Hundreds of copies may wait at once. */
  #sharedLook(index: number): Promise<Watched> {
    const looking =
      this.#looks.get(index) ??
      this.#look(index).finally(() => {
        setTimeout(() => this.#looks.delete(index), lookMs).unref();
      });
    this.#looks.set(index, looking);
    return looking;
  }

  async #look(index: number): Promise<Watched> {
    const known = this.#shards.get(index);
    const watched = known ?? {
      after: "",
      state: undefined,
      heardAt: performance.now(),
      hasSpoken: false,
      isTold: false,
    };
    this.#shards.set(index, watched);
    const names = await listProgress(this.#repository, this.#restore, index, watched.after);
    const last = names.at(-1);
    if (last === undefined) return watched;
    for (const one of (await readProgress(this.#repository, names)).ready) this.#ready.set(one.key, one);
    return Object.assign(watched, {
      after: last.name,
      state: last.state,
      heardAt: performance.now(),
      hasSpoken: !!known,
    });
  }
}
