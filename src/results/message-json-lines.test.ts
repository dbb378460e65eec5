import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import type { ArchivedMessage } from "../archive/read/message-source.ts";
import { subjectText } from "../formats/subjects/subject-text.ts";
import { visibleJson } from "../text/visible-text.ts";
import { type ContextJson, messageJson } from "./message-json.ts";
import { MessageJsonLines } from "./message-json-lines.ts";

const awkwardText = fc.string({
  unit: fc.oneof(fc.constantFrom(...'"\\\n\r\t\b\0\x1b\x7f\x85é\u061c\u2028\u202e\ufeff\ufffd語😀a'), fc.string()),
});
const invalidUtf8 = fc.constantFrom("ff", "80", "c080", "e282", "eda080", "f09f98", "f4908080");
const awkwardBytes = fc.oneof(
  awkwardText.map((text) => Buffer.from(text)),
  fc
    .tuple(awkwardText, invalidUtf8, awkwardText)
    .map(([before, hex, after]) => Buffer.concat([Buffer.from(before), Buffer.from(hex, "hex"), Buffer.from(after)])),
  fc.uint8Array(),
);
const aroundSecond = (second: bigint): fc.Arbitrary<bigint> =>
  fc.bigInt(-2n, 2n).map((nanoseconds) => second * 1_000_000_000n + nanoseconds);
const anyMessage: fc.Arbitrary<ArchivedMessage> = fc.record({
  sequence: fc.maxSafeNat(),
  time: fc.oneof(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), ...[0n, 1n, 1_800_000_000n].map(aroundSecond)),
  subject: awkwardBytes.map(subjectText),
  headers: fc.array(
    fc.record({ name: fc.oneof(fc.constantFrom("A", "__proto__", "2", "1"), awkwardText), value: awkwardText }),
    { maxLength: 3 },
  ),
  payload: awkwardBytes,
});
const anyFields = fc.constantFrom<ContextJson>({}, { stream: "A/é\u202e" }, { stream: "A/B", exact: false });

function assertSameAsStringify(messages: readonly (readonly [ArchivedMessage, ContextJson])[], base64: boolean): void {
  const lines = new MessageJsonLines(base64);
  const expected = messages.map(
    ([message, fields]) => `${visibleJson({ ...fields, ...messageJson(message, base64) })}\n`,
  );
  // The second round reuses the buffer and the caches.
  for (let round = 0; round < 2; round++) {
    for (const [message, fields] of messages) lines.add(message, fields);
    assert.equal(Buffer.from(lines.take()).toString("latin1"), Buffer.from(expected.join("")).toString("latin1"));
  }
}

describe("messages as JSON lines", () => {
  const message = { sequence: 1, time: 0n, subject: "a", headers: [] };

  it("are the bytes that JSON.stringify gives", () => {
    const property = fc.property(fc.array(fc.tuple(anyMessage, anyFields)), fc.boolean(), assertSameAsStringify);
    fc.assert(property, { seed: 127, numRuns: 300 });
  });

  it("escape the same characters in all of the first two planes", () => {
    const text = Array.from({ length: 0x20000 }, (_, code) => String.fromCodePoint(code).toWellFormed()).join("");
    assertSameAsStringify([[{ ...message, payload: Buffer.from(text) }, {}]], false);
  });

  it("hold a payload, a subject and headers that grow sixfold", () => {
    const text = "\0".repeat(10_000);
    const headers = Array.from({ length: 16 }, (_, index) => ({ name: `h${index}`, value: text }));
    for (const large of [{ payload: Buffer.from(text) }, { subject: text }, { headers }])
      assertSameAsStringify([[{ ...message, payload: new Uint8Array(), ...large }, {}]], false);
  });
});
