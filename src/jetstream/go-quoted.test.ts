import assert from "node:assert/strict";
import { it } from "node:test";
import { refusedSubject } from "./permission-denied.ts";

it("a refused subject is recognised although the server wrote its escapes as codes", () => {
  const text = String.raw`Permissions Violation for Publish to "$JS.API.STREAM.INFO.\x1b\a\"\u202e\U000e0001"`;
  assert.equal(refusedSubject(text)?.subject, '$JS.API.STREAM.INFO.\x1b\x07"\u202e\u{e0001}');
});
