import { type ErrorCode, RelightError } from "../../../errors.ts";
import type { ListPage } from "../list-pages.ts";
import {
  type ByteRange,
  gatherPaced,
  objectArchived,
  objectExists,
  objectMissing,
  type Pace,
  type StoredObject,
} from "../store.ts";
import { RemoteConnection, type RemoteOptions } from "./remote-connection.ts";
import {
  type ListedObject,
  type ObjectKey,
  type Page,
  type Reason,
  RemoteFailure,
  type RemotePlace,
  unlessReason,
} from "./remote-service.ts";
import type { Attempt } from "./watched-attempt.ts";

const codes: { readonly [Key in Reason]?: ErrorCode } = {
  "no bucket": "BUCKET_NOT_FOUND",
  "no credentials": "STORE_DENIED",
  credentials: "STORE_DENIED",
  expired: "STORE_DENIED",
  permission: "STORE_DENIED",
  locked: "STORE_DENIED",
};

/** Objects from one or more pages. Its date is that of the last one. */
export type Listing = Pick<Page, "objects" | "date" | "isVersioned">;

/** Names the version to read in place of the one that a download has got. Undefined if that is the right one. */
export type FindBetter = (version: string | undefined) => Promise<string | undefined>;

export interface Content {
  /** May be incomplete, unless `better` gives undefined. */
  readonly bytes: Uint8Array;
  readonly better: Promise<string | undefined> | undefined;
}

/** One prefix of a bucket. Its methods throw a RemoteFailure, which `fail` turns into an error of the catalogue. */
export class RemoteBucket {
  readonly address: string;
  readonly connection: RemoteConnection;
  readonly #prefix: string;
  readonly #pageSize: number | undefined;
  readonly #hasUndatedAnswers: boolean;

  constructor({ address, prefix, connect, hasUndatedAnswers = false }: RemotePlace, options: RemoteOptions) {
    this.address = address;
    this.connection = new RemoteConnection(connect, options);
    this.#prefix = prefix;
    this.#pageSize = options.pageSize;
    this.#hasUndatedAnswers = hasUndatedAnswers;
  }

