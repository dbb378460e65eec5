import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { entryBatch } from "../../test/support/entry-batch.ts";
import { compareOutlines, type Outline } from "../formats/compare-outlines.ts";
import { Kernels } from "../formats/kernels/kernels.ts";
import { entryOutliner } from "./outliner.ts";

/** Of messages with these payloads; undefined: deleted. `concurrency`: messages in a batch. */
function outlineOf(payloads: readonly (string | undefined)[], concurrency = 100): Outline {
  const outliner = entryOutliner();
  const messages = payloads.flatMap((text, index) =>
    text === undefined ? [] : [{ sequence: index + 1, name: "s", payload: Buffer.alloc(76, text) }],
  );
  const kernels = Kernels.create();
  for (let at = 0; at < messages.length; at += concurrency) {
    outliner.messages(entryBatch(messages.slice(at, at + concurrency), kernels));
  }
  return outliner.finish();
}

describe("outlines of streams", () => {
  // Several runs.
  const payloads: readonly (string | undefined)[] = Array.from({ length: 35_000 }, (_, index) => String(index));
  const before = outlineOf(payloads);

  it("are the same for the same messages, however they are read", () => {
    assert.ok(before.runs.length > 1);
    assert.deepEqual(compareOutlines(before, outlineOf(payloads, 3_999)), []);
  });

  it("tell which messages are missing or unexpected", () => {
    const after = outlineOf(payloads.map((text, index) => (index === 6 || index === 7 ? undefined : text)));
    assert.deepEqual(compareOutlines(before, after), ["missing: 2 messages (sequence 7-8)"]);
    assert.deepEqual(compareOutlines(after, before), ["unexpected: 2 messages (sequence 7-8)"]);
  });

  it("tell where a message has changed", () => {
    const [difference = "", ...others] = compareOutlines(before, outlineOf(payloads.with(150, "x")));
    const [, first, last] = /^changed: at least one message in sequences (\d+) to (\d+)$/.exec(difference) ?? [];
    assert.ok(Number(first) <= 151 && 151 <= Number(last), difference);
    assert.deepEqual(others, []);
  });
});
