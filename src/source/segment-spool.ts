// An undo of some keys scans the whole backup of their bucket several times: to plan, to list earlier versions, and to
// count what is still missing afterwards. With a spool, only the first scan reads the repository. The later ones see the
// same messages, so no comparison is weakened.
import type { Repository } from "../repository/repository.ts";
import type { Segment } from "../repository/snapshots/stream-record.ts";
import { ByteSpool, type Spooled } from "../system/files/byte-spool.ts";

const openSpools = new WeakMap<Repository, SegmentSpool>();

export class SegmentSpool implements AsyncDisposable {
  readonly #repository: Repository;
  readonly #spool = new ByteSpool();
  readonly #segments = new Map<string, Spooled>();

  /** Until it is disposed, `readSegments` keeps what it reads from the repository here. */
  constructor(repository: Repository) {
    this.#repository = repository;
    openSpools.set(repository, this);
  }

  static of(repository: Repository): SegmentSpool | undefined {
    return openSpools.get(repository);
  }

  async add(segment: Segment, entries: Uint8Array): Promise<void> {
    const spooled = await this.#spool.keep(entries);
    if (spooled) this.#segments.set(spoolKey(segment), spooled);
  }

  async read(segment: Segment): Promise<Uint8Array | undefined> {
    return await this.#segments.get(spoolKey(segment))?.();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (openSpools.get(this.#repository) === this) openSpools.delete(this.#repository);
    await this.#spool[Symbol.asyncDispose]();
  }
}

function spoolKey({ pack, offset }: Segment): string {
  return `${pack} ${offset}`;
}
