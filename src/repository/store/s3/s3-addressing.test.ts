import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isPathStyle } from "./s3-addressing.ts";
import { s3Failure } from "./s3-errors.ts";

const endpoint = "https://s3.example.com";

describe("the addressing of a bucket", () => {
  it("follows the setting, and otherwise the endpoint", () => {
    const styles = [undefined, "path", "virtual"].map((setting) =>
      [endpoint, undefined].map((server) => isPathStyle(setting, "backups", server)).join(),
    );
    assert.deepEqual(styles, ["true,false", "true,true", "false,false"]);
    assert.equal(isPathStyle("virtual", "a.b.c", "http://minio:9000"), false);
  });

  it("is refused where it cannot be what was asked for", () => {
    for (const [setting, bucket, server] of [
      ["host", "backups", endpoint],
      ["virtual", "backups", "http://127.0.0.1:9000"],
      ["virtual", "backups", "http://[::1]:9000"],
      ["virtual", "a.b.c", endpoint],
      ["virtual", "Backups", endpoint],
    ] as const) {
      assert.throws(() => isPathStyle(setting, bucket, server), { code: "USAGE" }, `${setting} ${bucket} ${server}`);
    }
  });

  it("is named when the bucket's host name is unknown", () => {
    const hintFor = (hostname: string): string =>
      s3Failure(Object.assign(new Error("getaddrinfo"), { code: "ENOTFOUND", hostname }), endpoint).hint ?? "";
    assert.match(hintFor("backups.s3.example.com"), /--s3-addressing to path/);
    assert.doesNotMatch(hintFor("s3.example.com"), /--s3-addressing/);
  });
});
