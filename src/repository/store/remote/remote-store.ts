import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { RelightError } from "../../../errors.ts";
import { type Clock, systemClock } from "../../../system/clock.ts";
import { PagedListing } from "../list-pages.ts";
import {
  type ByteRange,
  objectExists,
  type Pace,
  pacedParts,
  type RenewedLocks,
  type Store,
  type StoreArchive,
  type StoredObject,
} from "../store.ts";
import type { BucketAddress } from "./bucket-address.ts";
import { RemoteBucket } from "./remote-bucket.ts";
import type { Attempt, RemoteOptions } from "./remote-connection.ts";
import { RemoteHistory } from "./remote-history.ts";
import { renewLocks } from "./remote-locks.ts";
import { type RemoteService, unlessReason } from "./remote-service.ts";

/** Stores objects in a bucket of a service that has conditional writes and consistent listings. */
export class RemoteStore implements Store {
  readonly address: string;
  readonly history: RemoteHistory;
  readonly archive: StoreArchive;
  readonly #bucket: RemoteBucket;
  readonly #clock: Clock;
  readonly #paged = new PagedListing((prefix, after) => this.#bucket.page(prefix, after).catch(this.#bucket.fail()));
  /** The last time that `now` returned, in ms. */
  #lastNow = 0;

  constructor(place: BucketAddress, connect: () => Promise<RemoteService>, options: RemoteOptions = {}) {
    this.address = place.address;
    this.#bucket = new RemoteBucket(place, connect, options);
    this.history = new RemoteHistory(this.#bucket);
    this.archive = archiveOf(this.#bucket);
    this.#clock = options.clock ?? systemClock;
  }

  async list(prefix: string, after = ""): Promise<readonly StoredObject[]> {
    const { objects } = await this.#bucket.list(prefix, { after }).catch(this.#bucket.fail());
    return objects.map(this.#bucket.stored).sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  listEnds(prefix: string, count: number): Promise<readonly StoredObject[]> {
    return this.#paged.ends(prefix, count);
  }

  lookUp(names: readonly string[]): Promise<ReadonlyMap<string, StoredObject | undefined>> {
    return this.#paged.lookUp(names);
  }

  async get(name: string, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    return await this.history.getOriginal(name, range, pace).catch(this.#bucket.fail(name));
  }

  async put(name: string, bytes: Uint8Array, pace?: Pace): Promise<void> {
    const bucket = this.#bucket;
    const md5 = createHash("md5").update(bytes).digest();
    const create = ({ service, signal, moved }: Attempt): Promise<void> => {
      const body = Readable.from(pacedParts(bytes, moved), { objectMode: false });
      return service.create(bucket.at(name).key, { body, bytes: bytes.length, md5 }, signal);
    };
    await bucket.connection
      .run(create, pace)
      .catch(async (failure: unknown) => {
        // A service may refuse to replace an object before it looks at the condition.
        unlessReason("exists", "locked", "permission")(failure);
        const there = await bucket.bytesOf(bucket.at(name)).catch(unlessReason("missing", "permission", "archived"));
        if (there === undefined) throw failure;
        // If the first response was lost, the retry finds the object that the first attempt wrote.
        if (!Buffer.from(there).equals(bytes)) throw objectExists(this, name);
      })
      .catch(bucket.fail(name));
  }

  async delete(name: string): Promise<void> {
    const bucket = this.#bucket;
    await bucket.connection
      .run(({ service, signal }) => service.delete(bucket.at(name).key, signal))
      .catch(unlessReason("missing", "locked", "permission"))
      .catch(bucket.fail());
  }

  async renewLocks(isNeeded: (object: StoredObject) => boolean, now: Date): Promise<RenewedLocks> {
    const listNeeded = async () => (await this.history.originals()).filter(isNeeded);
    return await renewLocks(this.#bucket, listNeeded, now).catch(this.#bucket.fail());
  }

  /** Takes the date of an answer. An object written for this purpose could not be deleted from a locked bucket. */
  async now(): Promise<Date> {
    const second = (await this.#bucket.list("config").catch(this.#bucket.fail())).date?.getTime();
    if (!second) throw new RelightError("STORE_FAILED", `${this.address}: the store's answers have no date`);
    // The local clock adds the fraction, so that runs within one second stay ordered.
    this.#lastNow = Math.min(Math.max(this.#clock.now(), this.#lastNow, second), second + 999);
    return new Date(this.#lastNow);
  }
}

function archiveOf(bucket: RemoteBucket): StoreArchive {
  const run = <Result>(name: string, work: (attempt: Attempt) => Promise<Result>): Promise<Result> =>
    bucket.connection.run(work).catch(bucket.fail(name));
  return {
    stateOf: ({ name, version }) =>
      run(
        name,
        async ({ service, signal }) => service.archive?.stateOf(bucket.at(name, version), signal) ?? "readable",
      ),
    thaw: ({ name, version }) =>
      run(name, async ({ service, signal }) => service.archive?.thaw(bucket.at(name, version), signal)),
  };
}
