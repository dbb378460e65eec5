import type { Clock } from "../../../system/clock.ts";
import type { Lock, Upload } from "../remote/remote-service.ts";
import type { S3Call } from "./s3-client.ts";
import { isDeclined, statusOf } from "./s3-errors.ts";
import { lockRule } from "./s3-locks.ts";
import type { S3Writer } from "./s3-writer.ts";

/** A lease is deleted later than this, so its lock has ended by then. */
const lockedMs = 20_000;
/** When a version that was still locked is tried again. */
const againMs = 60_000;
/** Other processes delete some of our objects, so the versions of only this many are remembered. */
const remembered = 64;

interface Version {
  readonly key: string;
  readonly id: string;
  readonly isLockShort: boolean;
}

/** Versions that were locked when they were deleted, followed by their delete marker. */
interface LeftVersions {
  readonly key: string;
  readonly ids: readonly string[];
  readonly due: number;
}

/**
 * Keeps leases and other brief objects from piling up in a bucket with versions. They get a short lock, and are deleted
 * by their version, which leaves no delete marker. If the user may not do that, they are treated like other objects.
 * A call that fails is repeated, so a version is forgotten only when its deletion has been answered.
 */
export class S3BriefObjects {
  readonly #writer: S3Writer;
  readonly #clock: Clock;
  #written: readonly Version[] = [];
  readonly #left: LeftVersions[] = [];
  /** The bucket's default retention, once a deletion has met it. */
  #rule: Pick<Lock, "isFinal"> | undefined;
  #isAllowed = true;

  constructor(writer: S3Writer, clock: Clock) {
    this.#writer = writer;
    this.#clock = clock;
  }

  async put(call: S3Call, key: string, upload: Upload): Promise<void> {
    const until = new Date(this.#clock.now() + lockedMs);
    const lock = this.#isAllowed && this.#rule ? { until, isFinal: this.#rule.isFinal } : undefined;
    try {
      const id = await this.#writer.write(call, key, upload, lock);
      if (id) this.#written = [...this.#written.slice(1 - remembered), { key, id, isLockShort: Boolean(lock) }];
    } catch (error) {
      if (!lock || !isDeclined(error) || statusOf(error) === 412 || statusOf(error) === 404) throw error;
      // A policy demands longer locks, or the permission is missing. But a slow write may just have outlived its lock.
      if (this.#clock.now() < until.getTime()) this.#isAllowed = false;
      await this.#writer.write(call, key, upload);
    }
  }

  /** Deletes any object. Returns false if the server keeps it. */
  async delete(call: S3Call, key: string): Promise<boolean> {
    const versions = this.#written.filter((one) => one.key === key);
    const isDeleted =
      versions.length > 0 && this.#isAllowed
        ? await this.#deleteBrief(call, key, versions)
        : (await deleteObject(call, key)) !== undefined;
    this.#written = this.#written.filter((one) => !versions.includes(one));
    return isDeleted;
  }

  async #deleteBrief(call: S3Call, key: string, versions: readonly Version[]): Promise<boolean> {
    await this.#deleteLeft(call);
    const ids = versions.map(({ id }) => id);
    if (await deleteVersions(call, key, ids)) return true;
    const isLockShort = versions.every((one) => one.isLockShort);
    if (!isLockShort && this.#rule === undefined) {
      this.#rule = await lockRule(call).catch((error: unknown): undefined => {
        if (!isDeclined(error)) throw error;
      });
      // Without locks, it is the permission that is missing.
      this.#isAllowed = this.#rule !== undefined;
    }
    const deleted = await deleteObject(call, key);
    if (isLockShort) {
      const marker = deleted?.marker === undefined ? [] : [deleted.marker];
      this.#left.push({ key, ids: [...ids, ...marker], due: this.#clock.monotonic() + againMs });
    }
    return deleted !== undefined;
  }

  async #deleteLeft(call: S3Call): Promise<void> {
    const now = this.#clock.monotonic();
    const due = this.#left.splice(0, this.#left.slice(0, 2).filter((one) => one.due <= now).length);
    try {
      for (const { key, ids } of [...due]) {
        if (!(await deleteVersions(call, key, ids))) this.#isAllowed = false;
        due.shift();
      }
    } finally {
      this.#left.unshift(...due);
    }
  }
}

async function deleteVersions(call: S3Call, key: string, ids: readonly string[]): Promise<boolean> {
  for (const id of ids) if ((await deleteObject(call, key, id)) === undefined) return false;
  return true;
}

/** Returns undefined if the object is locked, or if we lack the permission to delete it. */
async function deleteObject(
  { sdk, send, Bucket }: S3Call,
  Key: string,
  VersionId?: string,
): Promise<{ readonly marker: string | undefined } | undefined> {
  try {
    const answer = await send(new sdk.DeleteObjectCommand({ Bucket, Key, VersionId }));
    return { marker: answer.DeleteMarker ? answer.VersionId : undefined };
  } catch (error) {
    if (VersionId !== undefined && statusOf(error) === 404) return { marker: undefined };
    if (VersionId !== undefined && isDeclined(error)) return undefined;
    if (["AccessDenied", "InvalidRequest"].includes((error as Error).name)) return undefined;
    throw error;
  }
}
