import type { Catalogue } from "../snapshots/catalogue.ts";
import { isInShard, type Shard } from "../snapshots/shard.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { type Checkpoint, type RunState, replacementOf, writeCheckpoint } from "./checkpoint.ts";
import { endNote } from "./end-note.ts";
import { countOf, newestProgress, noProgress, type RunProgress, type Stored } from "./run-progress.ts";

interface CheckpointsAtStart {
  readonly shard: Shard | undefined;
  /** The run's first note. */
  readonly note: string;
  readonly ofOthers: readonly Checkpoint[];
  /** What this run can use of those. */
  readonly inherited: RunProgress;
}

/**
 * The checkpoints of a run and of those before it. Progress stays until something newer of the same stream is durable,
 * whichever way its run has ended: see RP-56 and RP-68 in docs/design/repository.md.
 */
export class RunCheckpoints {
  readonly #catalogue: Catalogue;
  readonly #shard: Shard | undefined;
  readonly #inherited: RunProgress;
  #ofOthers: readonly Checkpoint[];
  /** This run's note, and the progress in it. */
  #note: string;
  #own = noProgress;
  /** The entries of this run's last snapshot. */
  #committed: readonly StreamEntry[] = [];

  constructor(catalogue: Catalogue, { shard, note, ofOthers, inherited }: CheckpointsAtStart) {
    this.#catalogue = catalogue;
    this.#shard = shard;
    this.#note = note;
    this.#ofOthers = ofOthers;
    this.#inherited = inherited;
  }

  /** What the next run would continue from, if this one ended now. */
  get kept(): RunProgress {
    return newestProgress([this.#inherited, this.#own], this.#committed);
  }

  /** Replaces the run's note. The packs must be durable. Throws the store's errors. */
  async write(state: RunState, progress: RunProgress): Promise<void> {
    const last = this.#note;
    this.#note = await writeCheckpoint(this.#catalogue, this.#shard, state, progress);
    this.#own = progress;
    await endNote(this.#catalogue, last);
    await this.#removeObsolete();
  }

  /** Call it when a snapshot is written. */
  async commit(entries: readonly StreamEntry[]): Promise<void> {
    this.#committed = entries;
    await this.#removeObsolete();
  }

  /** The part of the progress that the run has not committed. */
  uncommitted(progress = this.#own): RunProgress {
    return newestProgress([progress], this.#committed);
  }

  /** Removes the run's note, unless the next run needs it. Throws the store's errors. */
  async removeIfSpent(): Promise<void> {
    if (countOf(this.uncommitted()) === 0) await endNote(this.#catalogue, this.#note);
  }

  async #removeObsolete(): Promise<void> {
    const { entries, parts } = this.kept;
    const kept = new Set<Stored>([...entries, ...parts]);
    const isNeeded = (one: Stored): boolean => kept.has(one) || !isInShard(one, this.#shard);
    for (const checkpoint of this.#ofOthers) {
      const rest = replacementOf(checkpoint, isNeeded);
      // Best effort: a leftover note only delays prunes.
      if (rest) await this.#replace(checkpoint, rest).catch(() => {});
    }
  }

  async #replace(old: Checkpoint, progress: RunProgress): Promise<void> {
    const { shard, ended } = old;
    const others = this.#ofOthers.filter((one) => one !== old);
    if (ended !== undefined && countOf(progress) > 0) {
      const name = await writeCheckpoint(this.#catalogue, shard, { ended }, progress);
      others.push({ name, shard, ended, progress, isOpen: false });
    }
    this.#ofOthers = others;
    await endNote(this.#catalogue, old.name);
  }
}
