import assert from "node:assert/strict";
import { it } from "node:test";
import { parseServerVersion } from "../../../jetstream/server-version.ts";
import { withoutActedUpon } from "./acted-upon-headers.ts";

it("keeps every byte of the other headers when it removes one", () => {
  const version = parseServerVersion("2.10.26") ?? assert.fail();
  const rules = { version, stream: "ORDERS", allowRollups: false, allowTtl: false };
  const { block } = withoutActedUpon(Buffer.from("NATS/1.0\r\nNats-Rollup: sub\r\nPrice: 5 €\r\n\r\n"), 1, rules);
  assert.equal(Buffer.from(block).toString(), "NATS/1.0\r\nPrice: 5 €\r\n\r\n");
});
