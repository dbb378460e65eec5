import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { proxyFor } from "./proxies.ts";

describe("the proxy of a request", () => {
  const hostFor = (url: string, variables: Record<string, string>): string | undefined =>
    proxyFor(new URL(url), variables)?.host;

  it("follows the protocol, and the lower-case variable wins", () => {
    const variables = { HTTPS_PROXY: "http://upper:1", https_proxy: "lower:2", HTTP_PROXY: "http://plain:3" };
    assert.deepEqual(
      [hostFor("https://s3.test", variables), hostFor("http://s3.test", variables)],
      ["lower:2", "plain:3"],
    );
    assert.equal(hostFor("http://s3.test", { HTTPS_PROXY: "proxy:1" }), undefined);
  });

  it("is left out for what NO_PROXY lists, and for nothing else", () => {
    const cases: readonly (readonly [list: string, host: string, isDirect: boolean])[] = [
      ["*", "s3.test", true],
      ["a.test, S3.test", "bucket.s3.test", true],
      [".s3.test", "s3.test", true],
      ["*.s3.test", "bucket.s3.test", true],
      ["s3.test", "nos3.test", false],
      ["s3.test:443", "s3.test", true],
      ["s3.test:9000", "s3.test", false],
      ["10.0.0.0/8", "10.1.2.3:9000", true],
      ["10.0.0.0/8", "11.1.2.3", false],
      ["10.0.0.0/8", "s3.test", false],
      ["::1", "[::1]:9000", true],
      [",", "s3.test", false],
    ];
    for (const [NO_PROXY, host, isDirect] of cases) {
      assert.equal(
        hostFor(`https://${host}`, { HTTPS_PROXY: "proxy:1", NO_PROXY }) === undefined,
        isDirect,
        `${NO_PROXY} ${host}`,
      );
    }
  });

  it("must be an HTTP proxy, and its password is not shown", () => {
    assert.throws(() => hostFor("https://s3.test", { HTTPS_PROXY: "socks5://me:secret@proxy" }), {
      code: "USAGE",
      message: "HTTPS_PROXY is not a valid HTTP proxy URL",
    });
  });
});
