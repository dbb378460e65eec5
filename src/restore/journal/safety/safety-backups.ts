import { asRelightError, RelightError } from "../../../errors.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { type Context, throwIfCancelled } from "../../../system/context.ts";
import type { SavedStream } from "./saved-stream.ts";

/** One place for safety backups. Methods throw what a backup throws. */
export interface SafetyStore {
  /** Whether a second backup of a stream reads only what is new. */
  readonly isIncremental: boolean;
  /** Saves and verifies. `earlier` has the same stream a little before. `near`: the location of the restored backup. */
  save(context: Context, live: readonly StreamInfo[], request: SaveRequest): Promise<SavedStream[]>;
  /** The stream will be deleted, so nothing may remove its backup. */
  keep(saved: SavedStream): Promise<void>;
  /** A newer backup has taken the place of one that nothing names yet. */
  discard(saved: SavedStream): Promise<void>;
}

export interface SaveRequest {
  readonly earlier?: SavedStream | undefined;
  /** The location of the backup that is restored. */
  readonly near?: string | undefined;
  /** Why the store before this one was skipped. */
  readonly because?: string | undefined;
}

interface LastBackup {
  readonly info: StreamInfo;
  readonly saved: SavedStream;
  readonly store: SafetyStore;
  readonly isAhead: boolean;
  readonly isOutdated?: boolean;
}

export interface SafetyRules {
  /** Whether the next store is tried after this error. Default: no. */
  readonly passesOver?: ((error: RelightError) => boolean) | undefined;
  /** Default: every stream is. */
  readonly isWorthSavingAhead?: ((live: StreamInfo) => boolean) | undefined;
}

/** Saves the streams that a job deletes, each in the first store that takes it. */
export class SafetyBackups {
  readonly #stores: readonly SafetyStore[];
  readonly #rules: SafetyRules;
  readonly #last = new Map<string, LastBackup>();

  constructor(stores: readonly SafetyStore[], rules: SafetyRules = {}) {
    this.#stores = stores;
    this.#rules = rules;
  }

  /** Whether {@link saveAhead} shortens {@link save} also for a stream that is being written to. */
  get isIncremental(): boolean {
    return this.#stores[0]?.isIncremental ?? false;
  }

  /** Saves streams that are still open, so that their publishers wait less. */
  async saveAhead(context: Context, streams: readonly StreamInfo[], near?: string): Promise<SavedStream[]> {
    const live = streams.filter((info) => this.#rules.isWorthSavingAhead?.(info) ?? true);
    if (live.length === 0) return [];
    const { store, backups } = await this.#save(context, live, { near });
    for (const [index, info] of live.entries()) {
      this.#last.set(info.config.name, { info, saved: backups[index] as SavedStream, store, isAhead: true });
    }
    return backups;
  }

  /** Saves a blocked stream and protects the backup from removal. Reuses the last backup if nothing has changed. */
  async save(context: Context, info: StreamInfo, near?: string): Promise<SavedStream> {
    const lastOfName = this.#last.get(info.config.name);
    const last = lastOfName?.info.created === info.created ? lastOfName : undefined;
    // Another restore keeps the creation time and can end at the same counts, but with another last message.
    const fingerprint = ({ state }: StreamInfo): string =>
      `${state.last_seq} ${state.last_ts} ${state.messages} ${state.consumer_count}`;
    const isReusable = last && !last.isOutdated && fingerprint(last.info) === fingerprint(info);
    const { store, backups } = isReusable
      ? { store: last.store, backups: [last.saved] }
      : await this.#save(context, [info], { near, earlier: last?.saved });
    const saved = backups[0] as SavedStream;
    // Only an early backup may be discarded. A journal may refer to any other.
    if (last?.isAhead && last.saved !== saved) await last.store.discard(last.saved);
    await store.keep(saved);
    this.#last.set(info.config.name, { info, saved, store, isAhead: false });
    return saved;
  }

  /** The stream has changed in a way that its counts do not show, so {@link save} must not reuse its last backup. */
  outdate(stream: string): void {
    const last = this.#last.get(stream);
    if (last) this.#last.set(stream, { ...last, isOutdated: true });
  }

  /** Frees what is remembered of a stream that is done. */
  forget(stream: string): void {
    this.#last.delete(stream);
  }

  async #save(
    context: Context,
    live: readonly StreamInfo[],
    request: SaveRequest,
  ): Promise<{ readonly store: SafetyStore; readonly backups: SavedStream[] }> {
    let because: string | undefined;
    for (const [index, store] of this.#stores.entries()) {
      try {
        return { store, backups: await store.save(context, live, { ...request, because }) };
      } catch (thrown) {
        throwIfCancelled(context);
        const error = asRelightError(thrown);
        if (index === this.#stores.length - 1 || !this.#rules.passesOver?.(error)) throw thrown;
        because = error.message;
      }
    }
    throw new RelightError("INTERNAL", "no location available for the safety backup");
  }
}
