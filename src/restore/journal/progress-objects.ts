import { randomBytes } from "node:crypto";
import type { Repository } from "../../repository/repository.ts";
import { isUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { listOwn } from "../../repository/store/object-names.ts";
import type { StoredObject } from "../../repository/store/store.ts";
import type { Clock } from "../../system/clock.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { LineWriter, RunHead } from "./run-place.ts";
import type { StreamLine } from "./stream-line.ts";

/** "stopped": another try may succeed. "failed": it cannot, until a person has changed something. */
export type ShardState = "running" | "stopped" | "failed" | "done";

/** A stream that is complete on the server. */
export interface ReadyStream {
  /** "ACCOUNT/STREAM" in the backup. */
  readonly key: string;
  /** The last sequence that its backup gave it. Undefined: it was there already. */
  readonly lastSequence?: number | undefined;
  /** Undefined for a stream that was left alone, whatever it has. */
  readonly onServer?: OnServer | undefined;
}

/** How a later run recognises a stream that has all of its backup. */
export interface OnServer {
  /** Set if the restore has several. */
  readonly account?: string | undefined;
  readonly name: string;
  /** Set if this restore has made it. */
  readonly created?: string | undefined;
}

/** What a shard has done since its last object. */
export interface ProgressNote {
  /** Only in the first object of a run without shards. Shards have a plan instead. */
  readonly head?: RunHead | undefined;
  readonly lines: readonly StreamLine[];
  readonly ready: readonly ReadyStream[];
}

export interface ProgressName extends StoredObject {
  readonly index: number;
  readonly number: number;
  readonly state: ShardState;
}

/** The progress objects among those of one restore, in the order of writing for each shard. Pure. */
export const progressNames = (objects: readonly StoredObject[]): ProgressName[] =>
  objects.flatMap((object) => {
    const [, index, number, state] = /-shard-(\d+)-(\d+)-[0-9a-f]+-([a-z]+)$/.exec(object.name) ?? [];
    return state ? [{ ...object, index: Number(index), number: Number(number), state: state as ShardState }] : [];
  });

/** Lists a shard's objects. `restore`: the start of the names of one restore. Throws the store's errors. */
export async function listProgress(
  { store }: Repository,
  restore: string,
  index: number,
  after = "",
): Promise<ProgressName[]> {
  const listed = await listOwn(store, `${restore}-shard-${index}-`, after || undefined);
  return progressNames(listed).filter(({ name }) => name > after);
}

/** What cannot be read is left out: the server then decides what is complete. Throws the store's errors. */
export async function readProgress(repository: Repository, names: readonly ProgressName[]): Promise<ProgressNote> {
  const read = ({ name }: ProgressName): Promise<unknown> =>
    repository.readNote(name).catch((error: unknown) => {
      if (!isUnreadable(error)) throw error;
      return { lines: [], ready: [] };
    });
  const notes = (await Array.fromAsync(readAhead(names, 8, read))) as ProgressNote[];
  return {
    head: notes[0]?.head,
    lines: notes.flatMap(({ lines }) => lines),
    ready: notes.flatMap(({ ready }) => ready),
  };
}

/** Streams that are complete within this time share an object. */
const gatherMs = 3_000;
/** A shard that works on one large stream shows this often that it lives. */
const aliveMs = 30_000;
/** Streams are noted as begun this many at a time, so that few wait for the store. */
const notedAhead = 32;

/** Whose objects a writer adds to. */
export interface ProgressPlace {
  /** The start of the names of one restore. */
  readonly restore: string;
  readonly index: number;
  /** That of the shard's last object. */
  readonly number?: number | undefined;
}

/** Writes what one shard does. Disposing it writes nothing. */
export class ProgressWriter implements Disposable {
  readonly #clock: Clock;
  readonly #repository: Repository;
  readonly #prefix: string;
  readonly #stopAlive: () => void;
  readonly #written = new Set<string>();
  #number: number;
  #state: ShardState = "running";
  #head: RunHead | undefined;
  #lines: StreamLine[] = [];
  #ready: ReadyStream[] = [];
  #stopTimer: (() => void) | undefined;
  #writing: Promise<void> = Promise.resolve();
  #next: Promise<void> | undefined;
  /** The last object, if it was only a sign of life. */
  #empty: string | undefined;

  constructor(context: Context, repository: Repository, { restore, index, number = 0 }: ProgressPlace) {
    this.#clock = clockOf(context);
    this.#repository = repository;
    this.#prefix = `${restore}-shard-${index}-`;
    this.#number = number;
    this.#stopAlive = this.#clock.every(aliveMs, () => this.flushSoon(0));
  }

  add({ head, lines = [], ready = [] }: Partial<ProgressNote>): void {
    this.#head ??= head;
    this.#lines = this.#lines.concat(lines);
    this.#ready.push(...ready);
    this.flushSoon(gatherMs);
  }

  /** `account`: what the backup of a shard calls the account of the lines. */
  lineWriter(account?: string): LineWriter {
    const add = (lines: readonly StreamLine[]): void =>
      this.add({ lines: lines.map((line) => ({ ...line, account })) });
    return {
      ahead: notedAhead,
      add,
      write: (lines) => {
        add(lines);
        return this.flush();
      },
    };
  }

  /** What the store does not take is written with the next object. */
  flushSoon(ms: number): void {
    const flush = (): void => void this.flush().catch(() => {});
    if (ms === 0) flush();
    else this.#stopTimer ??= this.#clock.after(ms, flush, { inBackground: true });
  }

  /** Makes all that was added durable. Calls that come during a write share the next one. Throws the store's errors. */
  flush(state = this.#state): Promise<void> {
    this.#state = state;
    const begin = (): Promise<void> => {
      this.#next = undefined;
      this.#writing = this.#write();
      return this.#writing;
    };
    this.#next ??= this.#writing.then(begin, begin);
    return this.#next;
  }

  /** Disposes it, and waits for the writes that are under way. Returns the names of its objects, oldest first. */
  async close(): Promise<readonly string[]> {
    this[Symbol.dispose]();
    await (this.#next ?? this.#writing).catch(() => {});
    return [...this.#written];
  }

  async #write(): Promise<void> {
    this.#stopTimer?.();
    this.#stopTimer = undefined;
    const note: ProgressNote = { head: this.#head, lines: [...this.#lines], ready: [...this.#ready] };
    const number = String(++this.#number).padStart(8, "0");
    const name = `${this.#prefix}${number}-${randomBytes(4).toString("hex")}-${this.#state}`;
    await this.#repository.writeNote(name, note);
    this.#written.add(name);
    this.#head = undefined;
    this.#lines = this.#lines.slice(note.lines.length);
    this.#ready = this.#ready.slice(note.ready.length);
    if (this.#empty) {
      await this.#repository.store.delete(this.#empty).catch(() => {});
      this.#written.delete(this.#empty);
    }
    this.#empty = !note.head && note.lines.length + note.ready.length === 0 ? name : undefined;
  }

  [Symbol.dispose](): void {
    this.#stopAlive();
    this.#stopTimer?.();
  }
}
