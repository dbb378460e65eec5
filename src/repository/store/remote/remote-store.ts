import { createHash, randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import { isRelightError, RelightError } from "../../../errors.ts";
import type { Clock } from "../../../system/clock.ts";
import { clockOf } from "../../../system/context.ts";
import type { BucketRules } from "../bucket-rules.ts";
import { deleteSpare, tryDelete } from "../deletions.ts";
import { PagedListing } from "../list-pages.ts";
import {
  type ByteRange,
  deletionRefused,
  isDated,
  objectExists,
  type Pace,
  pacedParts,
  type RenewedLocks,
  type Store,
  type StoreArchive,
  type StoredObject,
} from "../store.ts";
import { RecentChanges } from "./recent-changes.ts";
import { RemoteBucket } from "./remote-bucket.ts";
import type { RemoteOptions } from "./remote-connection.ts";
import { RemoteHistory } from "./remote-history.ts";
import { renewLocks } from "./remote-locks.ts";
import { type ArchivedObject, type Purpose, RemoteFailure, type RemotePlace, unlessReason } from "./remote-service.ts";
import type { Attempt } from "./watched-attempt.ts";

/** The prefix of objects that are written only to read the store's clock. */
const clockPrefix = "clock-";

/** Stores objects in a bucket of S3, Azure or Google Cloud. The service's client is loaded on first use. */
export class RemoteStore implements Store {
  readonly address: string;
  readonly history: RemoteHistory;
  readonly archive: StoreArchive;
  readonly #place: RemotePlace;
  readonly #bucket: RemoteBucket;
  readonly #clock: Clock;
  readonly #paged: PagedListing;
  readonly #recent: RecentChanges | undefined;
  /** The last time that `now` returned, in ms. */
  #lastNow = 0;

  constructor(place: RemotePlace, options: RemoteOptions = {}) {
    const bucket = new RemoteBucket(place, options);
    this.address = place.address;
    this.history = new RemoteHistory(bucket);
    this.archive = archiveOf(bucket);
    this.#place = place;
    this.#bucket = bucket;
    this.#clock = clockOf(options);
    this.#paged = new PagedListing((prefix, after) => bucket.page(prefix, after).catch(bucket.fail()), this.#clock);
    this.#recent = place.listsLate ? new RecentChanges((name) => this.#find(name), this.#clock) : undefined;
  }

  async list(prefix: string, after = ""): Promise<readonly StoredObject[]> {
    const { objects } = await this.#bucket.list(prefix, after).catch(this.#bucket.fail());
    return await this.#corrected(objects.map(this.#bucket.stored), (name) => name.startsWith(prefix) && name > after);
  }

  async listEnds(prefix: string, count: number): Promise<readonly StoredObject[]> {
    const listed = await this.#paged.ends(prefix, count);
    const from = listed.filter(({ name }) => isDated(name, prefix)).at(-count)?.name ?? "";
    return await this.#corrected(listed, (name) => name.startsWith(prefix) && name > from);
  }

  async lookUp(names: readonly string[]): Promise<ReadonlyMap<string, StoredObject | undefined>> {
    if (names.length === 1) return new Map([[names[0] as string, await this.#find(names[0] as string)]]);
    const asked = await this.#paged.lookUp(names);
    const listed = [...asked.values()].filter((object) => object !== undefined);
    const found = new Map((await this.#corrected(listed, (name) => asked.has(name))).map((one) => [one.name, one]));
    return new Map([...asked.keys()].map((name) => [name, found.get(name)]));
  }

  async get(name: string, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    return await this.history.getOriginal(name, range, pace).catch(this.#bucket.fail(name));
  }

  put(name: string, bytes: Uint8Array, pace?: Pace): Promise<void> {
    return this.#put(name, bytes, "lasting", pace);
  }

  putBrief(name: string, bytes: Uint8Array): Promise<void> {
    return this.#put(name, bytes, "brief");
  }

  async delete(name: string): Promise<void> {
    const bucket = this.#bucket;
    await bucket.connection
      .run(({ service, signal }) => service.delete(bucket.at(name).key, signal))
      .catch((failure: unknown) => {
        if (!(failure instanceof RemoteFailure && ["locked", "permission"].includes(failure.reason))) {
          return unlessReason("missing")(failure);
        }
        throw deletionRefused(this, name, failure.message, failure.hint);
      })
      .catch(bucket.fail());
    this.#recent?.note(name, "deleted");
  }

  async renewLocks(isNeeded: (object: StoredObject) => boolean, now: Date): Promise<RenewedLocks> {
    // Only locks make a deletion leave a marker, so this is the time to finish those.
    if (this.#place.leavesMarkers) await deleteSpare(this, await this.#bucket.leftMarkers().catch(this.#bucket.fail()));
    return await renewLocks(this.#bucket, this, isNeeded, now).catch(this.#bucket.fail());
  }

  async rules(): Promise<BucketRules> {
    const bucket = this.#bucket;
    // Backups and the status ask for the rules, and must not wait long for a server that fails at only this request.
    return await bucket.connection
      .run(({ service, signal }) => service.rules(bucket.at("").key, signal), { maxRetryMs: 5_000 })
      .catch(bucket.fail());
  }

  async now(): Promise<Date> {
    const second = (await (this.#place.hasUndatedAnswers ? this.#timeOfNewObject() : this.#timeOfAnswer())).getTime();
    // Stores report whole seconds. The local clock adds the fraction, so that runs within one second stay ordered.
    this.#lastNow = Math.min(Math.max(this.#clock.now(), this.#lastNow, second), second + 999);
    return new Date(this.#lastNow);
  }

  /** The better way, because some locked buckets would not delete an object that was written for this purpose. */
  async #timeOfAnswer(): Promise<Date> {
    const { date } = await this.#bucket.list("config").catch(this.#bucket.fail());
    if (!date?.getTime())
      throw new RelightError("STORE_FAILED", `${this.address}: the server response has no Date header`);
    return date;
  }

  async #timeOfNewObject(): Promise<Date> {
    const name = `${clockPrefix}${randomBytes(8).toString("hex")}`;
    // Every run reads the clock before it writes, so the service needs no further object for its tests.
    try {
      await this.#put(name, Buffer.from("Deleted at once."), "trial");
    } catch (error) {
      if (!(isRelightError(error) && error.cause && this.#place.isOverQuota?.(error.cause))) throw error;
      // A full bucket must still be pruned. The date may be a proxy's, and the earlier of two clocks deletes less.
      return new Date(Math.min(Number(await this.#timeOfAnswer()), this.#clock.now()));
    }
    const found = await this.#find(name);
    // A prune deletes it if the store refuses now.
    await tryDelete(this, name);
    if (found) return found.modified;
    throw new RelightError("STORE_FAILED", `${this.address}: an object was not found immediately after it was written`);
  }

  async #put(name: string, content: Uint8Array, purpose: Purpose, pace?: Pace): Promise<void> {
    const bucket = this.#bucket;
    const md5 = createHash("md5").update(content).digest();
    const create = ({ service, signal, moved }: Attempt): Promise<void> => {
      const body = (): Readable => Readable.from(pacedParts(content, moved), { objectMode: false });
      return service.create(bucket.at(name).key, { content, body, isPaced: pace !== undefined, md5, purpose }, signal);
    };
    await bucket.connection
      .run(create, { pace, sentBytes: content.length })
      .catch(async (failure: unknown) => {
        // A service may refuse to replace an object before it looks at the condition.
        unlessReason("exists", "locked", "permission")(failure);
        const there = await this.history.getOriginal(name).catch((unread: unknown) => {
          // The object may be our own, so the refusal to show it is what has gone wrong.
          if ((failure as RemoteFailure).reason === "exists") return unlessReason("missing", "archived")(unread);
          return unlessReason("missing", "archived", "permission")(unread);
        });
        if (there === undefined) throw failure;
        // If the first response was lost, the retry finds the object that the first attempt wrote.
        if (!Buffer.from(there).equals(content)) throw objectExists(this, name);
      })
      .catch(bucket.fail(name));
    this.#recent?.note(name, "written");
  }

  #find(name: string): Promise<StoredObject | undefined> {
    return this.#bucket.find(name).catch(this.#bucket.fail(name));
  }

  /** Sorts a listing, and adds the changes that it may not show yet. Some servers repeat a name on the next page. */
  async #corrected(
    listed: readonly StoredObject[],
    covers: (name: string) => boolean,
  ): Promise<readonly StoredObject[]> {
    const byName = new Map(listed.map((object) => [object.name, object]));
    await this.#recent?.correct(byName, covers);
    return [...byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }
}

function archiveOf(bucket: RemoteBucket): StoreArchive {
  const run = <Result>(
    { name, version, archiveTier }: StoredObject,
    work: (object: ArchivedObject, attempt: Attempt) => Promise<Result>,
  ): Promise<Result> =>
    bucket.connection
      .run((attempt) => work({ ...bucket.at(name, version), archiveTier }, attempt))
      .catch(bucket.fail(name));
  return {
    stateOf: (stored) =>
      run(stored, async (object, { service, signal }) => service.archive?.stateOf(object, signal) ?? "readable"),
    thaw: (stored, days) =>
      run(stored, async (object, { service, signal }) => service.archive?.thaw(object, days, signal)),
  };
}
