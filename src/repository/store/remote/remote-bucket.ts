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
import type { BucketAddress } from "./bucket-address.ts";
import { type Attempt, RemoteConnection, type RemoteOptions } from "./remote-connection.ts";
import {
  type ListedObject,
  type ObjectKey,
  type Reason,
  RemoteFailure,
  type RemoteService,
  unlessReason,
} from "./remote-service.ts";

const codes: { readonly [Key in Reason]?: ErrorCode } = {
  "no bucket": "BUCKET_NOT_FOUND",
  "no credentials": "STORE_DENIED",
  credentials: "STORE_DENIED",
  permission: "STORE_DENIED",
  locked: "STORE_DENIED",
};

export interface Listing {
  readonly objects: readonly ListedObject[];
  /** The service's time when the listing ended. */
  readonly date: Date | undefined;
}

export interface Content {
  readonly bytes: Uint8Array;
  readonly version: string | undefined;
}

/** One prefix of a bucket. Its methods throw a RemoteFailure, which `fail` turns into an error of the catalogue. */
export class RemoteBucket {
  readonly address: string;
  readonly connection: RemoteConnection;
  readonly #prefix: string;
  readonly #pageSize: number | undefined;

  constructor({ address, prefix }: BucketAddress, connect: () => Promise<RemoteService>, options: RemoteOptions) {
    this.address = address;
    this.connection = new RemoteConnection(connect, options);
    this.#prefix = prefix;
    this.#pageSize = options.pageSize;
  }

  at(name: string, version?: string): ObjectKey {
    return { key: this.#prefix + name, version: version || undefined };
  }

  /** Each page is retried by itself. */
  async list(prefix: string, { withVersions = false, after = "" } = {}): Promise<Listing> {
    const from = after ? this.#prefix + after : undefined;
    const pages: (readonly ListedObject[])[] = [];
    for (let token: string | undefined; ; ) {
      const query = { prefix: this.#prefix + prefix, from, token, size: this.#pageSize, withVersions };
      const { objects, next, date } = await this.connection.run(({ service, signal }) => service.list(query, signal));
      // Consoles make an object for each folder.
      pages.push(objects.filter(({ key }) => !key.endsWith("/")));
      if (!next) return { objects: pages.flat(), date };
      token = next;
    }
  }

  /** The first page that has objects after `after`. */
  async page(prefix: string, after = ""): Promise<ListPage> {
    const from = after ? this.#prefix + after : undefined;
    for (let token: string | undefined; ; ) {
      const query = { prefix: this.#prefix + prefix, from, token, size: this.#pageSize };
      const { objects, next } = await this.connection.run(({ service, signal }) => service.list(query, signal));
      const found = objects.map(this.stored).filter(({ name }) => name > after && !name.endsWith("/"));
      if (found.length > 0 || !next)
        return { objects: found.sort((a, b) => (a.name < b.name ? -1 : 1)), isLast: !next };
      token = next;
    }
  }

  async read(object: ObjectKey, range?: ByteRange, pace?: Pace): Promise<Content> {
    const read = async ({ service, signal, moved }: Attempt): Promise<Content> => {
      const { body, isRange, version } = await service.read(object, range, signal);
      const bytes = await gatherPaced(body, moved);
      // A server without range support sends the whole object.
      return { version, bytes: range ? bytes.subarray(isRange ? 0 : range.offset).subarray(0, range.length) : bytes };
    };
    return await this.connection.run(read, pace);
  }

  /** The same as `Store.get` gives it: a range that begins after the end is empty. */
  async bytesOf(object: ObjectKey, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    return (await this.read(object, range, pace).catch(unlessReason("past the end")))?.bytes ?? new Uint8Array();
  }

  readonly stored = ({ key, bytes, modified, archiveTier }: ListedObject): StoredObject => {
    // The store's clock is read to the second, and no object may seem younger than that.
    const second = new Date(modified.getTime() - modified.getUTCMilliseconds());
    return { name: key.slice(this.#prefix.length), bytes, modified: second, ...(archiveTier && { archiveTier }) };
  };

  /** For `catch`. `name` is the object concerned. */
  fail(name?: string): (failure: unknown) => never {
    return (failure) => {
      if (!(failure instanceof RemoteFailure)) throw failure;
      const { reason, message, hint } = failure;
      if (name !== undefined && reason === "missing") throw objectMissing(this, name);
      if (name !== undefined && reason === "exists") throw objectExists(this, name);
      if (name !== undefined && reason === "archived") throw objectArchived(this, name, message);
      throw new RelightError(codes[reason] ?? "STORE_FAILED", `${this.address}: ${message}`, { hint });
    };
  }
}
