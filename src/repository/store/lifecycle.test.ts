import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { lifecycleRule } from "../../../test/support/amazon-bucket.ts";
import { UnrulyS3 } from "../../../test/support/unruly-s3.ts";
import type { BucketRules } from "./bucket-rules.ts";
import { judgeLifecycle, readLifecycle } from "./lifecycle.ts";
import { s3Store } from "./s3/s3-store.ts";
import { siteStore } from "./site-store.ts";

const harmless = [
  lifecycleRule("nats-old/"),
  lifecycleRule("", undefined, "Disabled"),
  lifecycleRule("", "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>"),
  lifecycleRule("", "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"),
  lifecycleRule(
    "",
    "<AbortIncompleteMultipartUpload><DaysAfterInitiation>7</DaysAfterInitiation></AbortIncompleteMultipartUpload>",
  ),
].join("");

describe("the lifecycle of a repository's bucket", () => {
  for (const mayRead of [true, false]) {
    it(`has an expiry only if a rule reaches current objects, ${mayRead ? "with" : "without"} the permission`, async () => {
      await using server = await UnrulyS3.start();
      const store = siteStore(s3Store(`s3://${server.bucket}/nats`, { endpoint: server.endpoint }), { number: 1 });
      for (const name of ["config", "keys/1", "packs/1", "snapshots/2"]) await store.put(name, Buffer.from(name));
      if (!mayRead) server.amazon.denied.add("s3:GetLifecycleConfiguration");
      server.amazon.lifecycle = harmless;
      const hiddenBecause = mayRead ? undefined : "the s3:GetLifecycleConfiguration permission is required";
      assert.deepEqual(await readLifecycle(store, undefined), { hiddenBecause });
      for (const prefix of ["", "nats", "nats/keys/", "nats/packs/", "nats/snapshots/"]) {
        server.amazon.lifecycle = harmless + lifecycleRule(prefix);
        assert.match(
          (await readLifecycle(store, undefined))?.expiry?.text ?? "",
          /rule "tidy up" deletes old objects/,
          prefix,
        );
      }
    });
  }

  it("keeps a known expiry until the way that showed it shows it gone", () => {
    const open: BucketRules = { maker: "", prefix: "", keepsVersions: false, rules: [] };
    const hidden = { ...open, hiddenBecause: "no permission" };
    const [read, ofHeader] = [false, true].map((isFromHeader) =>
      judgeLifecycle({ ...open, rules: [{ id: "1", prefix: "", action: "expire", isFromHeader }] }),
    );
    const lasts = (bucket: BucketRules | undefined): readonly boolean[] =>
      [read, ofHeader].map((earlier) => judgeLifecycle(bucket, earlier).expiry !== undefined);
    assert.deepEqual(lasts(undefined), [true, true]);
    assert.deepEqual(lasts(hidden), [true, false]);
    assert.deepEqual(lasts(open), [false, false]);
    assert.match(judgeLifecycle(undefined).hiddenBecause ?? "", /did not respond/);
  });
});
