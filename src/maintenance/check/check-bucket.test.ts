import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { describe, it } from "node:test";
import { lifecycleRule as rule } from "../../../test/support/amazon-bucket.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { s3Error, UnrulyS3 } from "../../../test/support/unruly-s3.ts";
import { Repository } from "../../repository/repository.ts";
import { parseBucketRules } from "../../repository/store/gcs/gcs-rules.ts";
import { makerOf } from "../../repository/store/s3/s3-rules.ts";
import { s3Store } from "../../repository/store/s3/s3-store.ts";
import { openStore } from "../../repository/store/store-kinds.ts";
import { judgeBucket } from "./check-bucket.ts";
import { checkRepository } from "./check-setup.ts";
import { tryStore } from "./try-store.ts";

const expiry = "<Expiration><Days>90</Days></Expiration>";

describe("the check of a bucket's rules", () => {
  it("fails for an expiry that reaches the backups, and notes what costs money", async () => {
    await using server = await UnrulyS3.start();
    const address = `s3://${server.bucket}/nats`;
    const repository = await Repository.init(s3Store(address, { endpoint: server.endpoint }), undefined);
    const found = async (lifecycle: string): Promise<string> => {
      server.amazon.lifecycle = lifecycle;
      const checks = await Array.fromAsync(checkRepository({}, { address, openRepository: async () => repository }));
      const own = checks.filter(({ name }) => name === "bucket");
      return own.map(({ error, warning, text }) => error?.code ?? (warning ? text : "ok")).join("; ");
    };
    for (const prefix of ["", "na", "nats/packs/", "nats/packs/0"]) {
      assert.equal(await found(rule(prefix, expiry)), "BUCKET_EXPIRES", prefix);
    }
    const markers = "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>";
    const harmless = [
      rule("other/", expiry),
      rule("nats/check-", expiry),
      rule("", expiry, "Disabled"),
      rule("", markers),
    ];
    assert.equal(await found(harmless.join("")), "ok");
    assert.match(
      await found(rule("", "<Transition><StorageClass>GLACIER</StorageClass></Transition>")),
      /archive tier/,
    );

    server.amazon.isVersioned = true;
    assert.equal(await found(""), "versioning is enabled, so pruning will not free space");
    const old = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>";
    assert.equal(await found(rule("", old)), "ok");

    server.amazon.denied.add("s3:GetLifecycleConfiguration");
    assert.match(await found(""), /cannot read the lifecycle rules because .*s3:GetLifecycleConfiguration/);
    assert.match(await found(rule("", expiry)), /^BUCKET_EXPIRES/);
    server.fault = ({ query }) => (query.has("lifecycle") ? s3Error(501, "NotImplemented") : undefined);
    assert.match(await found(""), /cannot read the lifecycle rules because the server/);
  });

  it("knows Wasabi's bills and Google's rules", () => {
    const bucket = { ...makerOf("https://s3.eu-central-1.wasabisys.com"), prefix: "", keepsVersions: false, rules: [] };
    assert.match(judgeBucket(bucket)[0]?.text ?? "", /Wasabi usually bills deleted objects for 90 days/);
    const conditions = [
      { age: 30 },
      { age: 30, isLive: false },
      { daysSinceNoncurrentTime: 0 },
      { numNewerVersions: 1 },
    ];
    const lifecycle = { rule: conditions.map((condition) => ({ action: { type: "Delete" as const }, condition })) };
    assert.deepEqual(
      parseBucketRules({ lifecycle }).map(({ action }) => action),
      ["expire", "remove old versions", "remove old versions"],
    );
  });
});

describe("a thorough check", () => {
  it("leaves nothing in a directory", async () => {
    await inTemporaryDirectory(async (directory) => {
      const { report, error } = await tryStore({}, directory, openStore);
      assert.deepEqual([error, report.left, await readdir(directory)], [undefined, 0, []]);
    });
  });

  it("goes to the server that the address names, and not to the default one", async () => {
    await using server = await UnrulyS3.start();
    await using other = await UnrulyS3.start();
    const words = "may not use backups at team-x";
    server.fault = ({ headers }) =>
      Number(headers["content-length"]) > 1_000_000 ? s3Error(403, "AccessDenied", "", words) : undefined;
    const address = `s3:${server.endpoint}/${server.bucket}/team-x`;
    const { report, error } = await tryStore({}, address, (one) => openStore(one, { s3Endpoint: other.endpoint }));
    assert.deepEqual([other.requests.length, error?.code, server.objects.size], [0, "STORE_DENIED", 0]);
    assert.doesNotMatch(JSON.stringify(report), /backups|team-x|127\.0/);
  });

  it("finds a store's faults, stays below its own prefix, and names no bucket, host or user", async () => {
    await using server = await UnrulyS3.start();
    server.listedLate = 2;
    const words =
      "User: arn:aws:iam::123456789012:user/ops of AKIAIOSFODNN7EXAMPLE at minio.corp.example may not use backups";
    server.fault = ({ method, headers }) => {
      if (Number(headers["content-length"]) > 1_000_000) return s3Error(403, "AccessDenied", "", words);
      // It lies about deletions.
      return method === "DELETE" ? { status: 204 } : undefined;
    };
    const address = `s3://${server.bucket}/team-x`;
    const { report, error } = await tryStore({}, address, (one) => openStore(one, { s3Endpoint: server.endpoint }));
    assert.equal(error?.code, "STORE_DENIED");
    const failed = report.trials.filter(({ ok }) => !ok).map(({ name }) => name);
    for (const part of ["17 MiB", "other clients", "deletes an object"]) assert.match(failed.join(), new RegExp(part));
    assert.match(JSON.stringify(report), /AccessDenied/);
    assert.doesNotMatch(JSON.stringify(report), /backups|team-x|127\.0|123456789012|AKIA|corp|ops/);
    assert.ok([...server.objects.keys()].every((key) => key.startsWith(`team-x/${report.folder}/`)));
  });
});
