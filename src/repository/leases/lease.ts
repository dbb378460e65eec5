import { ignoring, RelightError } from "../../errors.ts";
import { type Clock, systemClock } from "../../system/clock.ts";
import { winClaim, withdrawClaim } from "../store/claims.ts";
import { putBrief, type Store, type StoredObject } from "../store/store.ts";
import { type LeaseListing, LeaseObjects, lastsMs, leaseClaimName, leaseName } from "./lease-objects.ts";

/** The holder trusts the lease for a shorter time, because clocks drift. */
const reliableMs = 15_000;
/** The intervals for renewing and polling. They let another agent take over within 30 s of the holder's death. */
export const renewEveryMs = 8_000;
const askEveryMs = 5_000;
const soonMs = 500;
/** So many claims in a row may fail before the agent slows down: the store may refuse every write. */
const quickClaims = 3;
/** Nobody takes over a lease that its holder trusts, so this many renewals in a row do without a listing. */
const unlistedRenewals = 3;

type LeaseStore = Pick<Store, "list" | "get" | "put" | "putBrief" | "delete" | "now">;

/** Readings of the local clocks. */
type Moment = readonly number[];

/** "late": the store was slow or this process has slept, so another agent may have taken the lease meanwhile. */
type Outcome = "held" | "taken" | "late";

/**
 * Lets one process at a time do the agent's work. The writer of the highest-numbered object holds the lease until that
 * object is 20 s old. An empty object releases the lease. The store need not refuse to overwrite:
 * docs/design/repository.md gives the proof.
 */
export class Lease {
  readonly #store: LeaseStore;
  readonly #objects: LeaseObjects;
  readonly #holder: Uint8Array;
  readonly #clock: Clock;
  /** The number of the last lease that this process held. */
  #number = 0;
  /** The number of its last write, which may have been too late, or may have succeeded despite an error. */
  #tried = 0;
  /** A moment before the write of `#number`. Undefined if this process does not hold the lease. */
  #since: Moment | undefined;
  /** Its last claim, and how many it has made. */
  #claim = "";
  #claims = 0;
  #failedClaims = 0;
  /** The last listing: when it began, the highest number, and a moment before that number was written, if known. */
  #seen: { readonly at: Moment; readonly number: number; readonly before: Moment | undefined } | undefined;
  /** How many more renewals need no listing. */
  #unlisted = 0;
  #asking: Promise<boolean> | undefined;
  #waitMs = askEveryMs;

