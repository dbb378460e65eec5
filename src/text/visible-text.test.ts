import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hiddenCharacters, shownName, visibleJson, visibleText } from "./visible-text.ts";

describe("visible text", () => {
  const all = Array.from({ length: 0x10000 }, (_, code) => String.fromCharCode(code)).join("-");

  it("leaves the letters of all scripts and emoji as they are", () => {
    const text = "größe 東京 سلام 👩‍👩‍👧";
    assert.equal(visibleText(text), text);
  });

  it("has codes that can be typed as a name", () => {
    const name = "\0\x1b[1m\x7f\u009b\u202e\ufeff";
    assert.equal(visibleText(name), String.raw`\x00\x1b[1m\x7f\x9b\u202e\ufeff`);
    assert.equal(shownName(visibleText(name)), name);
    assert.equal(shownName(String.raw`a\x41`), String.raw`a\x41`);
  });

  it("has JSON with the same values, and with no hidden character", () => {
    assert.equal(visibleJson(all).search(hiddenCharacters), -1);
    assert.ok(JSON.parse(visibleJson(all)) === all);
  });
});