  at(name: string, version?: string): ObjectKey {
    return { key: this.#prefix + name, version: version || undefined };
  }

  async list(prefix: string, after = ""): Promise<Listing> {
    const pages = await Array.fromAsync(this.#pages(prefix, after, false));
    return { objects: pages.flatMap(({ objects }) => objects.filter(isContent)), date: pages.at(-1)?.date };
  }

  /** See `RemotePlace.leavesMarkers`. */
  async leftMarkers(): Promise<readonly StoredObject[]> {
    const markers: StoredObject[] = [];
    for await (const { objects } of this.#pages("", "", false)) {
      for (const object of objects) if (!isContent(object)) markers.push(this.stored(object));
    }
    return markers;
  }

  /** Yields the versions of one key at a time, oldest first, and holds one page. It may leave out the names before `from`. */
  async *versions(prefix: string, from = ""): AsyncGenerator<Listing> {
    let open: readonly ListedObject[] = [];
    for await (const { objects, next, date, isVersioned, inOrder } of this.#pages(prefix, from, true)) {
      const keys = [...Map.groupBy([...open, ...objects], ({ key }) => key)].sort(([a], [b]) => (a < b ? -1 : 1));
      // The next page may have more versions of the last key.
      open = (next && keys.pop()?.[1]) || [];
      for (const [, versions] of keys) yield { objects: inOrder?.(versions) ?? versions, date, isVersioned };
    }
  }

  /** Each page is retried by itself. */
  async *#pages(prefix: string, after: string, withVersions: boolean): AsyncGenerator<Page> {
    const from = after ? this.#prefix + after : undefined;
    let token: string | undefined;
    do {
      const query = { prefix: this.#prefix + prefix, from, token, size: this.#pageSize, withVersions };
      const page = await this.connection.run(({ service, signal }) => service.list(query, signal));
      // Consoles make an object for each folder.
      yield { ...page, objects: page.objects.filter(({ key }) => !key.endsWith("/")) };
      token = page.next;
    } while (token);
  }

  /** The first page that has objects after `after`. */
  async page(prefix: string, after = ""): Promise<ListPage> {
    const from = after ? this.#prefix + after : undefined;
    for (let token: string | undefined; ;) {
      const query = { prefix: this.#prefix + prefix, from, token, size: this.#pageSize };
      const { objects, next } = await this.connection.run(({ service, signal }) => service.list(query, signal));
      const found = objects
        .filter(isContent)
        .map(this.stored)
        .filter(({ name }) => name > after && !name.endsWith("/"));
      if (found.length > 0 || !next)
        return { objects: found.sort((a, b) => (a.name < b.name ? -1 : 1)), isLast: !next };
      token = next;
    }
  }

  /** Returns undefined if the object does not exist. */
  async find(name: string): Promise<StoredObject | undefined> {
    const { key } = this.at(name);
    const found = await this.connection.run(async ({ service, signal }) => {
      if (service.find) return await service.find(key, signal);
      for (let token: string | undefined; ;) {
        const { objects, next } = await service.list({ prefix: key, token, size: this.#pageSize }, signal);
        if (objects.length > 0 || !next) return objects.find((object) => object.key === key && isContent(object));
        token = next;
      }
    });
    return found && this.stored(found);
  }

  /** `findBetter` runs beside the download, and ends it if the version is not wanted: it may be of any size. */
  async read(object: ObjectKey, range?: ByteRange, pace?: Pace, findBetter?: FindBetter): Promise<Content> {
    const read = async ({ service, signal, moved }: Attempt): Promise<Content> => {
      const { body, isRange, version } = await service.read(object, range, signal);
      const better = findBetter?.(version);
      const bytes = await gatherPaced(better ? unlessReplaced(body, better) : body, moved);
      // A server without range support sends the whole object.
      return { better, bytes: range ? bytes.subarray(isRange ? 0 : range.offset).subarray(0, range.length) : bytes };
    };
    return await this.connection.run(read, { pace });
  }

  /** The same as `Store.get` gives it: a range that begins after the end is empty. */
  async bytesOf(object: ObjectKey, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    return (await this.read(object, range, pace).catch(unlessReason("past the end")))?.bytes ?? new Uint8Array();
  }

  readonly stored = ({ key, bytes, modified, archiveTier }: ListedObject): StoredObject => {
    // The date of an answer has whole seconds, and no object may seem younger than that.
    const time = this.#hasUndatedAnswers ? modified : new Date(modified.getTime() - modified.getUTCMilliseconds());
    return { name: key.slice(this.#prefix.length), bytes, modified: time, ...(archiveTier && { archiveTier }) };
  };

  /** For `catch`. `name` is the object concerned. */
  fail(name?: string): (failure: unknown) => never {
    return (failure) => {
      if (!(failure instanceof RemoteFailure)) throw failure;
      const { reason, message, hint, cause } = failure;
      if (name !== undefined && reason === "missing") throw objectMissing(this, name, hint);
      if (name !== undefined && reason === "exists") throw objectExists(this, name);
      if (name !== undefined && reason === "archived") throw objectArchived(this, name, message);
      throw new RelightError(codes[reason] ?? "STORE_FAILED", `${this.address}: ${message}`, { hint, cause });
    };
  }
}

const isContent = ({ isDeletion }: ListedObject): boolean => !isDeletion;

/** Ends the body as soon as a better version is found, or the search has failed. */
async function* unlessReplaced(
  body: AsyncIterable<Uint8Array>,
  better: Promise<string | undefined>,
): AsyncGenerator<Uint8Array> {
  let isWanted = true;
  better.then(
    (version) => {
      isWanted = version === undefined;
    },
    () => {
      isWanted = false;
    },
  );
  for await (const part of body) {
    if (!isWanted) return;
    yield part;
  }
}
