import assert from "node:assert/strict";
import { it } from "node:test";
import { parseListenAddress } from "./listen.ts";

it("a page listens on a port, or on an address and a port", () => {
  const local = { host: "127.0.0.1", port: 8420 };
  for (const typed of ["8420", ":8420", "localhost:8420", "127.0.0.1:8420"]) {
    assert.deepEqual(parseListenAddress(typed), local, typed);
  }
  assert.deepEqual(parseListenAddress("[::1]:8420"), { host: "::1", port: 8420 });
  for (const typed of ["", "127.0.0.1", "::1:8420", "example.com:80", "70000", "1.2.3:80", "[::1]"]) {
    assert.equal(parseListenAddress(typed), undefined, typed);
  }
});
