import type { Clock } from "../../../system/clock.ts";
import type { Lock, Upload } from "../remote/remote-service.ts";
import type { S3Call } from "./s3-client.ts";
import { isDeclined, isOverQuota, statusOf } from "./s3-errors.ts";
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
  /** Writes that got no answer, and so may have left a version whose id is unknown. */
  #unanswered: readonly { readonly key: string }[] = [];
  readonly #left: LeftVersions[] = [];
  /** The bucket's default retention, once a deletion has met it. */
  #rule: Pick<Lock, "isFinal"> | undefined;
  #isAllowed = true;

  constructor(writer: S3Writer, clock: Clock) {
    this.#writer = writer;
    this.#clock = clock;
  }

  async put(call: S3Call, key: string, upload: Upload): Promise<void> {
    const serverNow = (): number => this.#clock.now() + call.aheadMs;
    const until = new Date(serverNow() + lockedMs);
    const lock = this.#isAllowed && this.#rule ? { until, isFinal: this.#rule.isFinal } : undefined;
    try {
      const id = await this.#write(call, key, upload, lock);
      if (id) this.#written = [...this.#written.slice(1 - remembered), { key, id, isLockShort: Boolean(lock) }];
    } catch (error) {
      if (!lock || !isDeclined(error) || statusOf(error) === 412 || statusOf(error) === 404) throw error;
      if (isOverQuota(error)) throw error;
      // A policy demands longer locks, or the permission is missing. But a slow write may just have outlived its lock.
      if (serverNow() < until.getTime()) this.#isAllowed = false;
      await this.#write(call, key, upload);
    }
  }

  async #write(call: S3Call, key: string, upload: Upload, lock?: Lock): Promise<string | undefined> {
    const write = { key };
    this.#unanswered = [...this.#unanswered.slice(1 - remembered), write];
    const answered = (): void => {
      this.#unanswered = this.#unanswered.filter((one) => one !== write);
    };
    const id = await this.#writer.write(call, key, upload, lock).catch((error: unknown) => {
      if (isDeclined(error)) answered();
      throw error;
    });
    answered();
    return id;
  }

  /** Deletes any object. Throws the server's refusal. */
  async delete(call: S3Call, key: string): Promise<void> {
    const versions = this.#written.filter((one) => one.key === key);
    // To delete the known versions would uncover an unknown one.
    const areAll = this.#writer.refusesOverwrites || !this.#unanswered.some((one) => one.key === key);
    if (versions.length > 0 && areAll && this.#isAllowed) await this.#deleteBrief(call, key, versions);
    else await deleteObject(call, key);
    this.#written = this.#written.filter((one) => !versions.includes(one));
  }

  async #deleteBrief(call: S3Call, key: string, versions: readonly Version[]): Promise<void> {
    await this.#deleteLeft(call);
    const ids = versions.map(({ id }) => id);
    if (await deleteVersions(call, key, ids)) return;
    const isLockShort = versions.every((one) => one.isLockShort);
    if (!isLockShort && this.#rule === undefined) {
      this.#rule = await lockRule(call).catch((error: unknown): undefined => {
        if (!isDeclined(error)) throw error;
      });
      // Without locks, it is the permission that is missing.
      this.#isAllowed = this.#rule !== undefined;
    }
    const marker = await deleteObject(call, key);
    if (isLockShort) this.#left.push({ key, ids: [...ids, ...marker], due: this.#clock.monotonic() + againMs });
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

/** Returns false if a version is locked, or if we lack the permission to delete it. */
async function deleteVersions({ sdk, send, Bucket }: S3Call, Key: string, ids: readonly string[]): Promise<boolean> {
  for (const VersionId of ids) {
    try {
      await send(new sdk.DeleteObjectCommand({ Bucket, Key, VersionId }));
    } catch (error) {
      if (!isDeclined(error)) throw error;
      if (statusOf(error) !== 404) return false;
    }
  }
  return true;
}

/** Returns the id of the delete marker, if one was made. */
async function deleteObject({ sdk, send, Bucket }: S3Call, Key: string): Promise<readonly string[]> {
  const { DeleteMarker, VersionId } = await send(new sdk.DeleteObjectCommand({ Bucket, Key }));
  return DeleteMarker && VersionId !== undefined ? [VersionId] : [];
}
