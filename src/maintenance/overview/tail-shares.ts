import { ignoring } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { type CopyFinder, chooseStarts, findCopies } from "../../restore/choose/choose-starts.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { plainState } from "../../source/stream-state.ts";
import { hourMs } from "../../time/duration.ts";
import type { RepositoryFacts } from "./facts.ts";
import { judgedFacts } from "./judged-facts.ts";
import { missesBackWithin, overviewOf } from "./overview.ts";

/** Finds out how much of a stream `restore --tail` would send. It reads no messages, so a write-only key is enough. */
export class TailShares {
  readonly #repository: Repository;
  /** By stream and time of its backup. Null: it has no tail. */
  #known = new Map<string, number | null>();
  #copies: { readonly copyOf: CopyFinder; readonly atMs: number } | undefined;

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** See `RepositoryFacts.tailShares`. A stream whose record cannot be read is left out. */
  async read(facts: RepositoryFacts, now: Date): Promise<ReadonlyMap<string, number>> {
    const slow = new Set(overviewOf(judgedFacts(facts), now).streams.filter(missesBackWithin).map(keyOf));
    const needed = new Map<string, number | null>();
    const shares = new Map<string, number>();
    for (const entry of facts.streams.filter((one) => slow.has(keyOf(one)))) {
      const name = `${keyOf(entry)} ${entry.takenAt}`;
      const share = this.#known.has(name) ? this.#known.get(name) : await this.#shareOf(entry, now).catch(ignoring());
      if (share !== undefined) needed.set(name, share);
      if (typeof share === "number") shares.set(keyOf(entry), share);
    }
    this.#known = needed;
    return shares;
  }

  async #shareOf(entry: StreamEntry, now: Date): Promise<number | null> {
    const repository = this.#repository;
    // That takes the record of every stream, and new mirrors are rare.
    if (!this.#copies || now.getTime() - this.#copies.atMs > hourMs)
      this.#copies = { copyOf: await findCopies(repository), atMs: now.getTime() };
    const request = { choice: { tail: true }, copyOf: this.#copies.copyOf, isEstimate: true };
    const [state = plainState(entry)] = await chooseStarts(repository, [plainState(entry)], request);
    const { tail } = await new RepositorySource(repository, state).describe();
    return tail?.history.bytes ? tail.restored.bytes / (tail.restored.bytes + tail.history.bytes) : null;
  }
}