  /** `holder` identifies this process to people, and must be unique. */
  constructor(store: LeaseStore, holder: Uint8Array, clock = systemClock) {
    this.#store = store;
    this.#objects = new LeaseObjects(store);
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

  /** How long a process that has not got the lease should wait before it asks again. */
  get waitMs(): number {
    return this.#waitMs;
  }

  /** Call this before any write that another agent might also make. Throws LEASE_LOST and the store's errors. */
  async confirm(): Promise<void> {
    // After the host has slept, the first answer may be stale too.
    for (let attempt = 0; attempt < 3; attempt++) {
      if (this.#since === undefined) break;
      if (this.#isReliable(this.#since)) return;
      await this.ask();
    }
    throw new RelightError("LEASE_LOST", "another agent has taken over this repository");
  }

  /** Returns the `holder` value of the current lease, or undefined if the lease is free. */
  async holder(): Promise<Uint8Array | undefined> {
    const last = (await this.#objects.list()).leases.at(-1);
    if (last === undefined || last.bytes === 0) return undefined;
    return await this.#store.get(last.name).catch(() => undefined);
  }

  /** Releases the lease, so that another agent need not wait for it to expire. */
  async release(): Promise<void> {
    await this.#asking?.catch(() => {});
    if (this.#since === undefined) return;
    this.#since = undefined;
    await putBrief(this.#store, leaseName(this.#number + 1), new Uint8Array()).catch(ignoring("OBJECT_EXISTS"));
  }

  async #ask(): Promise<boolean> {
    this.#waitMs = askEveryMs;
    if (await this.#renewUnlisted()) return true;
    for (let attempt = 0; attempt < 3; attempt++) {
      const began = this.#clocks();
      const listing = await this.#objects.list();
      const { number } = listing;
      const seen = this.#seen;
      this.#seen = { at: began, number, before: seen?.number === number ? seen.before : seen?.at };
      const isOwn = number === this.#number || number === this.#tried;
      const since = isOwn && this.#isReliable(this.#since) ? this.#since : undefined;
      const outcome = since ? await this.#renew(number, since, began) : await this.#take(listing);
      if (outcome === "late") continue;
      if (outcome === "taken") {
        this.#since = undefined;
        return false;
      }
      // The first renewal always lists: the folder may have been emptied under a holder that still works.
      this.#unlisted = since ? unlistedRenewals : 0;
      await this.#objects.deleteOld(listing);
      return true;
    }
    throw new RelightError(
      "STORE_FAILED",
      "cannot renew the agent's lease: the storage backend is responding too slowly",
      {
        hint: "Check the network connection and the load on this host and the storage backend.",
      },
    );
  }

  /** After anything but a plain success, the listing has to decide. */
  async #renewUnlisted(): Promise<boolean> {
    const left = this.#unlisted;
    const since = this.#since;
    this.#unlisted = 0;
    if (left === 0 || since === undefined || !this.#isReliable(since)) return false;
    const outcome = await this.#renew(this.#number, since, this.#clocks());
    if (outcome === "taken") this.#since = undefined;
    if (outcome === "held") this.#unlisted = left - 1;
    return outcome === "held";
  }

  /** Nobody claims a lease before it is over, so a write that ends in time needs no claim. */
  async #renew(number: number, since: Moment, began: Moment): Promise<Outcome> {
    if (!(await this.#write(number + 1))) return "taken";
    return this.#isReliable(since) ? this.#hold(began) : "late";
  }

  async #take(listing: LeaseListing): Promise<Outcome> {
    if (!(await this.#isFree(listing))) return "taken";
    const { number } = listing;
    const began = this.#clocks();
    const name = leaseClaimName(number, Buffer.concat([this.#holder, Buffer.from(` ${this.#claims++}`)]));
    const own = [name, this.#claim];
    this.#claim = name;
    const rivals = async (): Promise<readonly StoredObject[] | undefined> => {
      const claims = (await this.#objects.claimsFor(number)).filter((claim) => !own.includes(claim.name));
      const live = await this.#live(claims);
      // This comes last: the writer of a claim that is over or deleted may have got the lease meanwhile.
      return (await this.#objects.list()).number === number ? live : undefined;
    };
    const isWon = await winClaim(this.#store, { name, content: this.#holder, rivals }, this.#clock).catch((error) => {
      // Nobody works until a claim wins.
      if (++this.#failedClaims <= quickClaims) this.#waitMs = soonMs;
      throw error;
    });
    this.#failedClaims = 0;
    if (!isWon) return "taken";
    let outcome: Outcome | undefined;
    try {
      // The store has just worked, so it is worth trying again soon after an error.
      this.#waitMs = soonMs;
      outcome = await this.#succeed(number, began);
      return outcome;
    } finally {
      // Best effort: the claim also ends by itself.
      if (outcome !== "held") await withdrawClaim(this.#store, name).catch(() => {});
    }
  }

  /** Writes two numbers. Only the second one counts, because a late write of the last holder may still replace the first. */
  async #succeed(number: number, began: Moment): Promise<Outcome> {
    for (const next of [number + 1, number + 2]) {
      if (!this.#isReliable(began)) return "late";
      if (!(await this.#write(next))) return "taken";
    }
    return this.#isReliable(began) ? this.#hold(began) : "late";
  }

  /** Returns false if the store says that another agent was first. */
  async #write(number: number): Promise<boolean> {
    this.#tried = number;
    const written = putBrief(this.#store, leaseName(number), this.#holder);
    return (await written.then(() => true, ignoring("OBJECT_EXISTS"))) ?? false;
  }

  #hold(since: Moment): "held" {
    this.#number = this.#tried;
    this.#since = since;
    return "held";
  }

  /** Whether the highest lease is released, over, or our own. */
  async #isFree({ leases, number }: LeaseListing): Promise<boolean> {
    const last = leases.at(-1);
    if (last === undefined || last.bytes === 0) return true;
    const mayBeOwn = number === this.#number || number === this.#tried;
    if (mayBeOwn && Buffer.from(await this.#store.get(last.name)).equals(this.#holder)) return true;
    // Reading the store's clock takes a write. A lease that has only just appeared cannot be over.
    if (this.#isReliable(this.#seen?.before)) return false;
    return (await this.#live([last])).length === 0;
  }

  async #live(objects: readonly StoredObject[]): Promise<readonly StoredObject[]> {
    if (objects.length === 0) return objects;
    const now = (await this.#store.now()).getTime();
    // An object from a clock that was ahead would otherwise last until that time.
    const leftMs = ({ modified }: StoredObject): number => lastsMs - Math.abs(now - modified.getTime());
    const live = objects.filter((object) => leftMs(object) > 0);
    if (live.length > 0) this.#waitMs = Math.min(askEveryMs, Math.max(soonMs, ...live.map(leftMs)));
    return live;
  }

  #isReliable(since: Moment | undefined): boolean {
    return since !== undefined && this.#age(since) < reliableMs;
  }

  /** Both are needed: the monotonic clock stops while the host sleeps, and the wall clock can be changed. */
  #clocks(): Moment {
    return [this.#clock.monotonic(), this.#clock.now()];
  }

  #age(since: Moment): number {
    return Math.max(...this.#clocks().map((now, index) => now - (since[index] as number)));
  }
}
