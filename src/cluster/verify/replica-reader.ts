import { batchBytes, type Fetched, type ReplicaAccess, UnreadableReplica } from "./replica-access.ts";

export interface ReplicaReaderOptions {
  readonly server: string;
  /** The reader disposes of it. */
  readonly access: ReplicaAccess;
  /** The range to read. Both ends are inclusive. */
  readonly from: number;
  readonly through: number;
  /** The average size of a message. It determines the batch size. */
  readonly averageBytes: number;
}

/** The next part of a replica. */
export interface ReplicaPart {
  readonly sequences: readonly number[];
  readonly digests: readonly number[];
  readonly bytes: number;
  /** The part ends here. Sequences up to this one that are not in `sequences` were not delivered. */
  readonly upTo: number;
  /** A range where the server delivered nothing although it should have. Both ends are inclusive. */
  readonly hole: readonly [first: number, last: number] | null;
}

/** The most messages of one request. */
const batchMessages = 1_000;
/** The most holes that are measured, since each may take about forty requests. Reading ends after that. */
const holesMeasured = 32;
/** How often the access is renewed if nobody answers, for example after a restart of the server. */
const renewals = 5;

/**
 * Reads a range of one replica. A damaged block makes the server stop and report that nothing is pending. The reader
 * then searches for the sequence where the server continues.
 *
 * Throws {@link UnreadableReplica}, CANCELLED, and what the API throws. The owner must dispose of it.
 */
export class ReplicaReader implements AsyncDisposable {
  readonly #options: ReplicaReaderOptions;
  readonly #batch: number;
  #next: number;
  #renewals = 0;
  #holes = 0;

  constructor(options: ReplicaReaderOptions) {
    this.#options = options;
    this.#next = options.from;
    this.#batch = Math.max(1, Math.min(batchMessages, Math.floor(batchBytes / Math.max(1, options.averageBytes))));
  }

  get server(): string {
    return this.#options.server;
  }

  get done(): boolean {
    return this.#next > this.#options.through;
  }

  /** Reads the next part. `upTo` always advances. */
  async read(): Promise<ReplicaPart> {
    const { through } = this.#options;
    for (;;) {
      const fetched = await this.#fetch();
      const last = fetched.sequences.at(-1);
      if (last !== undefined) {
        this.#next = last + 1;
        return this.#part(fetched, Math.min(last, through), null);
      }
      const hole = await this.#measureHole();
      if (hole === null) continue;
      this.#next = hole[1] + 1;
      return this.#part(fetched, hole[1], hole);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#options.access[Symbol.asyncDispose]();
  }

  /** Leaves out messages that were published since the range was chosen. */
  #part({ sequences, digests, bytes }: Fetched, upTo: number, hole: ReplicaPart["hole"]): ReplicaPart {
    const { through } = this.#options;
    let end = sequences.length;
    while (end > 0 && (sequences[end - 1] ?? 0) > through) end--;
    return { sequences: sequences.slice(0, end), digests: digests.slice(0, end), bytes, upTo, hole };
  }

  /** Fetches messages, and renews the access if nobody answers. */
  async #fetch(): Promise<Fetched> {
    const { access } = this.#options;
    let batch = this.#batch;
    let silent = false;
    for (;;) {
      const fetched = await access.fetch(this.#next, batch);
      if (fetched.sequences.length > 0 || fetched.end === "empty") return fetched;
      if (fetched.end === "large") {
        batch = 1;
        continue;
      }
      // A busy disk can cause silence once. After that it counts as damage.
      if (fetched.end === "silent" && silent) return fetched;
      silent = fetched.end === "silent";
      this.#renewals++;
      await access.renew();
      if (this.#renewals > renewals) throw unanswered(this.#next);
    }
  }

  /**
   * Measures the gap from where the server stopped to where it continues. Returns the rest of the range if it never
   * does, and null if there is no gap. Doubles the step until something is readable, then bisects. Readable messages
   * between two damaged places may be missed.
   */
  async #measureHole(): Promise<readonly [number, number] | null> {
    const { through } = this.#options;
    const first = this.#next;
    this.#holes++;
    if (this.#holes > holesMeasured) {
      throw new UnreadableReplica(
        "lost",
        `the replica stalled ${this.#holes} times, most recently at sequence ${first}`,
      );
    }
    if (await this.#givesFrom(first)) return null;
    let bad = first;
    let good: number | undefined;
    for (let step = 1; good === undefined; step *= 2) {
      const at = first + step;
      if (at > through) break;
      if (await this.#givesFrom(at)) good = at;
      else bad = at;
    }
    if (good === undefined) {
      // The last step went past the end. There may still be something readable before it.
      if (bad === through || !(await this.#givesFrom(through))) return [first, through];
      good = through;
    }
    while (good - bad > 1) {
      const middle = Math.floor((bad + good) / 2);
      if (await this.#givesFrom(middle)) good = middle;
      else bad = middle;
    }
    await this.#options.access.renew();
    return [first, good - 1];
  }

  /** Whether the replica delivers a message of the range, starting at this sequence. */
  async #givesFrom(sequence: number): Promise<boolean> {
    const { access, through } = this.#options;
    await access.renew();
    const { sequences, end } = await access.fetch(sequence, 1);
    if (end === "gone" && sequences.length === 0) throw unanswered(sequence);
    return (sequences[0] ?? Number.POSITIVE_INFINITY) <= through;
  }
}

const unanswered = (sequence: number): UnreadableReplica =>
  new UnreadableReplica("lost", `the replica stopped responding at sequence ${sequence}`);
