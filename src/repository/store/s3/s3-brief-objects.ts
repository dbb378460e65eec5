import type { ObjectLockMode } from "@aws-sdk/client-s3";
import { ignoring, isRelightError } from "../../../errors.ts";
import type { Clock } from "../../../system/clock.ts";
import type { S3Connection } from "./s3-connection.ts";
import { areCredentialsRefused, isTransient, statusOf } from "./s3-errors.ts";
import { retentionFrom } from "./s3-locks.ts";
import type { S3Writer } from "./s3-writer.ts";

/** A lease is deleted later than this, so its lock has ended by then. */
const lockedMs = 20_000;
/** When a version that was still locked is tried again. */
const againMs = 60_000;
/** Other processes delete some of our objects, so the versions of only this many are remembered. */
const remembered = 64;

interface Version {
  readonly name: string;
  readonly id: string;
  readonly isLockShort: boolean;
}

/** Whether the server has understood the request and will not do it. */
const isDeclined = (error: unknown): boolean =>
  (statusOf(error) ?? 0) >= 400 && !isTransient(error) && !areCredentialsRefused(error);

/**
 * Keeps leases and other brief objects from piling up in a bucket with versions. They get a short lock, and are deleted
 * by their version, which leaves no delete marker. If the user may not do that, they are treated like other objects.
 */
export class S3BriefObjects {
  readonly #connection: S3Connection;
  readonly #writer: S3Writer;
  readonly #clock: Clock;
  #written: readonly Version[] = [];
  /** Versions that were locked when they were deleted, each followed by its delete marker. */
  readonly #left: { readonly name: string; readonly ids: readonly string[]; readonly due: number }[] = [];
  /** The mode of the bucket's default retention, once a deletion has met it. */
  #mode: ObjectLockMode | undefined;
  #isAllowed = true;

  constructor(connection: S3Connection, writer: S3Writer, clock: Clock) {
    this.#connection = connection;
    this.#writer = writer;
    this.#clock = clock;
  }

  /** Throws OBJECT_EXISTS and the store's errors. */
  async put(name: string, bytes: Uint8Array): Promise<void> {
    const until = new Date(this.#clock.now() + lockedMs);
    const lock = this.#isAllowed && this.#mode && { ObjectLockMode: this.#mode, ObjectLockRetainUntilDate: until };
    try {
      const id = await this.#writer.write(name, bytes, { lock: lock || undefined });
      if (id) this.#written = [...this.#written.slice(1 - remembered), { name, id, isLockShort: Boolean(lock) }];
    } catch (error) {
      if (!lock || !isRelightError(error, "STORE_DENIED", "STORE_FAILED") || !isDeclined(error.cause ?? {}))
        throw error;
      // A policy demands longer locks, or the permission is missing. But a slow write may just have outlived its lock.
      if (this.#clock.now() < until.getTime()) this.#isAllowed = false;
      await this.#writer.write(name, bytes);
    }
  }

  /** Deletes any object. Returns false if the server keeps it. Throws the store's errors. */
  async delete(name: string): Promise<boolean> {
    const versions = this.#written.filter((one) => one.name === name);
    this.#written = this.#written.filter((one) => one.name !== name);
    if (versions.length === 0 || !this.#isAllowed) return (await this.#delete(name)) !== undefined;
    await this.#deleteLeft();
    const ids = versions.map(({ id }) => id);
    if (await this.#deleteVersions(name, ids)) return true;
    const deleted = await this.#delete(name);
    if (versions.every(({ isLockShort }) => isLockShort)) {
      const marker = deleted?.marker === undefined ? [] : [deleted.marker];
      this.#left.push({ name, ids: [...ids, ...marker], due: this.#clock.monotonic() + againMs });
    } else if (this.#mode === undefined) {
      const asked = retentionFrom(this.#connection, new Date(this.#clock.now()));
      this.#mode = (await asked.catch(ignoring("STORE_DENIED", "STORE_FAILED")))?.Mode;
      // Without locks, it is the permission that is missing.
      this.#isAllowed = this.#mode !== undefined;
    }
    return deleted !== undefined;
  }

  async #deleteLeft(): Promise<void> {
    const now = this.#clock.monotonic();
    const due = this.#left.splice(0, this.#left.slice(0, 2).filter((one) => one.due <= now).length);
    for (const { name, ids } of due) if (!(await this.#deleteVersions(name, ids))) this.#isAllowed = false;
  }

  async #deleteVersions(name: string, ids: readonly string[]): Promise<boolean> {
    for (const id of ids) if ((await this.#delete(name, id)) === undefined) return false;
    return true;
  }

  /** Returns undefined if the object is locked, or if we lack the permission to delete it. */
  #delete(name: string, version?: string): Promise<{ readonly marker: string | undefined } | undefined> {
    return this.#connection.run(async (sdk, client) => {
      try {
        const answer = await client.send(new sdk.DeleteObjectCommand(this.#connection.at(name, version)));
        return { marker: answer.DeleteMarker ? answer.VersionId : undefined };
      } catch (error) {
        if (version !== undefined && statusOf(error) === 404) return { marker: undefined };
        if (version !== undefined && isDeclined(error)) return undefined;
        if (["AccessDenied", "InvalidRequest"].includes((error as Error).name)) return undefined;
        throw error;
      }
    });
  }
}
