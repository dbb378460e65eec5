import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { s3Error, UnrulyS3 } from "../../../../test/support/unruly-s3.ts";
import { probeStore } from "../probe-store.ts";
import { openStore } from "../store-kinds.ts";
import { encryptionOf } from "./s3-encryption.ts";

const address = "s3://backups/nats";
const arn = "arn:aws:kms:eu-central-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab";

describe("server-side encryption", () => {
  for (const [s3Encryption, demanded] of [
    ["aes256", ["AES256"]],
    ["aws:kms", ["aws:kms"]],
    ["aws:kms:dsse", ["aws:kms:dsse"]],
    [arn, ["aws:kms", arn]],
  ] as const) {
    it(`is asked for by every upload, and by no other request: ${demanded.length > 1 ? "a key" : demanded}`, async () => {
      await using server = await UnrulyS3.start();
      server.amazon.demandsEncryption = demanded;
      const store = await openStore(address, { s3Endpoint: server.endpoint, s3Encryption });
      await store.put("packs/1", Buffer.from("paced"), async () => {});
      assert.deepEqual(await probeStore(store), { deletes: true, overwrites: false });
      // Without this permission, the search for locks writes an object too.
      server.amazon.lockedDays = 1;
      server.amazon.denied.add("s3:GetBucketObjectLockConfiguration");
      await store.renewLocks?.(() => true, await store.now()).catch(() => {});
      const uploads = server.requests.filter(({ query }) => query.get("x-id") === "PutObject");
      assert.deepEqual(
        new Set(uploads.map(({ headers }) => headers["x-amz-server-side-encryption"])),
        new Set([demanded[0]]),
      );
    });
  }

  it("is named when the store refuses an upload, and not when it refuses a read", async () => {
    await using server = await UnrulyS3.start();
    const open = (s3Encryption?: string) => openStore(address, { s3Endpoint: server.endpoint, s3Encryption });
    const upload = async (setting?: string): Promise<void> => (await open(setting)).put("a", Buffer.from("a"));
    server.amazon.demandsEncryption = ["aws:kms", arn];
    await assert.rejects(upload(), { code: "STORE_DENIED", hint: /x-amz-server-side-encryption.*--s3-encryption/ });
    await assert.rejects(upload("AES256"), { hint: /server-side encryption other than AES256/ });
    for (const answer of [
      s3Error(501, "NotImplemented", "", "Server side encryption specified but KMS is not configured"),
      s3Error(400, "KMS.NotFoundException", "", "Invalid keyId"),
      s3Error(400, "kms:KeyNotFound", "", "key with given key ID does not exist"),
    ]) {
      server.fault = ({ method }) => (method === "PUT" ? answer : undefined);
      await assert.rejects(upload("alias/none"), { hint: /--s3-encryption/ });
    }
    server.amazon.denied.add("s3:GetObject");
    await assert.rejects((await open()).get("a"), { hint: "Grant s3:GetObject to this user." });
  });

  it("comes from its variable, unless a setting says otherwise", async (context) => {
    await using server = await UnrulyS3.start();
    process.env.RELIGHT_S3_ENCRYPTION = "AES256";
    context.after(() => delete process.env.RELIGHT_S3_ENCRYPTION);
    for (const [s3Encryption, demanded] of [
      [undefined, "AES256"],
      ["none", ""],
    ] as const) {
      server.amazon.demandsEncryption = [demanded];
      await probeStore(await openStore(address, { s3Endpoint: server.endpoint, s3Encryption }));
    }
  });

  it("takes no slip for the name of a key", async () => {
    for (const slip of ["AES-256", "aes", "SSE-S3", "sse:kms", "kms", "aws:dsse", "true", "my key", "a\nb"]) {
      assert.equal(encryptionOf(slip), undefined, slip);
    }
    assert.equal(encryptionOf("aes-backups")?.SSEKMSKeyId, "aes-backups");
    await assert.rejects(openStore(address, { s3Encryption: "AES-256" }), { code: "USAGE" });
  });
});
