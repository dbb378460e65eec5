import { randomBytes } from "node:crypto";
import type { Repository } from "../../repository/repository.ts";
import { isUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { listOwn } from "../../repository/store/object-names.ts";
import type { StoredObject } from "../../repository/store/store.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { JournalLine } from "../pending/journal-lines.ts";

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

export interface ShardLine extends JournalLine {
  readonly account: string;
  /** Set if an earlier restore has finished the stream: what the backup of this one has. */
  readonly inherited?: { readonly messages: number; readonly lastSequence: number } | undefined;
}

/** What a shard has done since its last object. */
export interface ProgressNote {
  readonly lines: readonly ShardLine[];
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
  return { lines: notes.flatMap(({ lines }) => lines), ready: notes.flatMap(({ ready }) => ready) };
}

/** Streams that are complete within this time share an object. */
const gatherMs = 3_000;
/** A shard that works on one large stream shows this often that it lives. */
export const aliveMs = 30_000;

/** Writes what one shard does. Disposing it writes nothing. */
export class ProgressWriter implements Disposable {
  readonly #repository: Repository;
  readonly #prefix: string;
  readonly #alive = setInterval(() => this.flushSoon(0), aliveMs).unref();
  #number: number;
  #state: ShardState = "running";
  #lines: ProgressNote["lines"][number][] = [];
  #ready: ReadyStream[] = [];
  #timer: NodeJS.Timeout | undefined;
  #writing: Promise<void> = Promise.resolve();
  #next: Promise<void> | undefined;
  /** The last object, if it was only a sign of life. */
  #empty: string | undefined;

  /** `number`: that of the shard's last object. */
  constructor(repository: Repository, restore: string, index: number, number = 0) {
    this.#repository = repository;
    this.#prefix = `${restore}-shard-${index}-`;
    this.#number = number;
  }

  add({ lines = [], ready = [] }: Partial<ProgressNote>): void {
    this.#lines.push(...lines);
    this.#ready.push(...ready);
    this.flushSoon(gatherMs);
  }

  /** What the store does not take is written with the next object. */
  flushSoon(ms: number): void {
    const flush = (): void => void this.flush().catch(() => {});
    if (ms === 0) flush();
    else this.#timer ??= setTimeout(flush, ms).unref();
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

  async #write(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const note = { lines: [...this.#lines], ready: [...this.#ready] };
    const number = String(++this.#number).padStart(8, "0");
    const name = `${this.#prefix}${number}-${randomBytes(4).toString("hex")}-${this.#state}`;
    await this.#repository.writeNote(name, note);
    this.#lines = this.#lines.slice(note.lines.length);
    this.#ready = this.#ready.slice(note.ready.length);
    if (this.#empty) await this.#repository.store.delete(this.#empty).catch(() => {});
    this.#empty = note.lines.length + note.ready.length === 0 ? name : undefined;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#alive);
    clearTimeout(this.#timer);
  }
}
