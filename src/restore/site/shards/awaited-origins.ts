import { RelightError } from "../../../errors.ts";
import type { Repository } from "../../../repository/repository.ts";
import { shardText } from "../../../repository/snapshots/shard.ts";
import { clockOf, type EventContext } from "../../../system/context.ts";
import { type Patience, until } from "../../../system/until.ts";
import { durationWords } from "../../../time/duration.ts";
import { listProgress, type ReadyStream, readProgress, type ShardState } from "../../journal/progress-objects.ts";
import type { PlannedPart } from "./plan-parts.ts";

/** Told once for each shard that has to be waited for. */
export interface AwaitEvent {
  readonly kind: "awaits";
  readonly origin: string;
  readonly shard: string;
}

export interface AwaitedShards {
  /** The start of the names of their objects. */
  readonly restore: string;
  readonly count: number;
  /** How long the shard of an origin may give no sign of life. */
  readonly waitMs: number;
}

/** What is known of another shard. */
interface Watched {
  after: string;
  state: ShardState | undefined;
  /** When the last news came, by the monotonic clock. */
  heardAt: number;
  /** It has written something since this shard began to look. */
  hasSpoken: boolean;
  isTold: boolean;
}

/** A shard that has failed may be about to be started again, together with this one. */
const restartMs = 20_000;
/** The store is asked about a shard at most this often. */
const lookMs = 500;
/** The wait ends only with the silence of the other shard. */
const patience: Patience = { withinMs: Number.POSITIVE_INFINITY, everyMs: lookMs, longestPauseMs: 2_000 };

/** Follows the progress of the shards that restore the origins of this shard's copies. */
export class AwaitedOrigins {
  readonly #repository: Repository;
  readonly #context: EventContext<AwaitEvent>;
  readonly #others: AwaitedShards;
  readonly #ready = new Map<string, ReadyStream>();
  readonly #looks = new Map<number, Promise<Watched>>();
  readonly #shards = new Map<number, Watched>();

  constructor(context: EventContext<AwaitEvent>, repository: Repository, others: AwaitedShards) {
    this.#context = context;
    this.#repository = repository;
    this.#others = others;
  }

  /** Resolves when the origin is complete. Throws SHARD_SILENT, ORIGIN_NOT_RESTORED, CANCELLED, the store's errors. */
  async wait(origin: PlannedPart["awaits"][number]): Promise<ReadyStream> {
    return (await until(this.#context, patience, () => this.#ifReady(origin))) as ReadyStream;
  }

  async #ifReady({ key, index }: PlannedPart["awaits"][number]): Promise<ReadyStream | undefined> {
    const watched = this.#ready.has(key) ? undefined : await this.#sharedLook(index);
    if (!watched || this.#ready.has(key)) return this.#ready.get(key);
    const { waitMs, count } = this.#others;
    const shard = shardText({ index, count });
    const context = { origin: key, shard };
    const silentMs = clockOf(this.#context).monotonic() - watched.heardAt;
    const hasEnded = watched.state === "failed" || watched.state === "done";
    if (hasEnded && (watched.hasSpoken || silentMs >= Math.min(restartMs, waitMs))) {
      throw new RelightError("ORIGIN_NOT_RESTORED", `shard ${shard} failed to restore origin stream ${key}`, {
        context,
      });
    }
    if (silentMs >= waitMs) {
      const what = watched.state ? "has not responded" : "has not started";
      const message = `timed out after ${durationWords(waitMs)} waiting for origin stream ${key}. Shard ${shard} ${what}`;
      throw new RelightError("SHARD_SILENT", message, { context });
    }
    if (!watched.isTold) this.#context.onEvent?.({ kind: "awaits", origin: key, shard });
    watched.isTold = true;
    return undefined;
  }

  /** Hundreds of copies may wait at once. */
  #sharedLook(index: number): Promise<Watched> {
    const looking =
      this.#looks.get(index) ??
      this.#look(index).finally(() => {
        clockOf(this.#context).after(lookMs, () => this.#looks.delete(index), { inBackground: true });
      });
    this.#looks.set(index, looking);
    return looking;
  }

  async #look(index: number): Promise<Watched> {
    const known = this.#shards.get(index);
    const watched = known ?? {
      after: "",
      state: undefined,
      heardAt: clockOf(this.#context).monotonic(),
      hasSpoken: false,
      isTold: false,
    };
    this.#shards.set(index, watched);
    const names = await listProgress(this.#repository, this.#others.restore, index, watched.after);
    const last = names.at(-1);
    if (last === undefined) return watched;
    for (const one of (await readProgress(this.#repository, names)).ready) this.#ready.set(one.key, one);
    return Object.assign(watched, {
      after: last.name,
      state: last.state,
      heardAt: clockOf(this.#context).monotonic(),
      hasSpoken: !!known,
    });
  }
}
