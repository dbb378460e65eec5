import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { isRelightError } from "../../errors.ts";
import { parseJson } from "./parse-json.ts";
import { readEditedJson } from "./read-edited-json.ts";

const read = (bytes: Uint8Array): unknown => readEditedJson(bytes, { name: "f.json", code: "BACKUP_INVALID" }).value;
const utf16be = (text: string): Buffer => Buffer.from(text, "utf16le").swap16();

describe("JSON that people have edited", () => {
  it("is read in every encoding that can be recognised", () => {
    const value = { config: { name: "S", description: "für Bestellungen 📦" } };
    const text = JSON.stringify(value, undefined, 2);
    const mark = "\ufeff";
    for (const bytes of [
      Buffer.from(text),
      Buffer.from(mark + text),
      Buffer.from(text.replaceAll("\n", "\r\n")),
      Buffer.from(text, "utf16le"),
      Buffer.from(mark + text, "utf16le"),
      utf16be(text),
      utf16be(mark + text),
      Buffer.from(text.replaceAll(": ", ":\u00a0")),
    ]) {
      assert.deepEqual(read(bytes), value, bytes.subarray(0, 8).toString("hex"));
    }
  });

  it("is rejected in an older code page, with the line and what to do", () => {
    const bytes = Buffer.from('{\n  "name": "S",\n  "description": "f\xfcr"\n}', "latin1");
    assert.throws(
      () => read(bytes),
      (error) =>
        isRelightError(error) && /f\.json, line 3: .*Windows-1252/.test(error.message) && /UTF-8/.test(error.hint),
    );
  });

  it("may have comments and a final comma; if it is ambiguous, the error names the line", () => {
    const value = { a: [1, 2], b: true };
    assert.deepEqual(read(Buffer.from('// mine\n{ "a": [1, 2,], /* was false */ "b": true, }\n')), value);
    const faults: readonly (readonly [text: string, message: RegExp])[] = [
      ['{\n "a": 1\n "b": 2 }', /line 3: expected a comma/],
      ["{\n “a”: 1 }", /line 2: strings must use straight double quotes/],
      ['{ "a": 1,\n "a": 2 }', /line 2: duplicate field "a"/],
      ['{ "a": 1', /line 1: unexpected end of input/],
      ['{ "a": 01 }', /line 1: unexpected character/],
      ["{} x", /unexpected text after the JSON value/],
      ['{ "a": "x\ny" }', /line 1: unterminated string/],
      ["[".repeat(100_000), /nesting exceeds/],
    ];
    for (const [text, message] of faults) {
      assert.throws(
        () => read(Buffer.from(text)),
        (error) => isRelightError(error, "BACKUP_INVALID") && message.test(error.message),
        text.slice(0, 40),
      );
    }
  });

  it("gives the same values as JSON.parse, and the line of each field", async () => {
    await fc.assert(fc.property(fc.json(), (text) => assert.deepEqual(parseJson(text).value, JSON.parse(text))));
    assert.equal(parseJson('{\n"config": {\n\n"max_msgs": 1 }}').lines.get("config.max_msgs"), 4);
  });
});
