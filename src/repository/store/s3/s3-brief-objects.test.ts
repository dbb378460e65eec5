import assert from "node:assert/strict";
import { it } from "node:test";
import * as sdk from "@aws-sdk/client-s3";
import type { Clock } from "../../../system/clock.ts";
import type { Upload } from "../remote/remote-service.ts";
import { S3BriefObjects } from "./s3-brief-objects.ts";
import type { S3Call } from "./s3-client.ts";
import { S3Writer } from "./s3-writer.ts";

/** A versioned bucket whose versions are "v1", "v2", ... Requests read like "put a", "delete a" or "delete a v1". */
class Bucket {
  now = 0;
  /** The HTTP status with which each request fails once. */
  failures: Record<string, number> = {};
  hasRetention = true;
  lastLock: readonly unknown[] = [];
  #requests: string[] = [];
  #versions = 0;
  readonly #objects = new S3BriefObjects(new S3Writer(), { now: () => this.now, monotonic: () => this.now } as Clock);
  aheadMs = 0;

  get #call(): S3Call {
    const send = async (command: object): Promise<object> => this.#answer(command);
    return { sdk, Bucket: "bucket", send, aheadMs: this.aheadMs } as S3Call;
  }

  #answer(command: object): object {
    if (command instanceof sdk.PutObjectCommand) {
      this.#record(`put ${command.input.Key}`);
      this.lastLock = [command.input.ObjectLockMode, command.input.ObjectLockRetainUntilDate?.getTime()];
      return { VersionId: `v${++this.#versions}` };
    }
    if (command instanceof sdk.DeleteObjectCommand) {
      const { Key, VersionId = "", BypassGovernanceRetention } = command.input;
      assert.ok(!BypassGovernanceRetention);
      this.#record(`delete ${Key} ${VersionId}`.trim());
      return VersionId ? {} : { DeleteMarker: true, VersionId: "marker" };
    }
    const Rule = { DefaultRetention: { Mode: "COMPLIANCE", Days: 1 } };
    return this.hasRetention ? { ObjectLockConfiguration: { Rule } } : {};
  }

  #record(request: string): void {
    this.#requests.push(request);
    const httpStatusCode = this.failures[request];
    delete this.failures[request];
    if (httpStatusCode) throw Object.assign(new Error(request), { $metadata: { httpStatusCode } });
  }

  async put(...keys: string[]): Promise<void> {
    const upload = { content: Buffer.alloc(0), md5: Buffer.alloc(16) } as unknown as Upload;
    for (const key of keys) await this.#objects.put(this.#call, key, upload);
  }

  /** Returns the requests that were sent. */
  async delete(key: string): Promise<readonly string[]> {
    this.#requests = [];
    await this.#objects.delete(this.#call, key);
    return this.#requests;
  }
}

/** The locked object "a" (v2) is hidden by a delete marker. "b" (v3), "c" (v4) and "d" (v5) exist. */
async function bucketWithLockedVersion(): Promise<Bucket> {
  const bucket = new Bucket();
  bucket.failures = { "delete first v1": 403, "delete a v2": 403 };
  await bucket.put("first");
  await bucket.delete("first");
  await bucket.put("a", "b", "c", "d");
  assert.deepEqual(await bucket.delete("a"), ["delete a v2", "delete a"]);
  return bucket;
}

it("deletes only the versions that it wrote under exactly that key, oldest first and once", async () => {
  const bucket = new Bucket();
  await bucket.put("a", "ab", "a");
  assert.deepEqual(await bucket.delete("abc"), ["delete abc"]);
  bucket.failures = { "delete a v1": 404 };
  assert.deepEqual(await bucket.delete("a"), ["delete a v1", "delete a v3"]);
  assert.deepEqual(await bucket.delete("a"), ["delete a"]);
  assert.deepEqual(await bucket.delete("ab"), ["delete ab v2"]);
});

for (const status of [503, 403]) {
  it(`uses a delete marker only if a failed write may have left a version (${status})`, async () => {
    const bucket = new Bucket();
    bucket.failures = { "put a": status, "put other": 503 };
    await assert.rejects(bucket.put("a"), /put a/);
    await assert.rejects(bucket.put("other"), /put other/);
    await bucket.put("a");
    assert.deepEqual(await bucket.delete("a"), [status === 503 ? "delete a" : "delete a v1"]);
  });
}

it("stops deleting versions without the permission", async () => {
  const bucket = new Bucket();
  bucket.hasRetention = false;
  bucket.failures = { "delete a v1": 403 };
  await bucket.put("a", "a", "b");
  assert.deepEqual(await bucket.delete("a"), ["delete a v1", "delete a"]);
  assert.deepEqual(await bucket.delete("b"), ["delete b"]);
});

it("deletes a briefly locked version after a minute, before its marker, and retries a failure", async () => {
  const bucket = await bucketWithLockedVersion();
  assert.deepEqual(bucket.lastLock, ["COMPLIANCE", 20_000]);
  bucket.now = 59_999;
  assert.deepEqual(await bucket.delete("b"), ["delete b v3"]);
  bucket.now = 60_000;
  bucket.failures = { "delete a v2": 503 };
  await assert.rejects(bucket.delete("c"), /delete a v2/);
  assert.deepEqual(await bucket.delete("c"), ["delete a v2", "delete a marker", "delete c v4"]);
  assert.deepEqual(await bucket.delete("d"), ["delete d v5"]);
});

it("keeps the marker of a version that is still locked, so that the object does not reappear", async () => {
  const bucket = await bucketWithLockedVersion();
  bucket.now = 60_000;
  bucket.failures = { "delete a v2": 403 };
  assert.deepEqual(await bucket.delete("b"), ["delete a v2", "delete b v3"]);
  assert.deepEqual(await bucket.delete("c"), ["delete c"]);
});

it("falls back to the default retention only if the short lock is refused", async () => {
  const bucket = await bucketWithLockedVersion();
  for (const status of [412, 404, 503]) {
    bucket.failures = { "put e": status };
    await assert.rejects(bucket.put("e"), /put e/);
  }
  bucket.failures = { "put e": 403 };
  await bucket.put("e", "f");
  assert.deepEqual(bucket.lastLock, [undefined, undefined]);
  assert.deepEqual(await bucket.delete("f"), ["delete f"]);
});

it("ends a short lock by the server's clock", async () => {
  const bucket = await bucketWithLockedVersion();
  bucket.aheadMs = 600_000;
  await bucket.put("e");
  assert.deepEqual(bucket.lastLock, ["COMPLIANCE", 620_000]);
});
