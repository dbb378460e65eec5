import assert from "node:assert/strict";
import { it } from "node:test";
import { decodePayload, previewPayload } from "../../../text/payload-text.ts";
import { formatJson, hexDump } from "./payload-format.ts";

it("formats JSON without changing numbers, escapes or duplicate keys", () => {
  const formatted = formatJson('{"2":12345678901234567890,"1":1.10,"1":[ ],"s":["a, \\"b\\": {\\u0041\\\\"]}');
  const lines = ['"2": 12345678901234567890,', '"1": 1.10,', '"1": [],', '"s": [', '  "a, \\"b\\": {\\u0041\\\\"', "]"];
  assert.equal(formatted, `{\n  ${lines.join("\n  ")}\n}`);
  for (const text of ["", "12", "null", '{"a":', "text"]) assert.equal(formatJson(text), undefined);
});

it("dumps bytes as hexdump -C does", () => {
  assert.deepEqual(hexDump(Buffer.from("0123456789abcdef\0ÿ", "latin1")).split("\n"), [
    "00000000  30 31 32 33 34 35 36 37  38 39 61 62 63 64 65 66  |0123456789abcdef|",
    "00000010  00 ff                                             |..|",
  ]);
});

it("treats protobuf, UTF-16 and broken UTF-8 as binary, but not a character that the cut splits", () => {
  for (const payload of [Buffer.from("\x08\x01\x12\x03abc"), Buffer.from("text", "utf16le"), Buffer.of(0x61, 0xc3)])
    assert.equal(decodePayload(payload, 100), undefined);
  assert.equal(decodePayload(Buffer.from("a\tä"), 3), "a\t");
  assert.equal(previewPayload(Buffer.of(8, 1)), "hex 08 01");
  assert.equal(previewPayload(Buffer.alloc(300, "x")), `"${"x".repeat(200)}" (first 200 bytes)`);
});
