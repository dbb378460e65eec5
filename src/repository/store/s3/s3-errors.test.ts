import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SleeplessClock } from "../../../../test/support/test-clock.ts";
import { type S3Fault, s3Error, UnrulyS3 } from "../../../../test/support/unruly-s3.ts";
import type { ErrorCode, RelightError } from "../../../errors.ts";
import { RemoteStore } from "../remote/remote-store.ts";
import { putBrief } from "../store.ts";
import { openStore } from "../store-kinds.ts";
import { CredentialsFailure, s3Failure } from "./s3-errors.ts";
import { s3Store } from "./s3-store.ts";

const address = "s3://backups/nats";

/** Each server answer, with the expected error code, message and hint. */
const answers: readonly (readonly [what: string, S3Fault, ErrorCode, message: RegExp, hint: RegExp])[] = [
  ["no such bucket", s3Error(404, "NoSuchBucket"), "BUCKET_NOT_FOUND", /bucket not found/, /create the bucket/],
  [
    "an unknown access key",
    s3Error(403, "InvalidAccessKeyId"),
    "STORE_DENIED",
    /authentication failed/,
    /AWS_ACCESS_KEY_ID/,
  ],
  [
    "a wrong secret",
    s3Error(403, "SignatureDoesNotMatch"),
    "STORE_DENIED",
    /authentication failed/,
    /AWS_SECRET_ACCESS_KEY/,
  ],
  ["no permission", s3Error(403, "AccessDenied"), "STORE_DENIED", /access denied/, /s3:GetObject/],
  [
    "another region",
    s3Error(400, "AuthorizationHeaderMalformed", "<Region>eu-west-1</Region>"),
    ...(["STORE_FAILED", /region eu-west-1/, /AWS_REGION=eu-west-1/] as const),
  ],
  [
    "a redirect to another region",
    { ...s3Error(301, "PermanentRedirect"), headers: { "x-amz-bucket-region": "eu-west-1" } },
    ...(["STORE_FAILED", /region eu-west-1/, /AWS_REGION=eu-west-1/] as const),
  ],
  ["a web page", { status: 200, body: "<html>Hello" }, "STORE_FAILED", /not a valid S3 endpoint/, /--s3-endpoint/],
  ["a page not found", { status: 404, body: "no page" }, "STORE_FAILED", /not a valid S3 endpoint/, /--s3-endpoint/],
  ["503 for good", "busy", "STORE_FAILED", /overloaded \(SlowDown/, /later/],
  ["nothing", "lost", "STORE_FAILED", /is unreachable/, /network/],
];

describe("an S3 store that cannot be used", () => {
  for (const [what, fault, code, message, hint] of answers) {
    it(`fails within seconds, with a hint: ${what}`, async () => {
      await using server = await UnrulyS3.start();
      server.fault = () => fault;
      const store = s3Store(address, { endpoint: server.endpoint, retryTimeoutMs: 500, clock: new SleeplessClock() });
      for (const request of [() => store.get("config"), () => store.list("")]) {
        await assert.rejects(request, (error: RelightError) => {
          assert.deepEqual(
            [error.code, message.test(error.message), hint.test(error.hint)],
            [code, true, true],
            `${error.message}\n${error.hint}`,
          );
          return true;
        });
      }
      // Only transient errors are retried. A redirect to another region is followed once.
      const { length } = server.requests;
      assert.ok(length <= (typeof fault === "string" ? 20 : 3), `${length} requests`);
    });
  }

  it("is asked again after a timeout, an error of a proxy, throttling and a cut upload", async () => {
    await using server = await UnrulyS3.start();
    const store = s3Store(address, { endpoint: server.endpoint, clock: new SleeplessClock() });
    const passing = [
      { status: 408 },
      { status: 520, body: "<html><p>Web server is returning an unknown error<br></html>" },
      s3Error(400, "ThrottlingException"),
      s3Error(400, "IncompleteBody"),
    ];
    await store.list("");
    for (const [at, answer] of passing.entries()) {
      // A write begins with a HEAD, whose answer has no body and so no code.
      const left = ["HEAD", "HEAD", "GET", "PUT", "PUT", "DELETE"];
      server.fault = ({ method }) =>
        left.includes(method) && left.splice(left.indexOf(method), 1) ? answer : undefined;
      await store.put(`packs/${at}`, Buffer.from("whole"));
      assert.equal(Buffer.from(await store.get(`packs/${at}`)).toString(), "whole");
      await store.delete(`packs/${at}`);
      assert.equal(server.objects.size, 0);
    }
    server.fault = () => passing[1];
    await assert.rejects(store.list(""), { code: "STORE_FAILED", message: /unavailable or overloaded .*520/ });
  });

  it("is retried in the region that the server reports", async () => {
    await using server = await UnrulyS3.start();
    server.fault = ({ headers }) =>
      /eu-west-1/.test(headers.authorization ?? "")
        ? undefined
        : { ...s3Error(301, "PermanentRedirect"), headers: { "x-amz-bucket-region": "eu-west-1" } };
    const store = s3Store(address, { endpoint: server.endpoint, retryTimeoutMs: 500, clock: new SleeplessClock() });
    await store.put("config", Buffer.from("here"));
    assert.equal(Buffer.from(await store.get("config")).toString(), "here");
    assert.equal(server.requests.length, 4);
  });

  it("reports a refusal to show an object that may be its own", async () => {
    await using server = await UnrulyS3.start();
    const store = s3Store(address, { endpoint: server.endpoint });
    await store.put("config", Buffer.from("here"));
    server.amazon.denied.add("kms:Decrypt");
    await assert.rejects(store.put("config", Buffer.from("here")), { code: "STORE_DENIED", hint: /kms:Decrypt/ });
  });

  it("tells a refused deletion from a disabled account", async () => {
    await using server = await UnrulyS3.start();
    const store = s3Store(address, { endpoint: server.endpoint });
    for (const [status, code] of [
      [403, "AccessDenied"],
      [409, "ObjectLockedByBucketPolicy"],
      [400, "InvalidRequest"],
      [405, "MethodNotAllowed"],
    ] as const) {
      server.fault = () => s3Error(status, code);
      await assert.rejects(store.delete("config"), { code: "DELETION_REFUSED", message: new RegExp(code) });
    }
    server.fault = () => s3Error(403, "AllAccessDisabled");
    await assert.rejects(store.delete("config"), { code: "STORE_DENIED", message: /AllAccessDisabled/ });
  });

  it("gives up where two regions point to each other", async () => {
    await using server = await UnrulyS3.start();
    server.fault = ({ headers }) => {
      const region = /eu-west-1/.test(headers.authorization ?? "") ? "eu-west-2" : "eu-west-1";
      return { ...s3Error(301, "PermanentRedirect"), headers: { "x-amz-bucket-region": region } };
    };
    await assert.rejects(s3Store(address, { endpoint: server.endpoint }).list(""), { hint: /AWS_REGION=eu-west/ });
    assert.equal(server.requests.length, 4);
  });

  it("gives a hint if the network or the credentials are missing", async () => {
    const system = (code: string): Error => Object.assign(new Error("connect"), { code });
    const errorText = (error: Error): Promise<string> => {
      const connect = (): Promise<never> => Promise.reject(s3Failure(error, "http://minio:9000"));
      const store = new RemoteStore({ address, bucket: "backups", prefix: "", connect }, { retryTimeoutMs: 0 });
      return store.list("").then(String, ({ code, message, hint }: RelightError) => `${code}: ${message}. ${hint}`);
    };
    assert.match(await errorText(system("ENOTFOUND")), /STORE_FAILED: .*minio:9000 is unreachable.*--s3-endpoint/);
    assert.match(await errorText(system("ECONNREFUSED")), /STORE_FAILED: .*minio:9000 is unreachable.*--s3-endpoint/);
    assert.match(await errorText(system("EPROTO")), /STORE_FAILED: .*not a valid S3 endpoint.*https/);
    const none = new CredentialsFailure(new Error("Could not load credentials from any providers"));
    assert.match(await errorText(none), /STORE_DENIED: .*no AWS credentials.*AWS_ACCESS_KEY_ID/);
  });
});

describe("a rejected upload", () => {
  async function upload(answer: S3Fault): Promise<void> {
    await using server = await UnrulyS3.start();
    server.fault = ({ method }) => (method === "PUT" ? answer : undefined);
    const store = await openStore(address, { s3Endpoint: server.endpoint });
    await store.put("packs/1", Buffer.from("1"));
  }

  for (const [status, name, message, code] of [
    [403, "QuotaExceeded", "", "STORE_DENIED"],
    [403, "AccessDenied", "Forbidden: Bucket size quota is reached", "STORE_DENIED"],
    [403, "AccessDenied", "Forbidden: Object quota is reached", "STORE_DENIED"],
    [403, "AccessDenied", "Cannot upload files, storage cap exceeded", "STORE_DENIED"],
    [400, "XMinioAdminBucketQuotaExceeded", "Bucket quota exceeded", "STORE_FAILED"],
  ] as const) {
    it(`says to raise the storage quota before pruning: ${name} ${message}`, async () => {
      await assert.rejects(upload(s3Error(status, name, "", message)), {
        code,
        message: /storage quota exceeded/,
        hint: /^Raise the .*quota.*prune/,
      });
    });
  }

  it("still tells the time and deletes when the server's disks are full, as a prune requires", async () => {
    await using server = await UnrulyS3.start();
    const store = await openStore(address, { s3Endpoint: server.endpoint });
    await store.put("packs/1", Buffer.from("1"));
    server.fault = ({ method }) => (method === "PUT" ? s3Error(507, "XMinioStorageFull") : undefined);
    const failure = { message: /out of disk space/, hint: /^Free up disk space/ };
    await assert.rejects(store.put("packs/2", Buffer.from("2")), failure);
    assert.ok(Math.abs(Number(await store.now()) - Date.now()) < 60_000);
    await store.delete("packs/1");
    assert.deepEqual(await store.list("packs/"), []);
  });

  it("names only the code of an error that has no message", async () => {
    for (const name of ["QuotaExceeded", "AccessDenied"]) {
      await assert.rejects(upload(s3Error(403, name, "", "")), { message: new RegExp(`\\(${name}\\)`) });
    }
  });

  it("keeps using short locks for leases after the quota is raised", async () => {
    await using server = await UnrulyS3.start();
    server.amazon.lockedDays = 1;
    const store = await openStore(address, { s3Endpoint: server.endpoint });
    const writeLease = (number: number): Promise<void> => putBrief(store, `leases/${number}`, Buffer.from("agent"));
    const lastLockMode = () =>
      server.requests.findLast(({ method }) => method === "PUT")?.headers["x-amz-object-lock-mode"];
    // The first deletion reveals the bucket's default retention.
    await writeLease(1);
    await store.delete("leases/1");
    server.fault = ({ method }) => (method === "PUT" ? s3Error(403, "QuotaExceeded") : undefined);
    await assert.rejects(writeLease(2), { message: /storage quota exceeded/ });
    server.fault = () => undefined;
    await writeLease(3);
    assert.ok(lastLockMode());
  });

  it("does not mistake a bucket name for a quota error", async () => {
    const message = "not authorized to perform: s3:PutObject on resource: arn:aws:s3:::quota-exceeded/packs/1";
    await assert.rejects(upload(s3Error(403, "AccessDenied", "", message)), { hint: /grant s3:PutObject/ });
  });
});
