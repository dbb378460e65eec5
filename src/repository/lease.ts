import { ignoring, isRelightError, RelightError } from "../errors.ts";
import { type Clock, systemClock } from "../system/clock.ts";
import { listOwn } from "./object-names.ts";
import type { Store, StoredObject } from "./store/store.ts";

export const leasePrefix = "leases/";

/** How long a lease lasts after it was renewed, by the store's clock. */
const lastsMs = 20_000;
/** The holder trusts the lease for a shorter time, because clocks drift. */
const reliableMs = 15_000;
/** The intervals for renewing and polling. They let another agent take over within 30 s of the holder's death. */
export const renewEveryMs = 8_000;
export const askEveryMs = 5_000;

type LeaseStore = Pick<Store, "list" | "get" | "put" | "delete" | "now">;

/**
 * Lets one process at a time do the agent's work. The writer of the highest-numbered object holds the lease until that
 * object is 20 s old. An empty object releases the lease. See RP-70 in docs/design/repository.md.
 */
export class Lease {
  readonly #store: LeaseStore;
  readonly #holder: Uint8Array;
  readonly #clock: Clock;
  /** The number of the last object that this process wrote. */
  #number = 0;
  /** The number of an object that may have been written although the store reported an error. */
  #tried = 0;
  /** The clock readings from before the last write. Undefined if this process does not hold the lease. */
  #since: readonly number[] | undefined;
  #asking: Promise<boolean> | undefined;

  /** `holder` identifies this process to people, and must be unique. */
  constructor(store: LeaseStore, holder: Uint8Array, clock = systemClock) {
    this.#store = store;
    this.#holder = holder;
    this.#clock = clock;
  }

  /** Acquires a free lease, or renews ours. Returns whether this process holds it. Throws the store's errors. */
  async ask(): Promise<boolean> {
    this.#asking ??= this.#ask().finally(() => {
      this.#asking = undefined;
    });
    return await this.#asking;
  }

  /** Call this before any write that another agent might also make. Throws LEASE_LOST and the store's errors. */
  async confirm(): Promise<void> {
    // After the host has slept, the first answer may be stale too.
    for (let attempt = 0; attempt < 3; attempt++) {
      if (this.#since === undefined) break;
      if (this.#age(this.#since) < reliableMs) return;
      await this.ask();
    }
    throw new RelightError("LEASE_LOST", "another agent works on this repository now");
  }

  /** Returns the `holder` value of the current lease, or undefined if the lease is free. */
  async holder(): Promise<Uint8Array | undefined> {
    const last = (await listOwn(this.#store, leasePrefix)).at(-1);
    if (last === undefined || last.bytes === 0) return undefined;
    return await this.#store.get(last.name).catch(() => undefined);
  }

  /** Releases the lease, so that another agent need not wait for it to expire. */
  async release(): Promise<void> {
    await this.#asking?.catch(() => {});
    if (this.#since === undefined) return;
    this.#since = undefined;
    await this.#store.put(nameOf(this.#number + 1), new Uint8Array()).catch(ignoring("OBJECT_EXISTS"));
  }

  async #ask(): Promise<boolean> {
    const began = this.#clocks();
    const found = await listOwn(this.#store, leasePrefix);
    const last = found.at(-1);
    if (last && !(await this.#isOwn(last)) && !(await this.#isOver(last))) {
      this.#since = undefined;
      return false;
    }
    this.#tried = last === undefined ? 1 : numberOf(last) + 1;
    try {
      await this.#store.put(nameOf(this.#tried), this.#holder);
    } catch (error) {
      if (!isRelightError(error, "OBJECT_EXISTS")) throw error;
      this.#since = undefined;
      return false;
    }
    this.#number = this.#tried;
    this.#since = began;
    // Keep recent objects: other agents may still try to write the numbers that follow them.
    const old = found.filter(
      ({ modified }) => Math.abs((last as StoredObject).modified.getTime() - modified.getTime()) > lastsMs,
    );
    // Best effort: the lease is ours, and only the highest number counts.
    for (const { name } of old) await this.#store.delete(name).catch(() => {});
    return true;
  }

  async #isOwn(last: StoredObject): Promise<boolean> {
    if (last.bytes === 0) return false;
    if (numberOf(last) === this.#number) return true;
    return numberOf(last) === this.#tried && Buffer.from(await this.#store.get(last.name)).equals(this.#holder);
  }

  async #isOver({ bytes, modified }: StoredObject): Promise<boolean> {
    // A lease from a clock that was ahead would otherwise last until that time.
    return bytes === 0 || Math.abs((await this.#store.now()).getTime() - modified.getTime()) >= lastsMs;
  }

  /** Both are needed: the monotonic clock stops while the host sleeps, and the wall clock can be changed. */
  #clocks(): readonly number[] {
    return [this.#clock.monotonic(), this.#clock.now()];
  }

  #age(since: readonly number[]): number {
    return Math.max(...this.#clocks().map((now, index) => now - (since[index] as number)));
  }
}

/** Names sort by number. */
const nameOf = (number: number): string => `${leasePrefix}${String(number).padStart(12, "0")}`;
const numberOf = ({ name }: StoredObject): number => Number(name.slice(leasePrefix.length));
