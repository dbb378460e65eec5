import { randomBytes } from "node:crypto";
import { ignoring, isRelightError, RelightError } from "../../../errors.ts";
import { type Clock, systemClock } from "../../../system/clock.ts";
import { PagedListing } from "../list-pages.ts";
import { type ByteRange, isDated, type Pace, type RenewedLocks, type Store, type StoredObject } from "../store.ts";
import { S3Archive } from "./s3-archive.ts";
import { S3BriefObjects } from "./s3-brief-objects.ts";
import { S3Connection, type S3Options } from "./s3-connection.ts";
import { S3History } from "./s3-history.ts";
import { renewLocks } from "./s3-locks.ts";
import { headObject, listedObject, listPage } from "./s3-objects.ts";
import { S3Writer } from "./s3-writer.ts";

/** The prefix of objects that are written only to read the store's clock. */
const clockPrefix = "clock-";
/** The longest delay that we expect before a change appears in listings. */
const listedAfterMs = 60_000;

/**
 * Stores objects in an S3 bucket. Credentials and region come from the standard AWS variables, profiles and roles. The
 * client is loaded on first use.
 */
export class S3Store implements Store {
  readonly address: string;
  readonly history: S3History;
  readonly archive: S3Archive;
  readonly #connection: S3Connection;
  readonly #writer: S3Writer;
  readonly #brief: S3BriefObjects;
  readonly #clock: Clock;
  readonly #paged = new PagedListing((prefix, after) => listPage(this.#connection, prefix, after));
  /** Names that this store wrote or deleted a short while ago, with the time. */
  readonly #changed = new Map<string, { readonly at: number; readonly deleted: boolean }>();
  /** The last time that `now` returned, in ms. */
  #lastNow = 0;

  /** `address`: "s3://bucket/prefix". Throws USAGE. */
  constructor(address: string, options: S3Options = {}, clock = systemClock) {
    this.address = address;
    this.#connection = new S3Connection(address, options, clock);
    this.history = new S3History(this.#connection);
    this.archive = new S3Archive(this.#connection);
    this.#writer = new S3Writer(this.#connection);
    this.#brief = new S3BriefObjects(this.#connection, this.#writer, clock);
    this.#clock = clock;
  }

  async list(prefix: string, after?: string): Promise<readonly StoredObject[]> {
    const connection = this.#connection;
    const found = await connection.run(async (sdk, client) => {
      const listed = new Map<string, StoredObject>();
      const StartAfter = after && connection.prefix + after;
      const input = { Bucket: connection.bucket, Prefix: connection.prefix + prefix, StartAfter };
      for await (const { Contents = [] } of sdk.paginateListObjectsV2({ client }, input)) {
        for (const object of Contents.map((entry) => listedObject(connection, entry))) listed.set(object.name, object);
      }
      return listed;
    });
    return await this.#withChanges([...found.values()], (name) => name.startsWith(prefix) && name > (after ?? ""));
  }

  async listEnds(prefix: string, count: number): Promise<readonly StoredObject[]> {
    const listed = await this.#paged.ends(prefix, count);
    const from = listed.filter(({ name }) => isDated(name, prefix)).at(-count)?.name ?? "";
    return await this.#withChanges(listed, (name) => name.startsWith(prefix) && name > from);
  }

  async lookUp(names: readonly string[]): Promise<ReadonlyMap<string, StoredObject | undefined>> {
    if (names.length === 1) return new Map([[names[0] as string, await this.#stat(names[0] as string)]]);
    const listed = await this.#paged.lookUp(names);
    const objects = [...listed.values()].filter((object) => object !== undefined);
    const found = await this.#withChanges(objects, (name) => listed.has(name));
    const byName = new Map(found.map((object) => [object.name, object]));
    return new Map([...listed.keys()].map((name) => [name, byName.get(name)]));
  }

  /** Adds the changes that a listing may not show yet. `isListed`: whether the listing covers a name. */
  async #withChanges(
    listed: readonly StoredObject[],
    isListed: (name: string) => boolean,
  ): Promise<readonly StoredObject[]> {
    const found = new Map(listed.map((object) => [object.name, object]));
    for (const [name, { at, deleted }] of this.#changed) {
      if (this.#clock.now() - at > listedAfterMs) this.#changed.delete(name);
      else if (deleted) found.delete(name);
      else if (isListed(name) && !found.has(name)) {
        const object = await this.#stat(name);
        if (object) found.set(name, object);
      }
    }
    return [...found.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  get(name: string, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    return this.history.getOriginal(name, range, pace);
  }

  put(name: string, bytes: Uint8Array, pace?: Pace): Promise<void> {
    return this.#put(name, bytes, async () => {
      await this.#writer.refuseExisting(name);
      await this.#writer.write(name, bytes, { pace });
    });
  }

  putBrief(name: string, bytes: Uint8Array): Promise<void> {
    return this.#put(name, bytes, () => this.#brief.put(name, bytes));
  }

  async delete(name: string): Promise<void> {
    if (await this.#brief.delete(name)) this.#note(name, true);
  }

  renewLocks(isNeeded: (object: StoredObject) => boolean, now: Date): Promise<RenewedLocks> {
    return renewLocks(
      this.#connection,
      this,
      (object) => !object.name.startsWith(clockPrefix) && isNeeded(object),
      now,
    );
  }

  /** Writes an object to read the store's clock, because stores report only the times of objects. */
  async now(): Promise<Date> {
    const name = `${clockPrefix}${randomBytes(8).toString("hex")}`;
    const content = Buffer.from("Deleted at once.");
    await this.putBrief(name, content);
    // Every run reads the clock before it writes, so this costs one request and no further object.
    await this.#writer.learn(() => this.#brief.put(name, content).catch(ignoring("OBJECT_EXISTS")));
    const here = this.#clock.now();
    const found = await this.#stat(name);
    await this.delete(name);
    if (found === undefined) {
      throw new RelightError("STORE_FAILED", `${this.address} does not have an object that was just written`);
    }
    // Stores report whole seconds. The local clock adds the fraction, so that runs within one second stay ordered.
    const second = found.modified.getTime();
    this.#lastNow = Math.min(Math.max(here, this.#lastNow, second), second + 999);
    return new Date(this.#lastNow);
  }

  async #put(name: string, bytes: Uint8Array, write: () => Promise<void>): Promise<void> {
    try {
      await write();
    } catch (error) {
      // If the first response was lost, the retry finds the object that the first attempt wrote.
      if (!isRelightError(error, "OBJECT_EXISTS") || !Buffer.from(await this.get(name)).equals(bytes)) throw error;
    }
    this.#note(name, false);
  }

  #note(name: string, deleted: boolean): void {
    this.#changed.delete(name);
    this.#changed.set(name, { at: this.#clock.now(), deleted });
  }

  /** Returns undefined if the object does not exist. */
  async #stat(name: string): Promise<StoredObject | undefined> {
    const head = await headObject(this.#connection, name);
    return head && { name, bytes: head.ContentLength ?? 0, modified: head.LastModified ?? new Date(0) };
  }
}
