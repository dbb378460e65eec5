import { claimName } from "../store/claims.ts";
import { deleteSpare, withoutWithdrawn } from "../store/deletions.ts";
import { listOwn } from "../store/object-names.ts";
import { type Store, type StoredObject, unlessWithheld } from "../store/store.ts";

export const leasePrefix = "leases/";
/** Claims lie apart, because released agents take every object in `leases/` for a lease. */
export const claimPrefix = "claims/";

/** How long a lease or a claim lasts after it was written, by the store's clock. */
export const lastsMs = 20_000;

/** A listing begins this many numbers before the highest one that is known. Older leases are gone by then. */
const listedBack = 10;
/** A renewal deletes at most this many objects, so that leftovers cannot delay it. */
const deleteConcurrency = 8;

/** Names sort by number. */
const digitsOf = (number: number): string => String(number).padStart(12, "0");
const numberOf = ({ name }: StoredObject): number => Number.parseInt(name.slice(name.indexOf("/") + 1), 10);

export const leaseName = (number: number): string => leasePrefix + digitsOf(number);

/** `number`: that of the lease which the writer wants to succeed. */
export const leaseClaimName = (number: number, unique: Uint8Array): string =>
  claimName(`${claimPrefix}${digitsOf(number)}-`, unique);

export interface LeaseListing {
  /** The highest number, or 0. */
  readonly number: number;
  /** The newest leases, oldest first. */
  readonly leases: readonly StoredObject[];
}

export interface HeldLease {
  readonly isRunning: boolean;
  /** When an agent last renewed or released it; RFC 3339. */
  readonly seenAt: string;
}

/** Lists and tidies leases and their claims, at a cost that does not depend on how many leases there have been. */
export class LeaseObjects {
  readonly #store: Pick<Store, "list" | "delete">;
  #highest = 0;
  /** The claims of the last listing, with their withdrawals. */
  #claims: readonly StoredObject[] = [];
  /** What waits to be deleted. */
  readonly #doomed = new Set<string>();
  /** The old leases of the last listing. A store may keep them, so each is tried only once. */
  #old = new Set<string>();

  constructor(store: Pick<Store, "list" | "delete">) {
    this.#store = store;
  }

  /** Throws the store's errors. */
  async list(): Promise<LeaseListing> {
    // A versioned bucket would otherwise go through the delete markers of all earlier leases.
    const after = this.#highest > listedBack ? leaseName(this.#highest - listedBack) : undefined;
    let leases = await listOwn(this.#store, leasePrefix, after);
    // The highest lease is never deleted, unless somebody has emptied or replaced the folder.
    if (after !== undefined && leases.length === 0) leases = await listOwn(this.#store, leasePrefix);
    const last = leases.at(-1);
    const number = last === undefined ? 0 : numberOf(last);
    // The numbers have begun again, so the names that wait to be deleted may come back.
    if (number < this.#highest) this.#doomed.clear();
    this.#highest = number;
    return { number, leases };
  }

  /** Undefined if no agent has had the lease, or it may not be listed. `now`: by the store's clock. Throws like `list`. */
  async lastHeld(now: Date): Promise<HeldLease | undefined> {
    const last = (await this.list().catch(unlessWithheld))?.leases.at(-1);
    if (last === undefined) return undefined;
    const isRunning = last.bytes > 0 && Math.abs(Number(now) - Number(last.modified)) < lastsMs;
    return { isRunning, seenAt: last.modified.toISOString() };
  }

  /** Lists the open claims that may lead to the lease `number` or a higher one. Throws the store's errors. */
  async claimsFor(number: number): Promise<readonly StoredObject[]> {
    this.#claims = await listOwn(this.#store, claimPrefix);
    return withoutWithdrawn(this.#claims).filter((claim) => numberOf(claim) + 2 >= number);
  }

  /** Only the holder calls it, with the listing from before its write. Best effort: only the highest number counts. */
  async deleteOld({ leases }: LeaseListing): Promise<void> {
    // Keep recent leases: other agents may still try to write the numbers that follow them.
    const newest = Number(leases.at(-1)?.modified);
    const old = leases.filter(({ modified }) => Math.abs(newest - Number(modified)) > lastsMs).map(({ name }) => name);
    // The claims that we saw while we took the lease count until we have written a number that they cannot lead to.
    const isPast = (claim: StoredObject): boolean => numberOf(claim) + 2 <= this.#highest;
    for (const { name } of this.#claims.filter(isPast)) this.#doomed.add(name);
    this.#claims = this.#claims.filter((claim) => !isPast(claim));
    for (const name of old) if (!this.#old.has(name)) this.#doomed.add(name);
    this.#old = new Set(old);
    const names = [...this.#doomed].slice(0, deleteConcurrency);
    for (const name of names) this.#doomed.delete(name);
    await Promise.allSettled(names.map((name) => this.#store.delete(name)));
  }
}

/** An agent tries each of its old leases only once, so one of this age was locked at that time. */
const leftMs = 3_600_000;

/** Deletes the leases that agents had to leave, as far as the store lets it. Throws the store's errors. */
export async function deleteLeftLeases(store: Pick<Store, "list" | "delete">): Promise<void> {
  const leases = await listOwn(store, leasePrefix);
  const newest = Number(leases.at(-1)?.modified);
  const left = leases.slice(0, -listedBack).filter(({ modified }) => newest - Number(modified) > leftMs);
  await deleteSpare(store, left);
}
